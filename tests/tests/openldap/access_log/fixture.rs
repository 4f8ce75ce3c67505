//! A file of audit events, read in the same way for the OCSF and ECS schemas.

use std::path::{Path, PathBuf};

use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use serde_json::Value;

pub(super) const ALL: &str = "Logins, Writes, Searches";

pub(super) fn logging_to(configuration: &Configuration, file: &Path, format: &str, operations: &str) -> Configuration {
    let fields = format!("format: {format}, output: {{file: {}}}, operations: [{operations}]", file.display());
    configuration.clone().section("audit", &fields)
}

pub(super) struct Log {
    pub(super) file: PathBuf,
    _files: Scratch,
}

/// The fields of an event that every operation has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    pub(super) action: String,
    /// The name of a simple bind, or the mechanism of SASL.
    pub(super) who: Option<String>,
    pub(super) target: Option<String>,
    pub(super) result: Option<u32>,
    pub(super) entries: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Event(pub(super) Value);

impl Log {
    pub(super) fn new() -> Self {
        let files = Scratch::new("access-log");
        Self { file: files.join("audit.json"), _files: files }
    }

    pub(super) fn text(&self) -> String {
        std::fs::read_to_string(&self.file).unwrap_or_default()
    }

    /// Stops the proxy, and returns the events of the access log.
    pub(super) fn after_end_of(&self, mut proxy: Proxy) -> Vec<Event> {
        proxy.terminate();
        assert!(proxy.wait(PATIENCE).success());
        let events: Vec<_> = self.text().lines().map(|line| Event(serde_json::from_str(line).expect(line))).collect();
        events.into_iter().filter(|event| event.own("message_id").is_number()).collect()
    }
}

impl Event {
    /// Returns a bindproxy-specific field, which neither OCSF nor ECS defines.
    pub(super) fn own(&self, name: &str) -> &Value {
        &self.0.get("unmapped").unwrap_or(&self.0["bindproxy"])[name]
    }

    fn first_of(&self, fields: &[&str]) -> Option<String> {
        let value = fields.iter().find_map(|field| self.0.pointer(field))?;
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    pub(super) fn connection(&self) -> String {
        self.first_of(&["/session/uid", "/actor/session/uid", "/bindproxy/connection"]).expect("a connection")
    }

    pub(super) fn summary(&self) -> Summary {
        let action = self.first_of(&["/unmapped/action", "/event/action"]).expect("an action");
        let is_bind = action == "bind";
        let user = if is_bind { "/user/uid" } else { "/actor/user/uid" };
        let target = self.first_of(&["/entity/uid", "/user/uid", "/user/target/id", "/bindproxy/base"]);
        Summary {
            action,
            who: self.first_of(&[user, "/user/id", "/unmapped/mechanism", "/bindproxy/mechanism"]),
            target: target.filter(|_| !is_bind),
            result: self.first_of(&["/status_code", "/bindproxy/result"]).map(|code| code.parse().unwrap()),
            entries: self.own("entries").as_u64(),
        }
    }

    /// Returns the action, the result and what produced the answer, as in `search 0 directory`.
    pub(super) fn brief(&self) -> String {
        let Summary { action, result, .. } = self.summary();
        let how = ["answered_by", "unfinished"].map(|name| self.own(name).as_str().map(str::to_owned));
        let words = [Some(action), result.map(|code| code.to_string())].into_iter().chain(how);
        words.flatten().collect::<Vec<_>>().join(" ")
    }
}

pub(super) fn briefs(events: &[Event]) -> Vec<String> {
    events.iter().map(Event::brief).collect()
}
