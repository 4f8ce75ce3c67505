//! The command line: options, environment variables, output and exit statuses.

use std::process::{Command, Output};

use bindproxy::cli::{self, Cli};
use bindproxy_testkit::environment;
use clap::CommandFactory as _;

use super::folder::{FULL, Folder};

pub(super) fn bindproxy(folder: &Folder) -> Command {
    let mut command = environment::isolated(env!("CARGO_BIN_EXE_bindproxy"));
    command.current_dir(folder.path());
    command
}

pub(super) fn texts(output: &Output) -> (Option<i32>, String, String) {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn the_command_line_passes_the_checks_of_clap() {
    Cli::command().debug_assert();
}

#[test]
fn the_check_command_prints_the_configuration_hash_and_exits_with_0() {
    let folder = Folder::furnished();
    folder.write("good.yaml", FULL);
    let hash = folder.load(FULL).unwrap().hash;
    let expected = (Some(0), format!("good.yaml: good\neffective configuration hash: {hash}\n"), String::new());
    assert_eq!(texts(&bindproxy(&folder).args(["check", "--config", "good.yaml"]).output().unwrap()), expected);
    let by_environment = bindproxy(&folder).arg("check").env("BINDPROXY_CONFIG", "good.yaml").output().unwrap();
    assert_eq!(texts(&by_environment), expected);
}

#[test]
fn config_files_come_from_options_the_environment_or_the_standard_locations() {
    let folder = Folder::furnished();
    folder.write("bindproxy.yaml", FULL);
    folder.write("other.yaml", "drain: {timeoutSeconds: 7}\n");
    std::fs::create_dir_all(folder.path().join(".config/bindproxy")).unwrap();
    folder.write(".config/bindproxy/bindproxy.yaml", "upstreams: oops\ndrain: oops\n");
    let hash = folder.load(&FULL.replace("timeoutSeconds: 25", "timeoutSeconds: 7")).unwrap().hash;
    let both =
        (Some(0), format!("bindproxy.yaml, other.yaml: good\neffective configuration hash: {hash}\n"), String::new());
    let check = || {
        let mut command = bindproxy(&folder);
        command.arg("check").env("HOME", folder.path());
        command
    };
    let by_option = check().args(["--config", "bindproxy.yaml", "-c", "other.yaml"]).output().unwrap();
    assert_eq!(texts(&by_option), both);
    let by_variable = check().env("BINDPROXY_CONFIG", "bindproxy.yaml:other.yaml").output().unwrap();
    assert_eq!(texts(&by_variable), both);
    let (status, out, err) = texts(&check().output().unwrap());
    assert_eq!((status, err.as_str()), (Some(0), ""));
    assert!(out.contains("/.config/bindproxy/bindproxy.yaml, bindproxy.yaml: good\n"), "{out}");
    let (status, _, err) = texts(&check().current_dir("/").env("HOME", "/nonexistent").output().unwrap());
    assert_eq!(status, Some(2));
    assert!(err.contains("specify the path of the configuration file after --config"), "{err}");
}

#[test]
fn check_prints_every_problem_and_exits_with_2() {
    let folder = Folder::new();
    folder.write("bad.yaml", "listeners: []\nupstreams: [{name: a, host: localhost}]\ndrain: {timeout: 3}\n");
    let (status, out, err) = texts(&bindproxy(&folder).args(["check", "--config", "bad.yaml"]).output().unwrap());
    assert_eq!((status, out.as_str()), (Some(2), ""));
    assert_eq!(
        err,
        "listeners: there is no listener; add at least one, as in `- {name: ldap, address: \
         \"127.0.0.1:3389\"}`\ndrain.timeout: no such field; remove it, or use one of `timeoutSeconds`\nbad.yaml: 2 \
         problems\n"
    );
}

#[test]
fn a_missing_file_a_folder_and_a_wrong_encoding_as_the_configuration_are_explained() {
    let folder = Folder::new();
    folder.write("latin1.yaml", b"# caf\xe9\n");
    for (file, cause) in [
        ("none.yaml", "none.yaml cannot be read: No such file or directory (os error 2)"),
        (".", ". cannot be read: it is not a regular file"),
        ("latin1.yaml", "latin1.yaml is not UTF-8 text in line 1"),
    ] {
        let (status, _, err) = texts(&bindproxy(&folder).args(["check", "--config", file]).output().unwrap());
        assert_eq!(status, Some(2), "{file}");
        assert!(err.starts_with(cause), "{err}");
    }
}

#[test]
fn the_system_cas_are_loaded_only_when_needed() {
    let folder = Folder::new();
    let upstream = "listeners: [{name: a, address: \"127.0.0.1:3389\"}]\nupstreams: [{name: b, host: dc1.example, tls: {mode: LDAPS";
    folder.write("own.yaml", format!("{upstream}, caFile: ca.crt}}}}]\n"));
    folder.write("system.yaml", format!("{upstream}}}}}]\n"));
    let check = |file: &str, roots: &str| {
        texts(&bindproxy(&folder).args(["check", "--config", file]).env("SSL_CERT_FILE", roots).output().unwrap())
    };
    assert_eq!(check("own.yaml", "nowhere.pem").0, Some(0));
    assert_eq!(check("system.yaml", "ca.crt").0, Some(0));
    let (status, _, err) = check("system.yaml", "nowhere.pem");
    assert_eq!(status, Some(2));
    assert_eq!(
        err,
        "upstreams[0].tls.caFile: the field is not set and the system has no CA certificates: no CA certificates were \
         found in nowhere.pem; specify the path of a PEM file with the certificate of the CA that signed the server's \
         certificate\nsystem.yaml: 1 problem\n"
    );
}

#[test]
fn completions_and_the_man_page_list_every_command() {
    let mut page = Vec::new();
    cli::man(&mut page).unwrap();
    let page = String::from_utf8(page).unwrap();
    for shell in [clap_complete::Shell::Bash, clap_complete::Shell::Zsh, clap_complete::Shell::Fish] {
        let mut script = Vec::new();
        cli::completions(shell, &mut script);
        let script = String::from_utf8(script).unwrap();
        for command in Cli::command().get_subcommands() {
            assert!(script.contains(command.get_name()), "{shell}: {}", command.get_name());
            assert!(page.contains(command.get_name()), "man: {}", command.get_name());
        }
    }
    assert!(page.contains("BINDPROXY_CONFIG"), "environment variables are in the page");
}

#[test]
fn valid_command_lines_parse_and_invalid_ones_do_not() {
    let good = [
        "run --config f --workers 2 --log-format json --log-level debug",
        "run --config f --termination-log t --node-name corp-0 --peers-dns peers.example:7946",
        "run",
        "check --config f --node-name corp-0 --peers-dns peers.example",
        "check --show --config f --config g",
        "demo --once --listen 127.0.0.1:0",
        "status --admin http://10.0.0.1:9390 --token-file t -o json",
        "offenders --limit 5",
        "sprays",
        "explain uid=alice,dc=example,dc=org",
        "flush uid=alice",
        "flush --all",
        "probe --ldap corp.mail.svc:389 --starttls --ca ca.crt --timeout-seconds 2",
        "completions zsh",
        "man",
    ];
    let bad = [
        "",
        "run --config f --workers 0",
        "check --show --connect --config f",
        "flush",
        "flush name --all",
        "explain",
        "check --config f extra",
        "--log-level loud check --config f",
        "completions tcsh",
        "probe",
        "probe --ldap a --tls --starttls",
        "probe --ldap a --timeout-seconds 0",
    ];
    let parse = |line: &str| cli::parse(std::iter::once("bindproxy").chain(line.split_whitespace()));
    for line in good {
        assert!(parse(line).is_ok(), "{line}: {:?}", parse(line).err());
    }
    for line in bad {
        assert!(parse(line).is_err(), "{line}");
    }
}

#[test]
fn an_empty_environment_variable_counts_as_unset() {
    let folder = Folder::furnished();
    folder.write("bindproxy.yaml", FULL);
    let definition = Cli::command();
    let arguments = definition.get_subcommands().chain([&definition]).flat_map(clap::Command::get_arguments);
    let empty: Vec<_> = arguments.filter_map(|argument| Some((argument.get_env()?, ""))).collect();
    assert!(empty.len() > 10, "{empty:?}");
    // The last two commands fail because of their option, but only after the variables were read.
    for arguments in [&["check"][..], &["status", "--admin", "ftp://a"], &["run", "--config", "missing.yaml"]] {
        let unset = bindproxy(&folder).args(arguments).output().unwrap();
        let set = bindproxy(&folder).args(arguments).envs(empty.clone()).output().unwrap();
        assert_eq!(texts(&set), texts(&unset), "{arguments:?}");
    }
}

#[test]
fn a_file_given_by_an_option_is_read_only_up_to_a_size_limit() {
    let folder = Folder::new();
    for arguments in [&["status", "--token-file"][..], &["probe", "--ldap", "127.0.0.1:1", "--tls", "--ca"]] {
        let (status, _, err) = texts(&bindproxy(&folder).args(arguments).arg("/dev/zero").output().unwrap());
        assert!(status == Some(1) && err.contains("it is longer than"), "{arguments:?}: {err}");
    }
}
