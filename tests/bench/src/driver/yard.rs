//! Where a run keeps its files, the ports that it uses, and where the programs are.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use bindproxy_testkit::certificates::Authority;

/// The working folder of one benchmark run; its configurations and logs stay there until the next one.
pub struct Yard {
    root: PathBuf,
    programs: PathBuf,
    authority: Authority,
}

impl Yard {
    /// Creates a working folder that holds only certificates; what an earlier run left there is removed.
    pub fn new(root: &Path) -> Result<Self> {
        let yard = Self::without_certificate(root)?;
        let _files = yard.authority.server("server", &[]);
        Ok(yard)
    }

    /// Creates a working folder below this one, whose certificate has an RSA key of 2048 bits, as corporate CAs issue
    /// them.
    pub fn with_rsa_key(&self, name: &str) -> Result<Self> {
        let yard = Self::without_certificate(&self.file(name))?;
        let _files = yard.authority.rsa_server("server");
        Ok(yard)
    }

    fn without_certificate(root: &Path) -> Result<Self> {
        if root.exists() {
            fs::remove_dir_all(root).with_context(|| root.display().to_string())?;
        }
        fs::create_dir_all(root).with_context(|| root.display().to_string())?;
        let root = root.canonicalize()?;
        let programs = std::env::current_exe()?.parent().context("a program without a directory")?.to_owned();
        let authority = Authority::new(&root);
        Ok(Self { root, programs, authority })
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// Writes a file of this run.
    pub fn write(&self, name: &str, text: &str) -> Result<PathBuf> {
        let path = self.file(name);
        fs::write(&path, text).with_context(|| path.display().to_string())?;
        Ok(path)
    }

    /// A program that was built together with this one.
    pub fn program(&self, name: &str) -> PathBuf {
        self.programs.join(name)
    }

    /// The CA that signed the certificate (PEM).
    pub fn authority(&self) -> PathBuf {
        self.authority.ca_file.clone()
    }

    /// A certificate for `localhost` (PEM), with an EC P-256 key unless this working folder was created with an RSA
    /// key.
    pub fn certificate(&self) -> PathBuf {
        self.file("server.crt")
    }

    /// The key of that certificate (PEM, PKCS#8).
    pub fn key(&self) -> PathBuf {
        self.file("server.key")
    }
}
