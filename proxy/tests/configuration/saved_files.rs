//! Files mean the same in whatever encoding and format people save them, and doubtful or unused parts get a warning.

use bindproxy::config::text_file;
use bindproxy::config::{self, HashKey, Loaded};
use bindproxy::tls;
use bindproxy_testkit::certificates::{self, Pair, Signer};
use bindproxy_testkit::saved::{self, BOM, openssl};
use proptest::prelude::*;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use super::folder::{Folder, HASH_KEY};
use super::problems::BASE;
use super::tls_material::{client_and_server_configs, handshake, text};

const SECRETS: &str = "directory: {bindDNFile: directory.name, passwordFile: directory.password}\n\
                       cache: {keyFile: hash.key}\nadmin: {tokenFile: admin.token}\n";

/// A server's certificate below two CAs.
struct Chain {
    root: String,
    issuing: String,
    leaf: String,
    key: String,
}

impl Chain {
    fn new() -> Self {
        let root = Signer::new("root");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "issuing");
        let issuing = Signer(CertifiedIssuer::signed_by(params, KeyPair::generate().unwrap(), &root.0).unwrap());
        let Pair { certificate: leaf, key } = issuing.sign(&certificates::server(&[]));
        Self { root: root.pem(), issuing: issuing.pem(), leaf, key }
    }

    /// Returns a folder with the certificate files in their plain form.
    fn folder(&self) -> Folder {
        let folder = Folder::new();
        folder.write("ca.crt", &self.root);
        folder.write("server.crt", self.leaf.clone() + &self.issuing);
        folder.write("server.key", &self.key);
        folder
    }
}

/// Loads without a warning.
#[track_caller]
fn load_without_warnings(folder: &Folder, text: &str, form: &str) -> Loaded {
    let loaded = folder.load(text).unwrap_or_else(|problems| panic!("{form}: {problems}"));
    assert_eq!(loaded.warnings, [], "{form}");
    loaded
}

/// Returns the certificates that the server shows in a handshake that succeeds.
#[track_caller]
fn shown(folder: &Folder, form: &str) -> Vec<rustls::pki_types::CertificateDer<'static>> {
    let loaded = load_without_warnings(folder, &text("", ""), form);
    let (client, server) = client_and_server_configs(&loaded);
    let (client, _) = handshake(&loaded, client, server).unwrap_or_else(|error| panic!("{form}: {error}"));
    client.peer_certificates().unwrap().to_vec()
}

fn warnings(folder: &Folder, text: &str) -> Vec<String> {
    folder.load(text).unwrap().warnings.iter().map(|warning| folder.line(warning)).collect()
}

#[test]
fn secret_files_are_read_in_every_encoding() {
    let folder = Folder::new();
    let (name, password, token) = ("cn=Ärzte Nord,dc=example", "Grüße 4711", "0123456789abcdef");
    for key in [HASH_KEY.trim_end(), "0123456789abcdef0123456789ABCDEF"] {
        let files =
            [("directory.name", name), ("directory.password", password), ("admin.token", token), ("hash.key", key)];
        for (index, (form, _)) in saved::texts("").into_iter().enumerate() {
            for (file, text) in files {
                folder.write(file, &saved::texts(text)[index].1);
            }
            let material = load_without_warnings(&folder, &format!("{BASE}{SECRETS}"), form).material;
            let login = material.directory_login.unwrap();
            assert_eq!((login.name.as_str(), login.password.expose()), (name, password.as_bytes()), "{form}");
            assert!(material.admin_token.unwrap().matches(token.as_bytes()), "{form}");
            assert_eq!(material.hash_key.unwrap().expose(), b"0123456789abcdef0123456789ABCDEF", "{form}");
        }
    }
}

#[test]
fn a_configuration_is_read_in_every_encoding() {
    let folder = Folder::new();
    let text = format!("{BASE}sources:\n- cidr: 10.0.0.0/8\n  name: Büro");
    let clean = folder.load(&text).unwrap().hash;
    let joined = ("joined", format!("{BOM}{}", text.replace("sources", &format!("{BOM}sources"))).into_bytes());
    for (form, contents) in saved::texts(&text).into_iter().chain([joined]) {
        folder.write("c.yaml", contents);
        let loaded = config::load(&folder.path().join("c.yaml"));
        assert_eq!(loaded.unwrap_or_else(|problems| panic!("{form}: {problems}")).hash, clean, "{form}");
    }
}

#[test]
fn another_encoding_is_an_error_that_says_to_save_the_file_as_utf_8() {
    let chain = Chain::new();
    let configuration = text("", "") + SECRETS;
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        saved::utf_16,
        |text| format!("{BOM}{text}").chars().flat_map(|c| u32::from(c).to_le_bytes()).collect(),
        |text| [text.as_bytes(), &saved::utf_16(&format!("{BOM}{text}"))].concat(),
    ];
    let files = [
        ("c.yaml", configuration.as_str()),
        ("directory.name", "cn=reader\n"),
        ("directory.password", "s3cret\n"),
        ("admin.token", "0123456789abcdef\n"),
        ("hash.key", HASH_KEY),
        ("ca.crt", &chain.root),
        ("server.key", &chain.key),
    ];
    let others = files.iter().flat_map(|(file, text)| encodings.map(|encode| (*file, encode(text))));
    for (file, contents) in others.chain([("directory.password", b"s3cret-Gr\xfc\xdfe".to_vec())]) {
        let folder = chain.folder();
        for (file, text) in files {
            folder.write(file, text);
        }
        folder.write(file, contents);
        let told = config::load(&folder.path().join("c.yaml")).unwrap_err().to_string();
        assert!(told.contains(file) && told.contains(" as UTF-8") && !told.contains("s3cret"), "{told}");
    }
}

#[test]
fn a_password_with_stray_spaces_quotes_or_invisible_characters_is_used_unchanged_with_a_warning() {
    let folder = Folder::furnished();
    for (password, cause) in [
        (&b"s3cret "[..], "it ends with a space"),
        (b" s3cret", "it begins with a space"),
        (b"\"s3cret\"", "it is in quotes"),
        (b"reader\ns3cret", "it has several lines"),
        (b"s3cret\x1a", "invisible"),
        ("s3cret\u{200b}".as_bytes(), "invisible"),
        (b"01000000d08c9ddf0115", "ConvertFrom-SecureString"),
    ] {
        folder.write("directory.password", [password, b"\r\n"].concat());
        let loaded = folder.load(&format!("{BASE}{SECRETS}")).unwrap();
        assert_eq!(loaded.material.directory_login.unwrap().password.expose(), password);
        let [warning] = &loaded.warnings[..] else { panic!("{cause}: {:?}", loaded.warnings) };
        assert_eq!(warning.path, "directory.passwordFile");
        assert!(warning.cause.contains(cause) && !warning.to_string().contains("s3cret"), "{warning}");
    }
}

#[test]
fn certificates_and_keys_are_read_in_every_format() {
    let chain = Chain::new();
    let clean = shown(&chain.folder(), "clean");
    assert_eq!(clean.len(), 2);
    let other = Signer::new("other").pem();
    for (file, forms) in [
        ("ca.crt", saved::certificates(&[&other, &chain.root])),
        ("server.crt", saved::certificates(&[&chain.leaf, &chain.issuing])),
        ("server.key", saved::keys(&chain.key)),
    ] {
        let folder = chain.folder();
        for (form, contents) in forms {
            folder.write(file, contents);
            assert_eq!(shown(&folder, &format!("{file}, {form}")), clean, "{file}, {form}");
        }
    }
}

#[test]
fn a_pkcs12_archive_without_a_pass_phrase_provides_both_chain_and_key() {
    let chain = Chain::new();
    let (folder, clean) = (chain.folder(), shown(&chain.folder(), "clean"));
    let both = [&*chain.key, &chain.leaf, &chain.issuing].concat();
    for kind in ["", " -legacy", " -keypbe NONE -certpbe NONE -nomac"] {
        let archive = openssl(&format!("pkcs12 -export -in IN -passout pass:{kind}"), &both);
        folder.write("server.crt", &archive);
        folder.write("server.key", &archive);
        assert_eq!(shown(&folder, kind), clean);
    }
}

#[test]
fn der_keys_of_every_algorithm_are_read() {
    for algorithm in ["RSA", "ED25519", "EC -pkeyopt ec_paramgen_curve:P-384", "EC -pkeyopt ec_paramgen_curve:P-521"] {
        let key = openssl(&format!("genpkey -algorithm {algorithm}"), "");
        let certificate = tls::certificates(&openssl("req -x509 -key IN -subj /CN=a -outform DER", &key)).unwrap();
        for command in ["pkey -in IN -outform DER", "pkcs8 -in IN -topk8 -nocrypt -outform DER"] {
            let read = tls::private_key(&openssl(command, &key));
            read.and_then(|key| tls::Identity::new(certificate.clone(), key)).expect(algorithm);
        }
    }
}

#[test]
fn a_chain_is_reordered_to_start_with_the_certificate_of_its_key() {
    let chain = Chain::new();
    let (folder, parts) = (chain.folder(), [&*chain.leaf, &chain.issuing, &chain.root]);
    let ordered = tls::certificates(parts.concat().as_bytes()).unwrap();
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        folder.write("server.crt", order.map(|index| parts[index]).concat());
        assert_eq!(shown(&folder, "a chain"), ordered, "{order:?}");
    }
}

#[test]
fn unused_parts_of_a_certificate_or_key_file_get_a_warning() {
    let chain = Chain::new();
    let other = Signer::new("other").pem();
    let behind = |sign: &str| other.lines().map(|line| format!("{sign} {line}\n")).collect::<Vec<_>>().concat();
    let trusted = String::from_utf8(openssl("x509 -in IN -addreject serverAuth", &other)).unwrap();
    for (part, cause) in [
        (behind("#"), None),
        (trusted, Some("the certificate in line 1 has OpenSSL trust settings")),
        (other.replace("CERTIFICATE", "X509 CRL"), Some("the section X509 CRL in line 1 is not used")),
    ] {
        let (folder, bundle) = (chain.folder(), part + &chain.root);
        assert_eq!(tls::certificates(bundle.as_bytes()), tls::certificates(chain.root.as_bytes()));
        folder.write("ca.crt", bundle);
        let told = warnings(&folder, &text("", ""));
        assert!(cause.map_or(told.is_empty(), |cause| told[0].contains(cause)), "{cause:?}: {told:?}");
    }
    let folder = chain.folder();
    folder.write("server.key", chain.key.clone() + &Chain::new().key);
    assert_eq!(
        warnings(&folder, &text("", "")),
        [
            "serverTLS.keyFile: DIR/server.key: it holds several private keys, and only the first is used; remove the others"
        ]
    );
}

#[test]
fn a_file_with_a_damaged_part_is_rejected_instead_of_skipping_the_part() {
    let Chain { root, issuing, .. } = Chain::new();
    let der = openssl("x509 -in IN -outform DER", &issuing);
    let pkcs7 = openssl("crl2pkcs7 -nocrl -certfile IN -outform DER", root.clone() + &issuing);
    let quoted: Vec<_> = issuing.lines().map(|line| format!("> {line}\n")).collect();
    for damaged in [
        &issuing[..200],
        issuing.split_once('\n').unwrap().1,
        &issuing.replace("-----", "\u{2014}\u{2013}"),
        &issuing.replace('\n', " "),
        &quoted.concat(),
    ] {
        for contents in [format!("{root}{damaged}"), format!("{damaged}\n{root}")] {
            let read = tls::certificates(contents.as_bytes());
            assert!(matches!(read, Err(tls::MaterialError::Damaged(_))), "{contents}: {read:?}");
        }
    }
    for cut in [&der[..200], &pkcs7[..pkcs7.len() - 200], &[&der, root.as_bytes()].concat()] {
        let read = tls::certificates(cut);
        assert!(matches!(read, Err(tls::MaterialError::Damaged(_))), "{read:?}");
    }
}

/// Returns the arguments of the `openssl` command that an error message suggests.
fn suggested(problem: &str) -> &str {
    problem.split("`openssl ").nth(1).and_then(|rest| rest.split('`').next()).unwrap_or_else(|| panic!("{problem}"))
}

#[test]
fn the_suggested_command_for_a_key_with_a_pass_phrase_works() {
    let chain = Chain::new();
    let (folder, clean) = (chain.folder(), shown(&chain.folder(), "clean"));
    for command in ["pkey -aes128", "pkey -aes128 -traditional", "pkcs8 -topk8 -outform DER"] {
        let closed = openssl(&format!("{command} -in IN -passout pass:s3cret"), &chain.key);
        folder.write("server.key", &closed);
        let problems = folder.problems(&text("", ""));
        let command = suggested(&problems[0]).replace("KEY", "IN").replace("PLAIN", "-");
        folder.write("server.key", openssl(&format!("{command} -passin pass:s3cret"), closed));
        assert_eq!(shown(&folder, &command), clean);
    }
}

#[test]
fn the_suggested_command_for_an_archive_with_a_pass_phrase_works() {
    let chain = Chain::new();
    let (folder, clean) = (chain.folder(), shown(&chain.folder(), "clean"));
    for command in ["pkcs12 -export", "pkcs12 -export -legacy"] {
        let closed = openssl(
            &format!("{command} -in IN -passout pass:s3cret"),
            [&*chain.key, &chain.leaf, &chain.issuing].concat(),
        );
        let write = |contents: &[u8]| ["server.crt", "server.key"].map(|file| folder.write(file, contents));
        write(&closed);
        let problems = folder.problems(&text("", ""));
        let command = suggested(&problems[0]).replace("FILE.pem", "-").replace("FILE", "IN");
        write(&openssl(&format!("{command} -passin pass:s3cret"), closed));
        assert_eq!(shown(&folder, &command), clean);
    }
}

/// Two certificates, saved in every supported file format.
static SAMPLES: std::sync::LazyLock<saved::Forms> = std::sync::LazyLock::new(|| {
    let Chain { root, issuing, .. } = Chain::new();
    saved::certificates(&[&root, &issuing])
});

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_line_of_text_is_read_back_unchanged_from_every_file_encoding(line in "[!-~]{4}[^\\p{C}]{0,2}[ -~]{0,20}") {
        for (form, contents) in saved::texts(&line) {
            let text = text_file::decode(&contents).unwrap();
            prop_assert_eq!(text_file::value(text.as_bytes()), line.as_bytes(), "{}", form);
        }
    }

    #[test]
    fn a_raw_key_is_unchanged_even_if_it_begins_like_a_byte_order_mark(
        start in prop::sample::select(vec![&b""[..], b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff", b"\xff\xfe\0\0", b"\r\n"]),
        mut key: [u8; 32],
        end in "(\r?\n){0,2}",
    ) {
        key[..start.len()].copy_from_slice(start);
        let read = HashKey::from_file_contents(&[&key[..], end.as_bytes()].concat());
        prop_assert_eq!(read.map(|read| *read.expose()), Ok(key));
    }

    #[test]
    fn concatenated_files_of_any_format_never_lose_a_certificate_silently(picks in prop::collection::vec(any::<prop::sample::Index>(), 1..5)) {
        let forms: Vec<_> = SAMPLES.iter().collect();
        let joined: Vec<u8> = picks.iter().flat_map(|pick| pick.get(&forms).1.clone()).collect();
        let one = tls::certificates(&SAMPLES[0].1).unwrap();
        let expected: Vec<_> = picks.iter().flat_map(|_| one.clone()).collect();
        let names: Vec<_> = picks.iter().map(|pick| pick.get(&forms).0).collect();
        if let Ok(read) = tls::certificates(&joined) {
            prop_assert_eq!(read, expected, "{:?}", names);
        }
    }

    #[test]
    fn a_truncated_file_never_yields_different_certificates(pick: prop::sample::Index, end: prop::sample::Index) {
        let (form, contents) = pick.get(&SAMPLES);
        if let Ok(read) = tls::certificates(&contents[..end.index(contents.len())]) {
            prop_assert!(tls::certificates(contents).unwrap().starts_with(&read), "{}", form);
        }
    }
}
