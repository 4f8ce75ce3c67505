//! Chromium without scripts, used with the keyboard alone, by way of ChromeDriver.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::process::Process;
use crate::scratch::Scratch;
use crate::{packages, ports, scrape, wait};

const PROGRAMS: [&str; 2] = ["/usr/bin/chromium", "/usr/bin/chromedriver"];

/// Chromium uses so much CPU to start and to load its first page that six at once on two cores take over 20 seconds.
const PATIENCE: Duration = Duration::from_secs(120);

/// Keys without a character, as WebDriver writes them.
pub const TAB: char = '\u{E004}';
pub const ENTER: char = '\u{E007}';

pub struct Browser {
    driver: SocketAddr,
    /// The path of the session.
    session: String,
    _process: Process,
    _scratch: Scratch,
}

impl Browser {
    /// Starts a browser.
    pub fn start() -> Self {
        packages::require(&PROGRAMS);
        let scratch = Scratch::new("browser");
        let driver = ports::free_address();
        let mut process = Process::start(
            "chromedriver",
            Command::new("/usr/bin/chromedriver").arg(format!("--port={}", driver.port())),
            &scratch.join("log"),
        );
        process.wait_until("ready", PATIENCE, || scrape::get(driver, "/status").is_some());
        let capabilities = json!({"capabilities": {"alwaysMatch": {
            "acceptInsecureCerts": true,
            "goog:chromeOptions": {
                "args": arguments(&scratch.join("profile")),
                "prefs": {"profile.managed_default_content_settings.javascript": 2},
            },
            "goog:loggingPrefs": {"performance": "ALL"},
        }}});
        let answer = send(driver, "POST", "/session", &capabilities);
        let session = format!("/session/{}", answer["sessionId"].as_str().expect("a session"));
        Self { driver, session, _process: process, _scratch: scratch }
    }

    pub fn open(&self, url: &str) {
        self.post("/url", &json!({"url": url}));
    }

    pub fn reload(&self) {
        self.post("/refresh", &json!({}));
    }

    /// The text that the page shows, without what its style hides.
    pub fn text(&self) -> String {
        let text = send(self.driver, "GET", &format!("{}/text", self.element("body")), &Value::Null);
        text.as_str().expect("text").to_owned()
    }

    /// The cookies of the page, as the header `Cookie` has them.
    pub fn cookies(&self) -> String {
        let cookies = send(self.driver, "GET", &format!("{}/cookie", self.session), &Value::Null);
        let text = |value: &Value| value.as_str().expect("text").to_owned();
        let pairs = cookies
            .as_array()
            .expect("a list")
            .iter()
            .map(|it| format!("{}={}", text(&it["name"]), text(&it["value"])));
        pairs.collect::<Vec<_>>().join("; ")
    }

    pub fn delete_cookies(&self) {
        send(self.driver, "DELETE", &format!("{}/cookie", self.session), &Value::Null);
    }

    /// Presses and releases each key.
    pub fn press(&self, keys: &str) {
        let strokes = keys.chars().flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})));
        let strokes: Vec<Value> = strokes.collect();
        self.post("/actions", &json!({"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]}));
    }

    /// Waits until the page's title contains `part`.
    pub fn wait_for_title(&self, part: &str) {
        wait::until_true(&format!("a page with {part:?} in its title"), PATIENCE, || {
            send(self.driver, "GET", &format!("{}/title", self.session), &Value::Null)
                .as_str()
                .is_some_and(|title| title.contains(part))
        });
    }

    /// Waits for `autofocus`, which takes effect only when the page is drawn, some time after it has loaded.
    pub fn wait_for_autofocus(&self) {
        let focused = json!({"using": "css selector", "value": "[autofocus]:focus"});
        wait::until_true("the focus", PATIENCE, || self.post("/elements", &focused) != json!([]));
    }

    /// The HTML of the page.
    pub fn source(&self) -> String {
        let source = send(self.driver, "GET", &format!("{}/source", self.session), &Value::Null);
        source.as_str().expect("HTML").to_owned()
    }

    /// Presses Tab until the focused element shows `text` or has it as its name.
    pub fn tab_to(&self, text: &str) {
        for _ in 0..50 {
            self.press(&TAB.to_string());
            let focused = send(self.driver, "GET", &format!("{}/element/active", self.session), &Value::Null);
            let id = focused.as_object().and_then(|element| element.values().next()).and_then(Value::as_str);
            let label = id.map(|id| format!("{}/element/{id}/computedlabel", self.session));
            if label.is_some_and(|path| send(self.driver, "GET", &path, &Value::Null) == text) {
                return;
            }
        }
        panic!("the Tab key does not lead to {text:?} in\n{}", self.source());
    }

    /// Shows the page in a window of this width, in the light or dark color scheme.
    pub fn show(&self, width: u32, scheme: &str) {
        let size = json!({"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": true});
        self.command("Emulation.setDeviceMetricsOverride", &size);
        let media = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.command("Emulation.setEmulatedMedia", &media);
    }

    /// The width of the contents, which is above that of the window if one has to scroll sideways.
    pub fn content_width(&self) -> u64 {
        let metrics = self.command("Page.getLayoutMetrics", &json!({}));
        metrics["cssContentSize"]["width"].as_u64().expect("a width")
    }

    /// The colour behind the page.
    pub fn background(&self) -> Value {
        send(self.driver, "GET", &format!("{}/css/background-color", self.element("body")), &Value::Null)
    }

    /// The height in pixels of the first element that matches a CSS selector.
    pub fn height_of(&self, selector: &str) -> f64 {
        let rectangle = send(self.driver, "GET", &format!("{}/rect", self.element(selector)), &Value::Null);
        rectangle["height"].as_f64().expect("a height")
    }

    /// The path of the first element that matches a CSS selector.
    fn element(&self, selector: &str) -> String {
        let found = self.post("/element", &json!({"using": "css selector", "value": selector}));
        let id = found.as_object().and_then(|element| element.values().next()).and_then(Value::as_str).expect(selector);
        format!("{}/element/{id}", self.session)
    }

    /// The URLs that the browser has requested.
    pub fn requested(&self) -> Vec<String> {
        let log = self.post("/se/log", &json!({"type": "performance"}));
        let messages = log.as_array().expect("a list").iter().filter_map(|entry| entry["message"].as_str());
        let events = messages.filter_map(|message| serde_json::from_str::<Value>(message).ok());
        let requests = events.filter(|event| event["message"]["method"] == "Network.requestWillBeSent");
        requests.filter_map(|event| Some(event["message"]["params"]["request"]["url"].as_str()?.to_owned())).collect()
    }

    fn command(&self, name: &str, parameters: &Value) -> Value {
        self.post("/goog/cdp/execute", &json!({"cmd": name, "params": parameters}))
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        send(self.driver, "POST", &format!("{}{path}", self.session), body)
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // The browser is in a process group of its own, which ends with its session.
        let _ = scrape::ask_within(PATIENCE, self.driver, "DELETE", &self.session, &Value::Null);
    }
}

fn arguments(profile: &Path) -> Vec<String> {
    let mut arguments: Vec<String> = [
        "--headless=new",
        "--disable-quic",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        "--disable-dev-shm-usage",
        "--no-first-run",
    ]
    .map(str::to_owned)
    .to_vec();
    arguments.push(format!("--user-data-dir={}", profile.display()));
    if rustix::process::geteuid().is_root() {
        // Chromium has no sandbox for root, and refuses to start.
        arguments.push("--no-sandbox".to_owned());
    }
    arguments
}

fn send(driver: SocketAddr, method: &str, path: &str, body: &Value) -> Value {
    let (status, answer) = scrape::ask_within(PATIENCE, driver, method, path, body).expect("ChromeDriver answers");
    let answer: Value = serde_json::from_str(&answer).unwrap_or_else(|error| panic!("{error}: {answer}"));
    assert_eq!(status, 200, "{method} {path}: {}", answer["value"]["message"]);
    answer["value"].clone()
}
