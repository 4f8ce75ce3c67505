//! Reads the certificates and keys of a file in PEM, DER, PKCS#7, or PKCS#12 format.

use bindproxy_config::text_file;
use p12_keystore::Pkcs12Archive;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::MaterialError;
use super::der::{self, Kind};
use super::fault::printable;
use super::pem::{self, Section};

/// The maximum number of unused parts of a file that are reported.
const MAX_SKIPPED: usize = 5;

/// The contents of a file, in file order.
#[derive(Default)]
pub struct MaterialFile {
    certificates: Vec<CertificateDer<'static>>,
    keys: Vec<Result<PrivateKeyDer<'static>, MaterialError>>,
    skipped: Vec<Skipped>,
    /// The error that ended the parsing, if any.
    damage: Option<MaterialError>,
}

/// A part of a file that is not used, although the administrator may expect it to be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Skipped {
    /// A certificate with trust settings, which may forbid the purpose that it would be used for here.
    #[error("the certificate in line {0} has OpenSSL trust settings, so it is not used")]
    TrustSettings(usize),
    #[error("the section {label} in line {line} is not used")]
    Section { line: usize, label: String },
    #[error("it holds several private keys, and only the first is used")]
    FurtherKey,
}

impl Skipped {
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::TrustSettings(_) => "replace it with the output of `openssl x509 -in FILE`, which omits them",
            Self::Section { .. } => "remove it",
            Self::FurtherKey => "remove the others",
        }
    }
}

/// Returns all certificates of a file in their order; at least one.
pub fn certificates(contents: &[u8]) -> Result<Vec<CertificateDer<'static>>, MaterialError> {
    MaterialFile::read(contents).certificates()
}

/// Returns the first private key of a file (PKCS#8, PKCS#1 or SEC1).
pub fn private_key(contents: &[u8]) -> Result<PrivateKeyDer<'static>, MaterialError> {
    MaterialFile::read(contents).private_key()
}

impl MaterialFile {
    pub fn read(contents: &[u8]) -> Self {
        let mut file = Self::default();
        file.damage = file.add_all(contents).err();
        file
    }

    /// Returns the first few parts that are not used.
    pub fn skipped(&self) -> &[Skipped] {
        &self.skipped
    }

    /// Returns all certificates; at least one.
    pub fn certificates(self) -> Result<Vec<CertificateDer<'static>>, MaterialError> {
        match self.damage {
            Some(damage) => Err(damage),
            None if self.certificates.is_empty() => Err(MaterialError::NoCertificate),
            None => Ok(self.certificates),
        }
    }

    /// Returns the first key.
    pub fn private_key(self) -> Result<PrivateKeyDer<'static>, MaterialError> {
        self.keys.into_iter().next().unwrap_or(Err(self.damage.unwrap_or(MaterialError::NoPrivateKey)))
    }

    fn add_all(&mut self, mut contents: &[u8]) -> Result<(), MaterialError> {
        if !der::is_binary(contents) {
            let text = text_file::decode_lossy(contents)?;
            return pem::sections(&text)?.iter().try_for_each(|section| self.add_section(section));
        }
        while !contents.is_empty() {
            let value = der::split(contents).filter(|_| der::is_binary(contents));
            let (value, rest) = value.ok_or_else(|| damaged("it is binary (DER), and cut off or followed by text"))?;
            self.add_value(value)?;
            // Skip white space, because a download or an editor may have added a line ending after the binary value.
            contents = rest.trim_ascii_start();
        }
        Ok(())
    }

    fn add_section(&mut self, section: &Section<'_>) -> Result<(), MaterialError> {
        let line = section.line;
        match section.label {
            pem::ENCRYPTED_KEY => self.add_key(Err(MaterialError::EncryptedKey)),
            "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY" => self.add_key(key(&section.octets)),
            // The certificate services of Windows label PKCS#7 as CERTIFICATE, so the contents decide.
            "CERTIFICATE" | "X509 CERTIFICATE" | "PKCS7" | "PKCS #7 SIGNED DATA" | "CMS" | "PKCS12" => {
                self.add_value(&section.octets)?;
            }
            "TRUSTED CERTIFICATE" => self.skip(Skipped::TrustSettings(line)),
            // OpenSSL writes these beside keys.
            "EC PARAMETERS" | "DH PARAMETERS" => {}
            label => self.skip(Skipped::Section { line, label: printable(label) }),
        }
        Ok(())
    }

    fn add_value(&mut self, value: &[u8]) -> Result<(), MaterialError> {
        match der::kind(value) {
            Kind::Certificate => self.certificates.push(value.to_vec().into()),
            Kind::Key => self.add_key(key(value)),
            Kind::EncryptedKey => self.add_key(Err(MaterialError::EncryptedKey)),
            Kind::Pkcs7 => {
                let inside = der::certificates_of_pkcs7(value).ok_or_else(|| damaged("its PKCS#7 cannot be read"))?;
                self.certificates.extend(inside.into_iter().map(|certificate| certificate.to_vec().into()));
            }
            Kind::Pkcs12 => {
                let archive = Pkcs12Archive::from_pkcs12(value, "").map_err(|_| MaterialError::ClosedArchive)?;
                self.certificates.extend(archive.certs.iter().map(|bag| bag.cert.as_der().to_vec().into()));
                for bag in &archive.keys {
                    self.add_key(key(bag.key.as_der()));
                }
            }
        }
        Ok(())
    }

    fn add_key(&mut self, key: Result<PrivateKeyDer<'static>, MaterialError>) {
        if self.keys.len() == 1 {
            self.skip(Skipped::FurtherKey);
        }
        self.keys.push(key);
    }

    fn skip(&mut self, skipped: Skipped) {
        if self.skipped.len() < MAX_SKIPPED {
            self.skipped.push(skipped);
        }
    }
}

fn key(octets: &[u8]) -> Result<PrivateKeyDer<'static>, MaterialError> {
    let key = PrivateKeyDer::try_from(octets).map_err(|reason| MaterialError::UnusableKey(reason.to_owned()))?;
    Ok(key.clone_key())
}

fn damaged(what: &str) -> MaterialError {
    MaterialError::Damaged(what.to_owned())
}
