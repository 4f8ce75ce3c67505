//! An online reindex and an online import make the database unavailable for a while.

use std::os::unix::fs::PermissionsExt;
use std::thread::sleep;
use std::time::Duration;

use bindproxy_tests::directory_server_389::{DirectoryServer389, PEOPLE};
use bindproxy_tests::front;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};

use crate::accounts::add_rule;

/// Runs a 389 DS task, such as an import, and calls `meanwhile` until the task has ended.
fn run_task(server: &DirectoryServer389, kind: &str, fields: &[(&str, &str)], mut meanwhile: impl FnMut()) {
    let dn = format!("cn=maintenance,cn={kind},cn=tasks,cn=config");
    let usual = [("objectClass", "extensibleObject"), ("nsInstance", "userroot")];
    front::add(&mut server.admin(), &dn, &[&usual, fields].concat());
    let status = wait::until(kind, 12 * PATIENCE, || {
        meanwhile();
        server.values(&dn, "nsTaskExitCode").pop()
    });
    assert_eq!(status, b"0", "{kind}");
}

#[test]
fn accounts_are_protected_again_after_an_import_and_a_reindex() {
    let server = DirectoryServer389::start_without_tls();
    let service_account = server.add_user("reader", "reader-password");
    let [alice, guessed] = ["alice", "guessed"].map(|user| server.add_user(user, "right"));
    add_rule(&server, &service_account);
    let files = Scratch::new("import");
    std::fs::set_permissions(files.path(), PermissionsExt::from_mode(0o777)).unwrap();
    let file = files.join("all.ldif");
    let path = file.to_str().unwrap();
    run_task(&server, "export", &[("nsFilename", path)], || {});
    let device = |number| format!("dn: cn=d{number},{PEOPLE}\nobjectClass: device\ncn: d{number}\n\n");
    let exported = std::fs::read_to_string(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    files.write("all.ldif", exported + &(0..10_000).map(device).collect::<String>());

    let policy = "maxFailures: 3, windowSeconds: 0, lockoutSeconds: 0";
    let reading = Reading::with(
        &server,
        &service_account,
        "reader-password",
        &[("softLockout", "reserve: 1"), ("lockoutPolicy", policy)],
    );
    let is_read = || reading.explain(&guessed)["account"].is_object();
    wait::until_true("the first read", PATIENCE, is_read);
    for (kind, field) in [("import", ("nsFilename", path)), ("index", ("nsIndexAttribute", "cn"))] {
        let mut answers = std::collections::BTreeSet::new();
        run_task(&server, kind, &[field], || {
            let error = reading.explain(&guessed)["error"].to_string();
            answers.insert((try_login(&reading.proxy.endpoint(), &alice, "right"), error));
        });
        println!("during the {kind}: {answers:#?}");
        wait::until_true("a read", 6 * PATIENCE, is_read);
        wait::until_true("her login", 6 * PATIENCE, || {
            sleep(Duration::from_millis(1_100));
            try_login(&reading.proxy.endpoint(), &alice, "right") == Some(0)
        });
    }
    reading.guess(&guessed, 20);
    assert!(!server.locked(&guessed) && server.failures(&guessed) > 0);
}
