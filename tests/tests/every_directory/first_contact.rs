//! What `check --connect` says about a new configuration. The tests verify it against the directory's own failure
//! count.

use std::process::Command;

use bindproxy_tests::ldap::{Address, Endpoint};
use bindproxy_tests::proxy::{PATIENT, binary};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::{process, saved};

use super::setting;
use crate::QUIRKS;

/// A configuration that reads a directory over LDAPS, with the files `ca` and `password`.
pub(crate) struct Contact {
    files: Scratch,
    text: String,
}

impl Contact {
    pub(crate) fn new(ldaps: &Endpoint, service_account: &str, password: &str) -> Self {
        let files = Scratch::new("contact");
        files.write("ca", std::fs::read(ldaps.ca_file.as_ref().expect("an authority")).expect("its file"));
        files.write("password", password);
        let Address::Tcp(address) = ldaps.address else { panic!("LDAPS is TCP") };
        let (host, port, name) = (address.ip(), address.port(), &ldaps.server_name);
        let text = format!(
            "listeners: [{{name: a, address: '127.0.0.1:0'}}]\n\
             upstreams: [{{name: dc, host: '{host}', port: {port}, tls: {{mode: LDAPS, caFile: ca, serverName: {name}}}}}]\n\
             upstreamPolicy: {{{PATIENT}}}\n\
             directory:\n  bindDN: '{service_account}'\n  passwordFile: password\n"
        );
        Self { files, text }
    }

    /// Returns whether `check --connect` passes, and its output. `more` is appended to the configuration after the
    /// fields of its `directory` section.
    pub(crate) fn check(&self, more: &str) -> (bool, String) {
        let file = self.files.write("bindproxy.yaml", format!("{}{more}", self.text));
        let (status, output) = process::outcome(Command::new(binary()).args(["check", "--connect", "-c"]).arg(file));
        (status.success(), output)
    }

    #[track_caller]
    pub(crate) fn is_refused(&self, reason: &str) {
        let (passes, output) = self.check("");
        assert!(!passes && output.contains(reason), "{reason}: {output}");
    }
}

/// Adds an account that may read other accounts, and returns its DN.
fn service_account(name: &str, password: &str) -> (String, Contact) {
    let (directory, _) = setting();
    let dn = directory.add_user(name, password);
    // Add a second account and change its password. Reading its own entry does not prove that the service account can
    // read others, and 389 DS shows that it tracks password changes only after a change.
    let other = directory.add_user(&format!("{name}-2"), "old");
    let answer = directory.admin().ask(&(QUIRKS.password_resets)(&other, "new")[0]);
    assert_eq!(answer.code(), 0, "{answer:?}");
    (QUIRKS.let_read)(&dn);
    let contact = Contact::new(&directory.ldaps(), &dn, password);
    (dn, contact)
}

#[test]
fn no_encoding_of_the_ca_file_or_password_file_causes_a_failed_bind() {
    const PASSWORD: &str = "Grüße-4711";
    let (directory, _) = setting();
    let (dn, contact) = service_account("saved-reader", PASSWORD);
    let authority = std::fs::read_to_string(contact.files.join("ca")).expect("the authority");
    let passwords = saved::texts(PASSWORD);
    for ((form, ca), (encoding, password)) in saved::certificates(&[&authority]).iter().zip(passwords.iter().cycle()) {
        contact.files.write("ca", ca);
        contact.files.write("password", password);
        let (passes, output) = contact.check("");
        assert!(
            passes && output.contains("accounts of dc") && !output.contains("warning:"),
            "{form}, {encoding}: {output}"
        );
        assert_eq!(directory.failures(&dn), 0, "{encoding}");
    }
    contact.files.write("password", format!("{PASSWORD} \r\n"));
    let (passes, output) = contact.check("");
    assert!(!passes && output.contains("it ends with a space"), "{output}");
    directory.assert_failures(&dn, 1);
}

#[test]
fn a_rejection_of_the_service_account_is_explained_in_plain_words() {
    let (directory, _) = setting();
    let (dn, contact) = service_account("locked-reader", "right");
    directory.lock(&dn);
    contact.is_refused(": the account is locked; unlock it");
    let (passes, output) = Contact::new(&directory.ldaps(), QUIRKS.nobody, "right").check("");
    assert!(!passes && output.contains("correct directory.bindDN"), "{output}");
}

#[test]
fn the_check_command_reports_configured_base_dns_and_groups_that_do_not_exist() {
    let (dn, contact) = service_account("seeking-reader", "right");
    let suffix = &dn[dn.to_lowercase().find("dc=").expect("a domain")..];
    let (passes, output) = contact.check(&format!("  baseDNs: [{suffix}]\n"));
    assert!(!passes && output.contains("do not exist in this directory; put each full DN in quotes"), "{output}");
    assert!(output.contains(&format!("use `baseDNs: ['{suffix}']`")), "{output}");

    let (passes, output) = contact.check(&format!("  baseDNs: ['{suffix}', 'ou=gone,{suffix}']\n"));
    assert!(
        passes && output.contains(&format!("directory.baseDNs at dc: ou=gone,{suffix} does not exist")),
        "{output}"
    );
    assert_eq!(output.matches("directory.baseDNs").count(), 1, "{output}");

    let page = |viewers: &str| {
        let (passes, output) =
            contact.check(&format!("statusPage: {{address: '127.0.0.1:0', login: {{viewers: '{viewers}'}}}}\n"));
        assert!(passes, "{output}");
        output
    };
    let output = page(&format!("(|(objectClass=person)(memberOf=cn=helpdesk,{suffix}))"));
    let told = format!("WARN  statusPage.login.viewers at dc: the group cn=helpdesk,{suffix} does not exist");
    assert!(output.contains(&told), "{output}");
    let output = page(&format!("(memberOf={dn})"));
    assert!(output.contains("WARN  statusPage.login.viewers at dc: no user matches"), "{output}");
    let output = page("(objectClass=person)");
    assert!(!output.contains("statusPage"), "{output}");
}
