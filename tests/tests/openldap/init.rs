//! `bindproxy init`: its results, and its answers to bad input.

use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::process::Command;
use std::{fs, io, thread};

use bindproxy::codec::code::{INVALID_CREDENTIALS, SUCCESS};
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::init::{Init, server};
use bindproxy_tests::ldap::Security;
use bindproxy_tests::odd_certificates::{SELF_SIGNED, with_certificate};
use bindproxy_tests::process::Process;
use bindproxy_tests::proxy::{binary, with_file};
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd};
use bindproxy_tests::stale_device::login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{front, ports, process};
use serde_json::{Value, json};

const FAULT: i32 = 1;
const BAD_INPUT: i32 = 2;
const PASSWORD: &str = "reader password";
pub(crate) const POLICY: &str = "cn=default,ou=policies,dc=example,dc=org";

fn start(settings: &Settings) -> (Slapd, String) {
    let slapd = Slapd::start(settings);
    slapd.add_user("alice", "right");
    let service_account = slapd.add_user("reader", PASSWORD);
    (slapd, service_account)
}

fn options(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

fn yaml(init: &Init, name: &str) -> Value {
    serde_saphyr::from_str(&init.read(name)).unwrap()
}

fn binds(slapd: &Slapd) -> usize {
    slapd.logged(" method=128")
}

#[test]
fn init_writes_private_files_and_a_ttl_that_outlasts_the_observation_window() {
    let (slapd, service_account) = start(&Settings::default());
    front::replace(&mut slapd.admin(), POLICY, &[("pwdFailureCountInterval", "1200")]);
    let init = Init::default();
    let writes = [" MOD ", " ADD ", " DEL "].map(|operation| slapd.logged(operation));
    let report = init.succeed(&[server(&slapd.ldaps()), init.account(&service_account, PASSWORD)].concat());
    assert_eq!([" MOD ", " ADD ", " DEL "].map(|operation| slapd.logged(operation)), writes);
    for fact in ["OpenLDAP", "dc=example,dc=org", "after 3 failures within 20 minutes", "causes one failed login"] {
        assert!(report.contains(fact), "{fact}: {report}");
    }
    assert_eq!(init.files(), ["admin.token", "bindproxy.yaml", "directory-ca.crt", "directory.password", "hash.key"]);
    for secret in ["admin.token", "directory.password", "hash.key"] {
        assert_eq!(fs::metadata(init.folder.join(secret)).unwrap().permissions().mode() & 0o777, 0o600, "{secret}");
    }
    let written = yaml(&init, "bindproxy.yaml");
    assert_eq!(written["directory"], json!({"bindDN": service_account, "passwordFile": "directory.password"}));
    assert_eq!(
        written["cache"],
        json!({"mode": "Enforce", "ttlSeconds": 1500, "keyFile": "hash.key", "stateFile": "bindproxy.state"})
    );

    let uncommented =
        init.read("bindproxy.yaml").replace("# softLockout", "softLockout").replace("# statusPage", "statusPage");
    let loaded = bindproxy::config::load_text(&uncommented, init.folder.path()).unwrap();
    assert!(loaded.config.soft_lockout.is_some() && loaded.config.status_page.is_some());
}

#[test]
fn with_a_certificate_the_proxy_serves_ldaps_and_shadow_mode_forwards_every_bind() {
    let (slapd, _) = start(&Settings::default());
    let init = Init::default();
    let identity = slapd.authority().server("listener", &[]);
    let more = [
        format!("--certificate-file={}", identity.certificate_file.display()),
        format!("--key-file={}", identity.key_file.display()),
        "--shadow".to_owned(),
        "--output=new folder/it's here".to_owned(),
    ];
    let report = init.succeed(&[server(&slapd.start_tls()), more.to_vec()].concat());
    assert!(report.contains("readable by anonymous clients") && report.contains("Shadow mode protects no account"));
    let _proxy = init.start(&report);
    let front = init.endpoint().secured(Security::Ldaps, &slapd.authority().ca_file);
    assert_eq!([(); 2].map(|()| login(&front, &Slapd::dn("alice"), "old")), [INVALID_CREDENTIALS; 2]);
    assert_eq!(slapd.failures(&Slapd::dn("alice")), 2);
}

#[test]
fn a_client_that_trusts_the_file_that_init_names_accepts_the_self_signed_certificate() {
    let (slapd, _) = start(&Settings::default());
    let init = Init::default();
    for name in ["", "a b", "proxy:636", "ldaps://proxy", "a,b"] {
        let error = init.fail(BAD_INPUT, &[server(&slapd.ldaps()), vec![format!("--self-signed={name}")]].concat());
        assert!(error.contains("--self-signed"), "{error}");
    }
    let names = ["localhost", "127.0.0.1", "[::1]", "*.Example.org."].map(|name| format!("--self-signed={name}"));
    let report = init.succeed(&[server(&slapd.ldaps()), names.to_vec()].concat());
    assert!(report.contains("Applications must trust server.crt"), "{report}");
    let mode = |name: &str| fs::metadata(init.folder.join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!(["server.crt", "server.key"].map(mode), [0o644, 0o600]);
    let loaded = bindproxy::config::load(&init.folder.join("bindproxy.yaml")).unwrap();
    assert_eq!(loaded.material.server_names, ["localhost", "127.0.0.1", "::1", "*.example.org"]);
    let _proxy = init.start(&report);
    let front = init.endpoint().secured(Security::Ldaps, &init.folder.join("server.crt"));
    assert_eq!(login(&front, &Slapd::dn("alice"), "right"), SUCCESS);
}

#[test]
fn adding_the_printed_access_rule_is_enough_to_read_accounts() {
    let closed = Settings { access: vec!["to * by self read by * auth".to_owned()], ..Settings::default() };
    let with_root = |rules: Vec<String>| Settings { access: rules, global: "access to * by * read", ..closed.clone() };
    let (mut slapd, service_account) = start(&with_root(closed.access.clone()));

    let anonymous = Init::default();
    let report = anonymous.succeed(&server(&slapd.ldaps()));
    assert!(report.contains("cache-only configuration") && report.contains("--bind-dn"), "{report}");
    assert!(yaml(&anonymous, "bindproxy.yaml")["directory"].is_null());

    let init = Init::default();
    let report = init.succeed(&[server(&slapd.ldaps()), init.account(&service_account, PASSWORD)].concat());
    assert!(report.contains("Only the negative cache works until") && !report.contains("one failed login"), "{report}");
    let rule = report.lines().find_map(|line| line.find("to attrs=").map(|start| &line[start..])).expect(&report);
    slapd.reconfigure(&with_root([vec![rule.to_owned()], closed.access.clone()].concat()));
    let proxy = init.start(&report);
    wait::until_true("the survey", PATIENCE, || proxy.log().contains("the state of accounts can be read"));
}

#[test]
fn a_directory_whose_product_cannot_be_identified_gets_a_cache_only_configuration() {
    let (slapd, service_account) =
        start(&Settings { global: "access to dn.base=\"\" by * none", ..Settings::default() });
    let init = Init::default();
    let report = init.succeed(&[server(&slapd.ldaps()), init.account(&service_account, PASSWORD)].concat());
    assert!(report.contains("cache-only configuration") && report.contains("can still lock an account"), "{report}");
    assert!(!init.files().contains(&"directory.password".to_owned()));
    let _proxy = init.start(&report);
    assert_eq!(login(&init.endpoint(), &Slapd::dn("alice"), "right"), SUCCESS);
}

#[test]
fn no_password_is_sent_until_every_server_is_trusted() {
    let (trusted, service_account) = start(&Settings::default());
    let (mut self_signed, _) = start(&Settings::default());
    with_certificate(&mut self_signed, SELF_SIGNED);
    let init = Init::default();
    let before = [binds(&trusted), binds(&self_signed)];
    let arguments =
        [server(&trusted.ldaps()), vec![self_signed.ldaps().url()], init.account(&service_account, PASSWORD)].concat();

    let certificate = self_signed.authority().ca_file.with_file_name("server.crt");
    let printed = process::run(
        Command::new("openssl").args(["x509", "-noout", "-fingerprint", "-sha256", "-in"]).arg(certificate),
    );
    let fingerprint = printed.trim().split_once('=').unwrap().1;
    let error = init.fail(FAULT, &arguments);
    assert!(error.contains("Issuer:              CN=ldap.corp.example") && error.contains(fingerprint), "{error}");

    let other_pin = format!("--pin-sha256={}", "00".repeat(32));
    assert!(
        init.fail(FAULT, &[arguments.clone(), vec![other_pin.clone()]].concat()).contains("not one of those given")
    );
    let pinned = [arguments, vec![format!("--pin-sha256={}", printed.trim())]].concat();
    assert!(init.fail(BAD_INPUT, &[pinned.clone(), vec![other_pin]].concat()).contains("no server presents"));
    assert_eq!([binds(&trusted), binds(&self_signed)], before);

    init.succeed(&pinned);
    let upstreams = &yaml(&init, "bindproxy.yaml")["upstreams"];
    assert_eq!(upstreams[0]["tls"], json!({"mode": "LDAPS", "caFile": "directory-ca.crt"}));
    assert_eq!(upstreams[1]["tls"], json!({"mode": "LDAPS", "pinnedCertificateFile": "server2.pem"}));
    assert_eq!((upstreams[0]["priority"].as_u64(), upstreams[1]["priority"].as_u64()), (None, Some(1)));
}

#[test]
fn a_certificate_without_a_usable_name_gets_advice_that_works() {
    let (mut slapd, _) = start(&Settings::default());
    let folder = slapd.authority().ca_file.with_file_name("");
    let new_ca = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=root -keyout root.key -out root.pem";
    process::run(Command::new("sh").args(["-c", new_ca]).current_dir(&folder));
    let issue = |extension: &str| {
        format!(
            "openssl req -new -newkey rsa:2048 -nodes -subj /CN=localhost -keyout server.key -out request.pem
             echo '{extension}' >extensions
             openssl x509 -req -in request.pem -CA root.pem -CAkey root.key -extfile extensions -out server.crt"
        )
    };
    let port = slapd.ldaps().socket_address().port();
    for (host, extension, needed) in [
        ("localhost", "", "DNS:localhost"),
        ("localhost", "basicConstraints=CA:FALSE", "DNS:localhost"),
        ("localhost", "subjectAltName=DNS:127.0.0.1", "DNS:localhost"),
        ("127.0.0.1", "subjectAltName=DNS:127.0.0.1", "IP:127.0.0.1"),
        ("127.0.0.1", "subjectAltName=DNS:127.0.0.1,DNS:ldap.corp.example", "IP:127.0.0.1"),
    ] {
        with_certificate(&mut slapd, &issue(extension));
        let arguments =
            vec![format!("ldaps://{host}:{port}"), format!("--ca-file={}", folder.join("root.pem").display())];
        let error = Init::default().fail(FAULT, &arguments);
        let needed = format!("subjectAltName={needed}");
        assert!(error.contains(&format!("reissue the certificate with {needed}.")), "{error}");
        assert!(!error.contains("--ca-file") && !error.contains("and not"), "{error}");

        let (_, pin) = error.split_once("  --pin-sha256 ").expect(&error);
        Init::default()
            .succeed(&[arguments.clone(), vec![format!("--pin-sha256={}", pin.lines().next().unwrap())]].concat());
        with_certificate(&mut slapd, &issue(&needed));
        Init::default().succeed(&arguments);
    }
}

#[test]
fn cleartext_requires_an_explicit_option() {
    let (mut slapd, service_account) = start(&Settings::default());
    let init = Init::default();
    let arguments = [vec![slapd.endpoint().url()], init.account(&service_account, PASSWORD)].concat();
    init.fail(FAULT, &arguments);
    assert_eq!(slapd.binds(&service_account), 0);

    let cleartext = [arguments, options(&["--insecure-allow-cleartext"])].concat();
    slapd.reconfigure(&Settings { global: "security simple_bind=128", ..Settings::default() });
    assert!(init.fail(FAULT, &cleartext).contains("only over TLS"));
    slapd.reconfigure(&Settings::default());
    init.succeed(&cleartext);
}

#[test]
fn an_incorrect_password_costs_one_failed_bind_with_several_servers() {
    let servers = [(); 3].map(|()| start(&Settings::default()).0);
    let init = Init::default();
    let bundle: String = servers.iter().map(|slapd| fs::read_to_string(&slapd.authority().ca_file).unwrap()).collect();
    let mut arguments: Vec<String> = servers.iter().map(|slapd| slapd.ldaps().url()).collect();
    arguments.push(format!("--ca-file={}", init.inputs.write("bundle.crt", bundle).display()));
    arguments.extend(init.account(&Slapd::dn("reader"), "s3cret typo"));
    let error = init.fail(FAULT, &arguments);
    assert!(error.contains("rejected the service account with result 49") && !error.contains("s3cret"), "{error}");
    assert_eq!(servers.each_ref().map(|slapd| slapd.binds(&Slapd::dn("reader"))), [1, 0, 0]);
}

#[test]
fn existing_files_are_never_overwritten() {
    let (slapd, service_account) = start(&Settings::default());
    for name in
        ["bindproxy.yaml", "hash.key", "admin.token", "bindproxy.state", "directory.password", "directory-ca.crt"]
    {
        let init = Init::default();
        init.folder.write(name, "mine");
        let error = init.fail(BAD_INPUT, &[server(&slapd.ldaps()), init.account(&service_account, PASSWORD)].concat());
        assert!(error.contains(&format!("{name} already exists")) && init.read(name) == "mine", "{error}");
    }
    let init = Init::default();
    symlink(init.inputs.join("elsewhere"), init.folder.join("hash.key")).unwrap();
    init.fail(BAD_INPUT, &server(&slapd.ldaps()));
    assert_eq!(slapd.binds(&service_account), 0);

    let init = Init::default();
    init.folder.write("directory.password", format!("{PASSWORD}\r\n"));
    let account = [format!("--bind-dn={service_account}"), "--password-file=directory.password".to_owned()];
    init.succeed(&[server(&slapd.ldaps()), account.to_vec()].concat());
    assert_eq!(init.read("directory.password"), format!("{PASSWORD}\r\n"), "the user's own file is used in place");
}

#[test]
fn bad_input_names_the_option_and_writes_nothing() {
    let slapd = Slapd::shared();
    let init = Init::default();
    let empty = init.inputs.write("empty", "\n").display().to_string();
    let other = Authority::new(&init.inputs.join("other"));
    let certificate = slapd.authority().server("init-listener", &[]).certificate_file.display().to_string();
    let other_key = other.server("other", &[]).key_file.display().to_string();
    for (more, told) in [
        (options(&["--bind-dn=cn=reader"]), "use --password-file"),
        (options(&["--bind-dn=cn=reader", "--password-file=/nonexistent"]), "--password-file /nonexistent"),
        (options(&["--bind-dn=cn=reader", "--password-file", &empty]), "it is empty"),
        (options(&["--bind-dn=cn=a\nb", "--password-file", &empty]), "--bind-dn"),
        (options(&["--pin-sha256=AB:CD"]), "not a SHA-256 fingerprint"),
        (options(&["--base-dn=people"]), "not a DN"),
        (options(&["--listen=0.0.0.0:3389"]), "--certificate-file"),
        (options(&["--certificate-file", &certificate, "--key-file", &other_key]), "--key-file"),
        (options(&["--kubernetes=Corp.Example"]), "not a valid name"),
        (options(&["--output", &empty]), "this is a file"),
        (options(&["http://dc1"]), "unsupported scheme"),
    ] {
        let error = init.fail(BAD_INPUT, &[server(&slapd.ldaps()), more].concat());
        assert!(error.contains(told), "{told}: {error}");
    }
    assert!(init.fail(BAD_INPUT, &options(&[&slapd.ldaps().url(), "--ca-file", &empty])).contains("--ca-file"));
    let closed_port = format!("ldaps://{}", ports::free_address());
    assert!(init.fail(FAULT, &[closed_port]).contains("cannot connect"));
    let wrong_scheme = slapd.endpoint().url().replace("ldap:", "ldaps:");
    assert!(init.fail(FAULT, &[wrong_scheme]).contains("use ldap://"));
}

#[test]
fn servers_of_different_directories_are_rejected() {
    let (one, _) = start(&Settings::default());
    let (mut other, _) = start(&Settings::default());
    other.change_suffix("dc=partner,dc=org");
    let arguments = [one.endpoint().url(), other.endpoint().url(), "--insecure-allow-cleartext".to_owned()];
    assert!(Init::default().fail(FAULT, &arguments).contains("dc=partner,dc=org"));
}

#[test]
fn text_from_the_directory_cannot_inject_yaml_into_the_configuration() {
    const SUFFIX: &str = "o=x\u{2028}cache:{mode:Shadow}'y'`id`";
    let mut slapd = Slapd::start(&Settings::default());
    slapd.change_suffix(SUFFIX);
    let init = Init::default();
    let report = init.succeed(&server(&slapd.ldaps()));
    assert!(report.contains("`id`") && !report.contains('\u{2028}'), "{report}");
    assert!(init.read("bindproxy.yaml").contains("`id`") && !init.read("bindproxy.yaml").contains('\u{2028}'));
    assert_eq!(yaml(&init, "bindproxy.yaml")["cache"]["mode"], "Enforce");
}

#[test]
fn for_kubernetes_init_writes_a_manifest_without_the_password_and_quotes_the_commands() {
    let slapd = Slapd::start(&Settings::default());
    let service_account = slapd.add_user("o'brien $(id) `id`", PASSWORD);
    let init = Init::default();
    let more = options(&["--kubernetes=corp", "--output=a,b=c"]);
    let report = init.succeed(&[server(&slapd.ldaps()), init.account(&service_account, PASSWORD), more].concat());
    assert!(!init.read("a,b=c/corp.yaml").contains(PASSWORD) && !report.contains(PASSWORD));
    let spec = &yaml(&init, "a,b=c/corp.yaml")["spec"];
    assert_eq!(spec["directory"], json!({"credentialsSecretRef": {"name": "corp-reader"}}));

    let commands: Vec<&str> = report.lines().filter(|line| line.starts_with("  kubectl ")).collect();
    let script = format!("kubectl() {{ printf '[%s]' \"$@\"; cat; }}\n{}", commands.join("\n"));
    let words = process::run(Command::new("sh").current_dir(init.folder.path()).arg("-ec").arg(script));
    assert!(words.contains(&format!("[--from-literal=username={service_account}]")), "{words}");
    assert!(words.contains("[--from-file=ca.crt=/dev/stdin]-----BEGIN CERTIFICATE-----"), "{words}");
    assert!(words.contains("[apply][--filename=a,b=c/corp.yaml]"), "{words}");
}

/// `script` gives the command a terminal, and copies what the terminal shows.
#[test]
fn a_terminal_prompts_for_the_password_without_echo() {
    let (slapd, service_account) = start(&Settings::default());
    let init = Init::default();
    let keyboard = init.inputs.join("keyboard");
    process::run(Command::new("mkfifo").arg(&keyboard));
    let mut typing = fs::File::options().read(true).write(true).open(&keyboard).unwrap();
    let device = init.inputs.join("device");
    let line = format!(
        "tty >{device:?}; {:?} init {} --bind-dn {service_account}",
        binary(),
        server(&slapd.ldaps()).join(" ")
    );
    let mut command = Command::new("sh");
    command
        .current_dir(init.folder.path())
        .args(["-c", "exec script -qec \"$0\" /dev/null <\"$1\"", &line])
        .arg(&keyboard);
    let mut terminal = Process::start("init", &mut command, &init.inputs.join("screen"));
    wait::until_true("the prompt", PATIENCE, || terminal.log().contains("Password for"));
    // The prompt appears a moment before the echo is turned off.
    let device = fs::read_to_string(device).unwrap();
    wait::until_true("the end of the echo", PATIENCE, || {
        let (_, settings) = process::outcome(Command::new("stty").args(["-a", "-F", device.trim()]));
        settings.split_whitespace().any(|setting| setting == "-echo")
    });
    std::io::Write::write_all(&mut typing, format!("{PASSWORD}\n").as_bytes()).unwrap();
    assert!(terminal.wait(PATIENCE).success(), "{}", terminal.log());
    assert!(!terminal.log().contains(PASSWORD), "{}", terminal.log());
    assert_eq!(init.read("directory.password"), PASSWORD);
}

#[test]
fn for_sidecars_init_writes_the_sidecar_mode_and_names_the_injection_label() {
    let slapd = Slapd::start(&Settings::default());
    let init = Init::default();
    let report = init.succeed(&[server(&slapd.ldaps()), options(&["--kubernetes=wiki", "--sidecar"])].concat());
    let spec = &yaml(&init, "wiki.yaml")["spec"];
    assert_eq!((&spec["mode"], spec.get("replicas")), (&json!("Sidecar"), None));
    assert_eq!(spec["cache"]["mode"], "Enforce");
    assert!(report.contains("sidecarInjection.enabled=true"), "{report}");
    assert!(report.contains("bindproxy.io/sidecar: wiki") && !report.contains("in cleartext"), "{report}");
}

#[test]
fn every_address_of_a_hostname_is_verified_and_pinned() {
    let [mut first, mut second] = [(); 2].map(|()| start(&Settings::default()).0);
    let init = Init::default();
    assert!(!init.fail(FAULT, &[first.ldaps().url()]).contains("--pin-sha256"), "a CA file works here");
    with_certificate(&mut first, SELF_SIGNED);
    with_certificate(&mut second, SELF_SIGNED);
    let port = ports::free_address().port();
    let addresses = [&first, &second].map(|slapd| {
        let address = ports::free_loopback(&[port]);
        forward((address, port).into(), slapd.ldaps().socket_address());
        format!("{address} ldap.corp.example\n")
    });
    let hosts = init.inputs.write("hosts", addresses.concat());
    let run = |arguments: &[String]| {
        let mut command = with_file(&init.command(arguments), &hosts, "/etc/hosts");
        let (status, output) = process::outcome(command.current_dir(init.folder.path()));
        (status.success(), output)
    };
    let mut arguments = vec![format!("ldaps://ldap.corp.example:{port}")];
    let (_, error) = run(&arguments);
    let pins: Vec<String> =
        error.lines().filter_map(|it| Some(it.strip_prefix("  --pin-sha256 ")?.to_owned())).collect();
    assert!(pins.len() == 2 && error.contains("all logins fail when the certificate is renewed"), "{error}");
    for (pin, expected) in pins.iter().zip([false, true]) {
        arguments.push(format!("--pin-sha256={pin}"));
        let (has_succeeded, output) = run(&arguments);
        assert_eq!(has_succeeded, expected, "{output}");
    }
    assert_eq!(init.read("ldap.pem").matches("BEGIN CERTIFICATE").count(), 2);
}

/// Copies the bytes of each connection to `target` and back, until the process ends.
fn forward(address: SocketAddr, target: SocketAddr) {
    let listener = TcpListener::bind(address).unwrap();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(target) else { continue };
            for (mut from, mut to) in [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)] {
                thread::spawn(move || drop((io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both))));
            }
        }
    });
}

#[test]
fn a_base_dn_that_does_not_exist_is_an_error() {
    let (slapd, _) = start(&Settings::default());
    for base in ["ou=peple,dc=example,dc=org", "dc=example,dc=com"] {
        let bases = options(&["--base-dn", PEOPLE, "--base-dn", base]);
        let error = Init::default().fail(BAD_INPUT, &[server(&slapd.ldaps()), bases].concat());
        assert!(error.contains(&format!("--base-dn \"{base}\" does not exist")), "{error}");
    }
}

#[test]
fn init_advises_a_service_account_if_the_server_is_closed_to_anonymous_clients() {
    let global = "access to * by users read by * auth";
    let (slapd, _) = start(&Settings { global, access: vec!["to * by users read".to_owned()], ..Settings::default() });
    let report = Init::default().succeed(&server(&slapd.ldaps()));
    assert!(report.contains("create a service account") && report.contains("--bind-dn"), "{report}");
}

#[test]
fn the_printed_access_rule_works_for_a_dn_with_an_escaped_comma() {
    let closed = "to * by self read by * auth".to_owned();
    let with_rules = |access| Settings { access, global: "access to * by * read", ..Settings::default() };
    let (mut slapd, _) = start(&with_rules(vec![closed.clone()]));
    let service_account = format!(r"cn=Proxy\, Inc. (LDAP),{PEOPLE}");
    front::add(
        &mut slapd.admin(),
        &service_account,
        &[("objectClass", "person"), ("sn", "proxy"), ("userPassword", PASSWORD)],
    );
    let init = Init::default();
    let report = init.succeed(&[server(&slapd.ldaps()), init.account(&service_account, PASSWORD)].concat());
    let rule = report.lines().find_map(|line| line.find("to attrs=").map(|start| &line[start..])).expect(&report);
    assert!(!rule.contains('\\'), "olcAccess and slapd.conf treat backslashes differently: {rule}");
    slapd.reconfigure(&with_rules(vec![rule.to_owned(), closed]));
    let check = init.ask(&["check", "--connect"]);
    assert!(check.contains("their state can be read"), "{check}");
}

#[test]
fn for_kubernetes_init_converts_der_and_pfx_files_to_pem() {
    let slapd = Slapd::shared();
    let identity = slapd.authority().server("init-converted", &[]);
    let certificate = identity.certificate_file.display();
    let key = identity.key_file.display();
    for (script, files) in [
        (
            format!(
                "openssl x509 -in {certificate} -outform DER -out server.crt; openssl pkey -in {key} -outform DER -out server.key"
            ),
            ["server.crt", "server.key"],
        ),
        (
            format!("openssl pkcs12 -export -in {certificate} -inkey {key} -passout pass: -out both.pfx"),
            ["both.pfx"; 2],
        ),
    ] {
        let init = Init::default();
        let shell =
            |script: &str| process::run(Command::new("sh").current_dir(init.folder.path()).args(["-ec", script]));
        shell(&script);
        let more = options(&["--kubernetes=corp", "--certificate-file", files[0], "--key-file", files[1]]);
        let report = init.succeed(&[server(&slapd.ldaps()), more].concat());
        assert!(report.contains("--cert=corp-tls.crt --key=corp-tls.key"), "{report}");
        assert_eq!(
            shell("openssl x509 -inform PEM -in corp-tls.crt -noout -pubkey"),
            shell("openssl pkey -inform PEM -in corp-tls.key -pubout")
        );
    }
}
