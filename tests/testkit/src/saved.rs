//! The many encodings in which Windows, editors and certificate authorities save the same text, certificate or key.

use std::process::Command;

use crate::scratch::Scratch;

/// The content of a file in each encoding, with a name for the messages of failed assertions.
pub type Forms = Vec<(&'static str, Vec<u8>)>;

pub const BOM: &str = "\u{feff}";

pub fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Returns `text` in each file encoding, starting with plain UTF-8. `text` must not end with a newline.
pub fn texts(text: &str) -> Forms {
    let windows = format!("{text}\n").replace('\n', "\r\n");
    let marked = format!("{BOM}{windows}");
    vec![
        ("clean", format!("{text}\n").into()),
        ("without a line end", text.into()),
        ("with an empty last line", format!("{text}\n\n").into()),
        ("CRLF between empty lines", format!("\r\n{windows}\r\n").into()),
        ("with a BOM", marked.clone().into()),
        ("with two BOMs", format!("{BOM}{marked}").into()),
        ("UTF-16", utf_16(&marked)),
        ("UTF-16 big-endian", marked.encode_utf16().flat_map(u16::to_be_bytes).collect()),
    ]
}

/// Returns one or more certificates in each file format.
pub fn certificates(pems: &[&str]) -> Forms {
    let whole = pems.concat();
    let each = |form: &dyn Fn(&str) -> Vec<u8>| pems.iter().flat_map(|pem| form(pem)).collect::<Vec<u8>>();
    let pkcs7 = |form: &str| openssl(&format!("crl2pkcs7 -nocrl -certfile IN -outform {form}"), &whole);
    let base64_pkcs7 = String::from_utf8(pkcs7("PEM")).expect("PEM");
    let mut forms = pem_texts(&whole);
    forms.extend([
        ("a BOM before each", each(&|pem| format!("{BOM}{pem}").into())),
        ("with a comment in Latin-1", each(&|pem| [b"friendlyName: M\xfcller\n", pem.as_bytes()].concat())),
        ("with CR alone", whole.replace('\n', "\r").into()),
        ("UTF-16 with a comment in Japanese", utf_16(&format!("{BOM}subject=認証局 €\n{whole}"))),
        ("with a description", each(&|pem| openssl("x509 -in IN -text", pem))),
        ("DER", each(&|pem| openssl("x509 -in IN -outform DER", pem))),
        ("PKCS#7 in DER", pkcs7("DER")),
        ("PKCS#7 labelled as by Windows", base64_pkcs7.replace("PKCS7-----", "CERTIFICATE-----").into()),
        ("PKCS#7 in base64", base64_pkcs7.into()),
    ]);
    forms
}

/// Returns a private key in each file format.
pub fn keys(pem: &str) -> Forms {
    let mut forms = pem_texts(pem);
    forms.extend([
        ("traditional", openssl("pkey -in IN -traditional", pem)),
        ("traditional DER", openssl("pkey -in IN -outform DER", pem)),
        ("PKCS#8 in DER", openssl("pkcs8 -in IN -topk8 -nocrypt -outform DER", pem)),
    ]);
    forms
}

/// Runs `openssl` with `input` in the file `IN`, and returns what it prints.
pub fn openssl(arguments: &str, input: impl AsRef<[u8]>) -> Vec<u8> {
    let folder = Scratch::new("openssl");
    folder.write("IN", input);
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(folder.path()).output();
    let output = output.expect("run openssl");
    assert!(output.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn pem_texts(pem: &str) -> Forms {
    let mut forms = texts(pem.trim_end());
    forms.push(("indented", pem.lines().flat_map(|line| format!("    {line}\n").into_bytes()).collect()));
    forms
}
