//! Converts between an invitation (the configuration and secrets for a new member) and its tar archive.

use std::io::{self, Read};

use bindproxy_terminal::{needs_escaping, safe};
use tar::{Archive, Builder, EntryType, Header};
use zeroize::Zeroizing;

use super::error::ClusterError;
use super::invitation::{Invitation, Manifest};
use crate::cli::output::{CONFIGURATION_FILE, NewFile, Secrecy};

pub(super) const MANIFEST_FILE: &str = "bindproxy-invitation.json";
const MAX_BYTES: usize = 16 << 20;
const BLOCK_BYTES: usize = 512;
/// An archive ends with two blocks of zeros.
const END_BYTES: usize = 2 * BLOCK_BYTES;
const READABLE_BY_OTHERS: u32 = 0o004;
const REMEDY: &str = "create a new one with `bindproxy cluster invite`, and transfer it unchanged";

pub(super) fn pack(Invitation { manifest, files }: &Invitation) -> Result<Zeroizing<Vec<u8>>, ClusterError> {
    let failed = |error: io::Error| ClusterError::Failed(format!("the invitation cannot be created: {error}"));
    let manifest = serde_json::to_vec_pretty(manifest).map_err(|error| failed(error.into()))?;
    let manifest = NewFile::new(MANIFEST_FILE, &manifest, Secrecy::Public);
    let mut builder = Builder::new(Vec::new());
    for file in [&manifest].into_iter().chain(files) {
        let mut header = Header::new_gnu();
        header.set_entry_type(EntryType::Regular);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(file.contents.len() as u64);
        header.set_mode(match file.secrecy {
            Secrecy::Public => 0o644,
            Secrecy::Secret => 0o600,
        });
        builder.append_data(&mut header, &file.name, file.contents.as_slice()).map_err(failed)?;
    }
    let bytes = Zeroizing::new(builder.into_inner().map_err(failed)?);
    if bytes.len() > MAX_BYTES {
        return Err(ClusterError::Input(
            "the files that the configuration refers to exceed the limit of 16 MiB; remove unused certificates from \
             the CA files"
                .to_owned(),
        ));
    }
    Ok(bytes)
}

pub(super) fn unpack(input: impl Read) -> Result<Invitation, ClusterError> {
    let mut bytes = Zeroizing::new(Vec::new());
    input
        .take(MAX_BYTES as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| ClusterError::Input(format!("the invitation cannot be read: {error}")))?;
    if bytes.is_empty() {
        let problem = "the invitation is empty; if `bindproxy cluster invite` has failed, fix its error first";
        return Err(ClusterError::Input(problem.to_owned()));
    }
    if bytes.len() > MAX_BYTES {
        return Err(invalid("is larger than 16 MiB"));
    }
    let mut files = entries(&bytes)?;
    let manifest = manifest(&take(&mut files, MANIFEST_FILE)?.contents)?;
    let configuration = take(&mut files, CONFIGURATION_FILE)?;
    files.push(configuration);
    Ok(Invitation { manifest, files })
}

/// Returns true for a printable relative path that stays within its folder.
pub(super) fn is_valid_name(name: &str) -> bool {
    !name.contains(needs_escaping) && name.split('/').all(|part| !["", ".", ".."].contains(&part))
}

fn invalid(problem: &str) -> ClusterError {
    ClusterError::Input(format!("the invitation {problem}; {REMEDY}"))
}

fn entries(bytes: &[u8]) -> Result<Vec<NewFile>, ClusterError> {
    // The library's error is left out, because it quotes the input, which may be a secret.
    let damaged = |_: io::Error| invalid("is truncated or damaged, or is another kind of file");
    let mut archive = Archive::new(bytes);
    let mut files = Vec::new();
    let mut end = 0;
    for entry in archive.entries().map_err(damaged)? {
        let mut entry = entry.map_err(damaged)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        match entry.header().entry_type() {
            EntryType::Regular => {}
            EntryType::Link | EntryType::Symlink => return Err(invalid(&format!("contains the link {}", safe(&name)))),
            _ => return Err(invalid(&format!("contains {}, which is not a regular file", safe(&name)))),
        }
        if !is_valid_name(&name) {
            return Err(invalid(&format!("contains {}, which is not a path within the folder", safe(&name))));
        }
        let is_public = entry.header().mode().map_err(damaged)? & READABLE_BY_OTHERS != 0;
        let mut contents = Zeroizing::new(Vec::new());
        entry.read_to_end(&mut contents).map_err(damaged)?;
        end = entry.raw_file_position() + contents.len().next_multiple_of(BLOCK_BYTES) as u64;
        files.push(NewFile::new(&name, &contents, if is_public { Secrecy::Public } else { Secrecy::Secret }));
    }
    // Check for the end marker, because the tar library accepts an archive that is truncated between two files.
    let rest = usize::try_from(end).ok().and_then(|end| bytes.get(end..)).unwrap_or_default();
    if rest.len() < END_BYTES {
        return Err(invalid("is truncated"));
    }
    if rest.iter().any(|byte| *byte != 0) {
        return Err(invalid("is followed by other data"));
    }
    let mut names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    names.sort_unstable();
    if let Some([name, _]) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(invalid(&format!("contains {} twice", safe(name))));
    }
    Ok(files)
}

fn take(files: &mut Vec<NewFile>, name: &str) -> Result<NewFile, ClusterError> {
    match files.iter().position(|file| file.name == name) {
        Some(position) => Ok(files.remove(position)),
        None => Err(invalid(&format!("lacks {name}"))),
    }
}

fn manifest(contents: &[u8]) -> Result<Manifest, ClusterError> {
    let damaged = |error: serde_json::Error| invalid(&format!("has an invalid {MANIFEST_FILE}: {error}"));
    let fields: serde_json::Value = serde_json::from_slice(contents).map_err(damaged)?;
    if let Some(version) = fields.get("version").filter(|version| **version != Manifest::VERSION) {
        return Err(ClusterError::Input(format!(
            "the invitation has version {}, and this program reads only version {}; install the same release of \
             bindproxy on both hosts",
            safe(&version.to_string()),
            Manifest::VERSION
        )));
    }
    serde_json::from_value(fields).map_err(damaged)
}
