//! Finds out from a directory's log whether a connection is still open on which a client left an unfinished search.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use super::directory::Directory;
use super::step::Kind;

/// The directory's log from a given moment on.
#[derive(Debug)]
pub struct Log {
    kind: Kind,
    server: SocketAddr,
    file: PathBuf,
    start: u64,
    /// Samba does not log which connection has ended, and the kernel reuses ports. So this map has, for each open port,
    /// the log offset from which that port refers to the current connection.
    open_ports: HashMap<u16, u64>,
    /// The length of the log before the last check of the open ports.
    looked_at: u64,
}

/// A search that reached the directory, and was found in its log by a unique text in the filter.
#[derive(Debug)]
pub struct Leftover {
    /// The search's line in the directory's log.
    pub line: String,
    /// Whether the search's connection is still open.
    pub is_held: bool,
}

impl Log {
    pub fn from_now(directory: &dyn Directory, secure: bool) -> Option<Self> {
        let endpoint = if secure { directory.ldaps() } else { directory.endpoint() };
        Some(Self::of_file(directory.kind(), endpoint.socket_address(), directory.log_file()?))
    }

    fn of_file(kind: Kind, server: SocketAddr, file: PathBuf) -> Self {
        let start = length(&file);
        Self { kind, server, file, start, open_ports: HashMap::new(), looked_at: start }
    }

    /// Notes which connections are open. A port that is closed and used again between two calls seems to have stayed open.
    pub fn look_at_ports(&mut self) {
        if self.kind != Kind::Samba {
            return;
        }
        let last_look = std::mem::replace(&mut self.looked_at, length(&self.file));
        let since = |port| (port, self.open_ports.get(&port).copied().unwrap_or(last_look));
        self.open_ports = connected_ports(self.server).into_iter().map(since).collect();
    }

    /// Returns the searches that have one of `marks` in their filter.
    pub fn leftovers(&mut self, marks: &[String]) -> Vec<Leftover> {
        let lines = self.read();
        self.look_at_ports();
        let ends = lines.iter().filter(|(_, line)| line.contains(" closed") || line.contains(" Disconnect "));
        let closed: Vec<&str> = ends.filter_map(|(_, line)| connection(line)).collect();
        let is_open = |place, line| {
            if self.kind != Kind::Samba {
                return !closed.contains(&connection(line).expect("the log names the connection of a search"));
            }
            let port = client_port(line).expect("the log names the client of a search");
            self.open_ports.get(&port).is_some_and(|since| *since <= place)
        };
        let searches = lines.iter().filter(|(_, line)| line.contains(" SRCH ") || line.contains("LDAP Query: "));
        let marked =
            searches.filter(|(_, line)| line.contains("-mark") && marks.iter().any(|mark| line.contains(mark)));
        marked.map(|(place, line)| Leftover { line: line.clone(), is_held: is_open(*place, line) }).collect()
    }

    /// Returns the lines, each with its offset in the file.
    fn read(&self) -> Vec<(u64, String)> {
        let mut file = File::open(&self.file).expect("open the log");
        // 389 DS begins a new log file after 100 MB.
        let mut place = if length(&self.file) < self.start { 0 } else { self.start };
        file.seek(SeekFrom::Start(place)).expect("seek in the log");
        let mut lines = Vec::new();
        for line in BufReader::new(file).split(b'\n') {
            let line = line.expect("read the log");
            lines.push((place, String::from_utf8_lossy(&line).into_owned()));
            place += line.len() as u64 + 1;
        }
        lines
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

/// The ports of the clients that are connected to `server`. A connection to another port of the server may use the same
/// client port.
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

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::time::Duration;

    use socket2::{Domain, Socket, Type};

    use super::*;
    use crate::ports;
    use crate::scratch::Scratch;

    #[test]
    fn a_connection_that_reuses_a_client_port_is_not_matched_with_the_earlier_connections_logged_searches() {
        let (server, client, scratch) = (ports::free_address(), ports::free_address(), Scratch::new("leftovers"));
        let (listener, mut file) = (TcpListener::bind(server).unwrap(), File::create(scratch.join("log")).unwrap());
        let mut log = Log::of_file(Kind::Samba, server, scratch.join("log"));
        let mut held = || log.leftovers(&["a-mark".to_owned()]).iter().map(|it| it.is_held).collect::<Vec<_>>();
        for expected in [&[true][..], &[false, true]] {
            let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
            socket.set_linger(Some(Duration::ZERO)).unwrap();
            socket.bind(&client.into()).unwrap();
            socket.connect(&server.into()).unwrap();
            let (mut accepted, _) = listener.accept().unwrap();
            writeln!(file, "LDAP Query: from ipv4:{client} filter: [(cn=a-mark)]").unwrap();
            assert_eq!([held(), held()], [expected; 2]);
            drop(socket);
            accepted.read_exact(&mut [0]).unwrap_err();
            assert!(!held().contains(&true));
        }
    }
}
