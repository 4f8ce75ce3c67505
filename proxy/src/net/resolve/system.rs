//! Follows `/etc/hosts` and `/etc/resolv.conf`. Like the C library, each lookup checks whether they have changed.

use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::hosts::Hosts;
use super::name_server::NameServer;
use super::resolv_conf::ResolvConf;

/// Environment variables, each with a keyword of resolv.conf. A variable acts like a last line of that file with its
/// keyword.
const VARIABLES: [(&str, &str); 2] = [("LOCALDOMAIN", "search"), ("RES_OPTIONS", "options")];

pub(super) struct System {
    hosts: WatchedFile<Hosts>,
    dns: WatchedFile<Dns>,
    port: u16,
    max_cache_ttl: Duration,
}

/// One version of resolv.conf, with the caches of its servers.
pub(super) struct Dns {
    pub(super) conf: ResolvConf,
    pub(super) servers: Vec<Arc<NameServer>>,
}

impl System {
    pub(super) fn new(folder: &Path, port: u16, max_cache_ttl: Duration) -> Self {
        let (hosts, dns) = (WatchedFile::new(folder.join("hosts")), WatchedFile::new(folder.join("resolv.conf")));
        Self { hosts, dns, port, max_cache_ttl }
    }

    pub(super) fn hosts(&self) -> Arc<Hosts> {
        self.hosts.current(Hosts::parse)
    }

    pub(super) fn dns(&self) -> Arc<Dns> {
        self.dns.current(|text| {
            let lines =
                VARIABLES.map(|(name, keyword)| format!("{keyword} {}", std::env::var(name).unwrap_or_default()));
            let text = format!("{text}\n{}", lines.join("\n"));
            let conf = ResolvConf::parse(&text, &rustix::system::uname().nodename().to_string_lossy());
            let server = |&address| Arc::new(NameServer::new((address, self.port).into(), &conf, self.max_cache_ttl));
            Dns { servers: conf.servers.iter().map(server).collect(), conf }
        })
    }
}

/// The parsed contents of a file. A file that is missing or forbidden counts as empty.
struct WatchedFile<T> {
    path: PathBuf,
    last: Mutex<Option<(Option<Version>, Arc<T>)>>,
}

#[derive(PartialEq, Eq)]
struct Version {
    inode: (u64, u64),
    length: u64,
    changed: (i64, i64),
}

impl Version {
    fn of(file: &Metadata) -> Self {
        Self { inode: (file.dev(), file.ino()), length: file.len(), changed: (file.ctime(), file.ctime_nsec()) }
    }
}

impl<T> WatchedFile<T> {
    fn new(path: PathBuf) -> Self {
        Self { path, last: Mutex::new(None) }
    }

    fn current(&self, make: impl FnOnce(&str) -> T) -> Arc<T> {
        let version = fs::metadata(&self.path).ok().as_ref().map(Version::of);
        let mut last = self.last.lock();
        if let Some((_, made)) = last.as_ref().filter(|(known, _)| *known == version) {
            return made.clone();
        }
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => Vec::new(),
            // The file could not be read, for example because no file descriptor is free. Keep the last contents; the
            // next lookup tries again.
            Err(_) => return last.as_ref().map_or_else(|| Arc::new(make("")), |(_, made)| made.clone()),
        };
        let made = Arc::new(make(&String::from_utf8_lossy(&bytes)));
        *last = Some((version, made.clone()));
        made
    }
}
