//! Asks a directory's log whether it still has a connection on which a client left something.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use super::directory::Directory;
use super::step::Kind;

/// What a directory logs from a moment on.
#[derive(Debug)]
pub struct Log {
    kind: Kind,
    server: SocketAddr,
    file: PathBuf,
    start: u64,
}

/// A marked search that reached the directory.
#[derive(Debug)]
pub struct Leftover {
    /// Its line in the log.
    pub line: String,
    /// Whether its connection is still open.
    pub is_held: bool,
}

impl Log {
    pub fn from_now(directory: &dyn Directory, secure: bool) -> Option<Self> {
        let endpoint = if secure { directory.ldaps() } else { directory.endpoint() };
        let (file, server) = (directory.log_file()?, endpoint.socket_address());
        Some(Self { kind: directory.kind(), server, start: length(&file), file })
    }

    /// Returns the searches that have one of `marks` in their filter.
    pub fn leftovers(&self, marks: &[String]) -> Vec<Leftover> {
        let text = self.read();
        let ends = text.lines().filter(|line| line.contains(" closed") || line.contains(" Disconnect "));
        let closed: Vec<&str> = ends.filter_map(connection).collect();
        // Samba does not log which connection has ended.
        let connected = (self.kind == Kind::Samba).then(|| connected_ports(self.server));
        let is_open = |line| match &connected {
            Some(ports) => ports.contains(&client_port(line).expect("the log names the client of a search")),
            None => !closed.contains(&connection(line).expect("the log names the connection of a search")),
        };
        let searches = text.lines().filter(|line| line.contains(" SRCH ") || line.contains("LDAP Query: "));
        let marked = searches.filter(|line| line.contains("-mark") && marks.iter().any(|mark| line.contains(mark)));
        marked.map(|line| Leftover { line: line.to_owned(), is_held: is_open(line) }).collect()
    }

    fn read(&self) -> String {
        let mut file = File::open(&self.file).expect("open the log");
        // 389 DS begins a new file after 100 MB.
        let start = if length(&self.file) < self.start { 0 } else { self.start };
        file.seek(SeekFrom::Start(start)).expect("seek in the log");
        let mut text = Vec::new();
        file.read_to_end(&mut text).expect("read the log");
        String::from_utf8_lossy(&text).into_owned()
    }
}

fn length(file: &Path) -> u64 {
    std::fs::metadata(file).expect("the log is there").len()
}

fn connection(line: &str) -> Option<&str> {
    line.split(' ').find(|word| word.starts_with("conn="))
}

/// The client's port in a line of Samba's log.
fn client_port(line: &str) -> Option<u16> {
    line.split(' ').find(|word| word.starts_with("ipv4:"))?.rsplit(':').next()?.parse().ok()
}

/// The ports of the clients that are connected to `server`. A connection to another of its ports may use the same.
fn connected_ports(server: SocketAddr) -> Vec<u16> {
    const ESTABLISHED: &str = "01";
    let IpAddr::V4(address) = server.ip() else { panic!("Samba listens on IPv4") };
    let server = format!("{:08X}:{:04X}", u32::from_ne_bytes(address.octets()), server.port());
    let sockets = std::fs::read_to_string("/proc/net/tcp").expect("read /proc");
    let port = |socket: &str| match socket.split_whitespace().take(4).collect::<Vec<_>>()[..] {
        [_, local, remote, ESTABLISHED] if local == server => u16::from_str_radix(remote.rsplit(':').next()?, 16).ok(),
        _ => None,
    };
    sockets.lines().filter_map(port).collect()
}
