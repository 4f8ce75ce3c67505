//! The commands that query a running proxy can find it through `--config`.

use std::process::Command;

use bindproxy_tests::proxy::{Configuration, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::slapd::Slapd;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{process, saved};

#[test]
fn the_commands_find_the_admin_address_and_token_in_the_configuration() {
    const TOKEN: &str = "0123456789abcdef";
    let slapd = Slapd::shared();
    let proxy = Configuration::in_front_of(&slapd.endpoint()).start();
    let files = Scratch::new("commands");
    let token = files.write("token", TOKEN);
    let text = std::fs::read_to_string(proxy.file()).expect("the configuration");
    proxy.write_text(&text.replace("admin: {", &format!("admin: {{tokenFile: {}, ", token.display())));
    proxy.reload();
    wait::until_true("the token", PATIENCE, || proxy.get("/api/v1/status").is_some_and(|(status, _)| status == 401));
    let run = |arguments: &[&str], variable: Option<&std::path::Path>| {
        let mut command = Command::new(binary());
        command.args(arguments).envs(variable.map(|file| ("BINDPROXY_CONFIG", file)));
        let (status, output) = process::outcome(&mut command);
        (status.code(), output)
    };
    let (file, url) = (proxy.file().display().to_string(), proxy.admin_url());
    for command in [&["status"][..], &["offenders"], &["report"], &["explain", "alice"], &["flush", "--all"]] {
        let (status, output) = run(&[command, &["--config", &file]].concat(), None);
        assert_eq!(status, Some(0), "{command:?}: {output}");
    }
    assert_eq!(run(&["status"], Some(&proxy.file())).0, Some(0));
    let (status, output) = run(&["status", "--admin", &url], Some(&proxy.file()));
    assert!(status == Some(1) && output.contains("--config"), "the variable's token goes nowhere else: {output}");

    // The commands read only the `admin` section, and a path in it is relative to the configuration file's folder.
    let port = proxy.admin_address().port();
    let own =
        format!("admin: {{address: '{}', tokenFile: copy}}\ncache: {{keyFile: unreadable}}\n", proxy.admin_address());
    let own = files.write("own.yaml", own).display().to_string();
    for (form, contents) in saved::texts(TOKEN) {
        files.write("copy", contents);
        assert_eq!(run(&["status", "-c", &own], None).0, Some(0), "{form}");
    }
    files.write("copy", "another-token");
    assert_eq!(run(&["status", "-c", &own], None).0, Some(1));
    assert_eq!(run(&["status", "-c", &own, "--token-file", &token.display().to_string()], None).0, Some(0));
    files.write("own.yaml", format!("admin: {{address: {port}}}\n"));
    let (status, output) = run(&["status", "-c", &own], None);
    assert!(status == Some(2) && output.starts_with("admin.address: "), "{output}");
}
