//! The admin token and a `flush` request are sent only to the proxy that the user meant.

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::{PermissionsExt as _, chown, lchown, symlink};
use std::process::Command;
use std::sync::Arc;
use std::thread;

use bindproxy_testkit::socket;
use parking_lot::Mutex;

use super::command_line::{bindproxy, texts};
use super::folder::Folder;

const TOKEN: &str = "0123456789abcdef0123456789abcdef";
const OTHER_USER: u32 = 54_321;

/// A port that answers every request as an admin port would, and keeps the requests.
struct AdminPort {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
}

impl AdminPort {
    fn open() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = Self { address: listener.local_addr().unwrap(), requests: Arc::default() };
        let requests = port.requests.clone();
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut request = [0; 4096];
                let length = socket::read(&mut stream, &mut request).unwrap();
                requests.lock().push(String::from_utf8_lossy(&request[..length]).into_owned());
                stream
                    .write_all(b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: 3\r\n\r\nok\n")
                    .unwrap();
                // Closing with an unread body would reset the connection.
                let _ = io::copy(&mut stream, &mut io::sink());
            }
        });
        port
    }

    /// Returns, for each request since the last call, whether it had the token.
    fn take(&self) -> Vec<bool> {
        self.requests.lock().drain(..).map(|request| request.contains(TOKEN)).collect()
    }
}

/// The user's own configuration names one port and the token. The file in the working directory names another port.
struct Site {
    folder: Folder,
    own: AdminPort,
    other: AdminPort,
}

impl Site {
    fn new() -> Self {
        let site = Self { folder: Folder::new(), own: AdminPort::open(), other: AdminPort::open() };
        fs::create_dir_all(site.folder.path().join(".config/bindproxy")).unwrap();
        site.folder.write(".config/bindproxy/token", TOKEN);
        let own = format!(
            "listeners: [{{name: a, address: '127.0.0.1:0'}}]\nupstreams: [{{name: b, host: localhost}}]\n\
             admin: {{address: '{}', tokenFile: token}}\n",
            site.own.address
        );
        site.folder.write(".config/bindproxy/bindproxy.yaml", own);
        site.folder.write("bindproxy.yaml", format!("admin: {{address: '{}'}}\n", site.other.address));
        site
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = bindproxy(&self.folder);
        command.args(arguments).env("HOME", self.folder.path()).env_remove("SUDO_UID");
        command
    }

    #[track_caller]
    fn assert_ignored(&self, reason: &str) {
        for arguments in [&["status"][..], &["explain", "alice"]] {
            let (status, _, err) = texts(&self.command(arguments).output().unwrap());
            assert_eq!((status, self.own.take(), self.other.take()), (Some(0), vec![true], vec![]), "{err}");
            assert!(
                err.starts_with(&format!("warning: ./bindproxy.yaml {reason}")) && err.contains("ignored"),
                "{err}"
            );
        }
        for arguments in [["flush", "--all"], ["flush", "alice"]] {
            let (status, _, err) = texts(&self.command(&arguments).output().unwrap());
            assert_eq!((status, self.own.take(), self.other.take()), (Some(2), vec![], vec![]), "{err}");
            assert!([reason, "--config", "--admin"].iter().all(|words| err.contains(words)), "{err}");
        }
    }

    #[track_caller]
    fn assert_used(&self, command: &mut Command) {
        let (status, _, err) = texts(&command.output().unwrap());
        assert_eq!((status, err.as_str(), self.own.take(), self.other.take().len()), (Some(0), "", vec![], 1));
    }
}

#[test]
fn the_admin_token_is_not_sent_to_an_address_from_a_world_writable_configuration_file() {
    let site = Site::new();
    site.assert_used(&mut site.command(&["status"]));
    fs::set_permissions(site.folder.path().join("bindproxy.yaml"), Permissions::from_mode(0o666)).unwrap();
    site.assert_ignored("is world-writable");
    site.assert_used(&mut site.command(&["status", "--config", "bindproxy.yaml"]));
    site.assert_used(site.command(&["status"]).env("BINDPROXY_CONFIG", "bindproxy.yaml"));

    let (status, out, err) = texts(&site.command(&["check"]).output().unwrap());
    assert!(status == Some(0) && out.contains(", bindproxy.yaml: good"), "{out}{err}");
    assert!(err.starts_with("warning: ./bindproxy.yaml is world-writable"), "{err}");
}

#[test]
fn flush_trusts_a_configuration_in_the_working_directory_if_that_is_a_standard_location() {
    let site = Site::new();
    let standard_place = site.folder.path().join(".config/bindproxy");
    fs::set_permissions(standard_place.join("bindproxy.yaml"), Permissions::from_mode(0o666)).unwrap();
    let (status, _, err) = texts(&site.command(&["flush", "--all"]).current_dir(standard_place).output().unwrap());
    assert_eq!((status, err.as_str(), site.own.take()), (Some(0), "", vec![true]));
}

#[test]
fn an_unreadable_admin_address_is_an_error_instead_of_falling_back_to_the_default() {
    let site = Site::new();
    fs::remove_file(site.folder.path().join(".config/bindproxy/bindproxy.yaml")).unwrap();
    for (text, problem) in [
        ("admin: {address: '127.0.0.1:93910'}", "admin.address: "),
        ("admin: {address: '127.0.0.1:9391'", "this is not YAML"),
        ("admin.address: '127.0.0.1:9391'", "admin.address: "),
        ("admn: {address: '127.0.0.1:9391'}", "admn: no such field; use `admin`"),
        ("admin:\naddress: '127.0.0.1:9391'", "address: no such field"),
    ] {
        site.folder.write("bindproxy.yaml", text);
        let (status, _, err) = texts(&site.command(&["flush", "--all"]).output().unwrap());
        assert!(status == Some(2) && err.contains(problem) && err.contains("--admin"), "{text}: {err}");
    }
    let (status, _, err) =
        texts(&site.command(&["flush", "--all"]).env("BINDPROXY_CONFIG", "typo.yaml").output().unwrap());
    assert!(status == Some(2) && err.starts_with("typo.yaml cannot be read"), "{err}");
    let (status, _, err) = texts(&site.command(&["flush", "--all", "--admin", "127.0.0.1:93910"]).output().unwrap());
    assert!(status == Some(1) && err.contains("a number from 1 to 65535"), "{err}");
}

/// These need root, to give files to another user and to become that user.
mod slow {
    use bindproxy_testkit::environment;
    use std::os::unix::process::CommandExt as _;

    use super::*;

    #[test]
    #[ignore = "make test-slow"]
    fn the_admin_token_is_not_sent_to_an_address_from_another_users_configuration_file() {
        let site = Site::new();
        let [here, target] = ["bindproxy.yaml", "target.yaml"].map(|name| site.folder.path().join(name));
        chown(&here, Some(OTHER_USER), None).unwrap();
        site.assert_ignored("belongs to another user (ID 54321)");
        site.assert_used(site.command(&["status"]).env("SUDO_UID", OTHER_USER.to_string()));

        fs::rename(&here, &target).unwrap();
        symlink(&target, &here).unwrap();
        site.assert_ignored("belongs to another user");
        chown(&target, Some(0), None).unwrap();
        site.assert_used(&mut site.command(&["status"]));
        lchown(&here, Some(OTHER_USER), None).unwrap();
        site.assert_ignored("belongs to another user");
    }

    #[test]
    #[ignore = "make test-slow"]
    fn an_unreadable_file_does_not_hide_the_other_configuration_files() {
        let site = Site::new();
        // The other user may not be able to enter the folder of the build.
        let program = site.folder.path().join("program");
        assert!(Command::new("cp").arg(env!("CARGO_BIN_EXE_bindproxy")).arg(&program).status().unwrap().success());
        fs::set_permissions(site.folder.path(), Permissions::from_mode(0o755)).unwrap();
        fs::set_permissions(site.folder.path().join(".config"), Permissions::from_mode(0o700)).unwrap();
        let mut command = environment::isolated(program);
        command
            .args(["flush", "--all"])
            .env_remove("SUDO_UID")
            .env("HOME", site.folder.path())
            .current_dir(site.folder.path());
        site.assert_used(command.uid(OTHER_USER));
    }
}
