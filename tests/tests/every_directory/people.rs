//! The help desk asks about a person by name, not by DN. The directory locks the accounts itself.

use std::process::Command;

use bindproxy_tests::process;
use bindproxy_tests::proxy::binary;
use bindproxy_tests::reading::Reading;
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};

use super::setting;
use super::settled::LONG_FIRST_TTL;
use crate::QUIRKS;

#[test]
fn the_first_sentence_of_the_explain_command_says_why_a_user_cannot_log_in() {
    let (directory, _) = setting();
    let service_account = directory.add_user("people-reader", "reader-password");
    (QUIRKS.let_read)(&service_account);
    let sources = ("sources", "[{cidr: 127.0.0.0/8, name: Mail server, hint: 'grep {login} mail.log'}]");
    let reading = Reading::with(directory, &service_account, "reader-password", &[sources, LONG_FIRST_TTL]);
    let run = |arguments: &[&str]| {
        let (status, text) =
            process::outcome(Command::new(binary()).args(arguments).args(["--admin", &reading.proxy.admin_url()]));
        println!("{text}");
        (status.code(), text)
    };
    let explained = |who: &str, sentence: &str| {
        let (status, text) = run(&["explain", who]);
        assert_eq!((status, text.lines().next()), (Some(0), Some(sentence)), "{text}");
        text
    };
    let [phone, guessed, elsewhere] = ["moreau-phone", "moreau-guessed", "moreau-elsewhere"].map(|user| {
        let dn = directory.add_user(user, "right");
        assert_eq!(login(&reading.proxy.endpoint(), &dn, "right"), 0);
        dn
    });
    explained("moreau-phone", "moreau-phone can log in. Nothing is wrong here.");

    (0..5).for_each(|_| assert_eq!(login(&reading.proxy.endpoint(), &phone, "old"), 49));
    let text = explained("moreau-phone", "moreau-phone can log in. One device still sends an old password.");
    assert!(text.contains("It connects through Mail server. To identify it: grep moreau-phone mail.log"), "{text}");
    let (_, text) = run(&["offenders"]);
    assert!(text.lines().any(|line| line.starts_with("moreau-phone") && line.contains("Mail server")), "{text}");

    (0..3).for_each(|guess| {
        login(&reading.proxy.endpoint(), &guessed, &format!("guess-{guess}"));
    });
    directory.lock(&elsewhere);
    wait::until_true("the directory to lock both", PATIENCE, || directory.locked(&guessed));
    for (who, cause) in [
        ("moreau-guessed", ", by different passwords."),
        ("moreau-elsewhere", ". No failed login came through bindproxy."),
    ] {
        let (_, text) = run(&["explain", who]);
        let sentence = text.lines().next().unwrap_or_default();
        assert!(sentence.starts_with(&format!("{who} is locked out")) && sentence.ends_with(cause), "{text}");
        let (_, locked) = run(&["offenders", "--locked"]);
        assert!(locked.contains(sentence), "{locked}");
    }

    let (status, text) = run(&["explain", "moreau"]);
    assert_eq!(status, Some(1));
    assert!(["phone", "guessed", "elsewhere"].iter().all(|user| text.contains(&format!("moreau-{user}"))), "{text}");
    for nobody in ["moreau*", QUIRKS.nobody] {
        let (status, text) = run(&["explain", nobody]);
        assert_eq!(status, Some(1));
        assert!(text.contains("no account has this name"), "{text}");
    }

    assert_eq!(run(&["flush", "moreau-phone"]).0, Some(0));
    assert_eq!(login(&reading.proxy.endpoint(), &phone, "old"), 49);
    directory.assert_failures(&phone, 2);
}
