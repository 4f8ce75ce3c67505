//! A proxy with relays, and servers that greet their clients.

use std::io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use std::{io, thread};

use bindproxy::proxy_protocol;
use bindproxy_tests::certificates::Authority;
use bindproxy_tests::process::{Process, run};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{ports, proxy, scrape, socket, wait};
use rustix::process::Signal;

/// A running proxy. Its folder has `server.crt`, `server.key` and `ca.crt`.
pub(crate) struct Relaying {
    pub(crate) process: Process,
    pub(crate) authority: Authority,
    scratch: Scratch,
    admin: SocketAddr,
}

impl Relaying {
    /// Starts a proxy with this configuration, to which the admin address is added.
    pub(crate) fn start(configuration: &str) -> Self {
        let scratch = Scratch::new("relay");
        let authority = Authority::new(scratch.path());
        let _identity = authority.server("server", &[]);
        let admin = ports::free_address();
        let file = scratch.write("bindproxy.yaml", with_admin(configuration, admin));
        let mut command = Command::new(proxy::binary());
        let mut process =
            Process::start("bindproxy", command.args(["run", "--config"]).arg(file), &scratch.join("log"));
        process
            .wait_until("ready", PATIENCE, || scrape::get(admin, "/readyz").is_some_and(|(status, _)| status == 200));
        Self { process, authority, scratch, admin }
    }

    /// Writes another configuration, reloads it and waits for this result: `success` or `error`.
    pub(crate) fn reload(&self, configuration: &str, result: &str) {
        let reloads = || self.metric("bindproxy_config_reloads_total", &[("result", result)]);
        let before = reloads();
        let new = self.scratch.write("bindproxy.yaml.new", with_admin(configuration, self.admin));
        std::fs::rename(new, self.scratch.join("bindproxy.yaml")).expect("replace the configuration");
        self.process.signal(Signal::HUP);
        wait::until_true("the reload", PATIENCE, || reloads() > before);
    }

    /// Returns what `bindproxy status` prints.
    pub(crate) fn status(&self, arguments: &[&str]) -> String {
        let url = format!("http://{}", self.admin);
        run(Command::new(proxy::binary()).args(["status", "--admin", &url]).args(arguments))
    }

    pub(crate) fn metric(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        scrape::metric(self.admin, name, labels)
    }

    pub(crate) fn wait_for_metric(&self, name: &str, labels: &[(&str, &str)], value: f64) {
        wait::until_true(&format!("{name}{labels:?} = {value}"), PATIENCE, || self.metric(name, labels) == value);
    }
}

fn with_admin(configuration: &str, admin: SocketAddr) -> String {
    format!("{configuration}\nadmin: {{address: \"{admin}\"}}\n")
}

/// A configuration with one listener and one relay with these `targets`, the preferred one first.
pub(crate) fn one_relay(front: SocketAddr, targets: &[SocketAddr], more: &str) -> String {
    let target = |(priority, target): (usize, &SocketAddr)| {
        format!("{{name: t{priority}, host: {}, port: {}, priority: {priority}}}", target.ip(), target.port())
    };
    let targets: Vec<String> = targets.iter().enumerate().map(target).collect();
    format!(
        "listeners: [{{name: front, address: \"{front}\", relay: it}}]\nrelays: [{{name: it, targets: [{}], {more}}}]",
        targets.join(", ")
    )
}

/// A server that greets each client with its own name and the client's address, and then echoes.
pub(crate) struct Greeter {
    name: String,
    pub(crate) address: SocketAddr,
    /// Expects a PROXY header, and greets the client that it names.
    reads_header: bool,
    open: Option<(Arc<AtomicBool>, JoinHandle<()>)>,
}

impl Greeter {
    pub(crate) fn start(name: &str) -> Self {
        Self::with(name, false)
    }

    pub(crate) fn behind_proxy(name: &str) -> Self {
        Self::with(name, true)
    }

    fn with(name: &str, reads_header: bool) -> Self {
        let mut greeter = Self { name: name.to_owned(), address: ports::free_address(), reads_header, open: None };
        greeter.open();
        greeter
    }

    pub(crate) fn open(&mut self) {
        let listener = TcpListener::bind(self.address).expect("bind the greeter's port");
        listener.set_nonblocking(true).expect("a listener that does not block");
        let stopped = Arc::new(AtomicBool::new(false));
        let (stop, name, reads_header) = (stopped.clone(), self.name.clone(), self.reads_header);
        let accepting = thread::spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                match listener.accept() {
                    Ok((stream, peer)) => {
                        let name = name.clone();
                        thread::spawn(move || greet(stream, peer, &name, reads_header));
                    }
                    Err(error) if error.kind() == ErrorKind::WouldBlock => thread::sleep(Duration::from_millis(1)),
                    Err(error) => panic!("accept: {error}"),
                }
            }
            // Shut the socket down. Closing it is not enough, because a child process that another test starts has a
            // copy of the socket for a moment.
            socket2::SockRef::from(&listener).shutdown(Shutdown::Both).expect("stop listening");
        });
        self.open = Some((stopped, accepting));
    }

    /// Stops listening. Clients that are connected stay.
    pub(crate) fn close(&mut self) {
        if let Some((stopped, accepting)) = self.open.take() {
            stopped.store(true, Ordering::Relaxed);
            accepting.join().expect("the greeter");
        }
    }
}

impl Drop for Greeter {
    fn drop(&mut self) {
        if let Some((stopped, _)) = &self.open {
            stopped.store(true, Ordering::Relaxed);
        }
    }
}

fn greet(mut stream: TcpStream, peer: SocketAddr, name: &str, reads_header: bool) -> io::Result<()> {
    stream.set_nonblocking(false)?;
    let mut client = peer;
    if reads_header {
        let mut octets = Vec::new();
        let header = loop {
            let mut octet = [0];
            stream.read_exact(&mut octet)?;
            octets.push(octet[0]);
            if let Some(header) =
                proxy_protocol::parse(bindproxy::config::ProxyProtocolMode::V2, &octets).map_err(io::Error::other)?
            {
                break header;
            }
        };
        // The PROXY header of the proxy's health probe names no client.
        client = header.ends.map_or(SocketAddr::from(([0, 0, 0, 0], 0)), |ends| ends.client);
    }
    stream.write_all(format!("{name} {}\n", client.ip()).as_bytes())?;
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let read = socket::read(&mut stream, &mut buffer)?;
        if read == 0 {
            return stream.shutdown(Shutdown::Write);
        }
        stream.write_all(&buffer[..read])?;
    }
}

/// A client of a [`Greeter`].
pub(crate) struct Guest {
    pub(crate) stream: BufReader<TcpStream>,
}

impl Guest {
    /// Connects and reads the greeting: the server's name and the client's address.
    pub(crate) fn enter(address: SocketAddr) -> io::Result<(Self, String)> {
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let mut stream = BufReader::new(stream);
        let mut greeting = String::new();
        if stream.read_line(&mut greeting)? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        Ok((Self { stream }, greeting.trim_end().to_owned()))
    }

    /// Sends `text` and reads it again.
    pub(crate) fn echo(&mut self, text: &str) -> io::Result<()> {
        self.stream.get_mut().write_all(text.as_bytes())?;
        let mut echoed = vec![0; text.len()];
        self.stream.read_exact(&mut echoed)?;
        if echoed == text.as_bytes() { Ok(()) } else { Err(io::Error::other("another echo")) }
    }

    /// Closes the sending side, and returns what the server still sends.
    pub(crate) fn leave(mut self) -> io::Result<Vec<u8>> {
        self.stream.get_mut().shutdown(Shutdown::Write)?;
        let mut rest = Vec::new();
        self.stream.read_to_end(&mut rest)?;
        Ok(rest)
    }
}

/// Connects, sends some text, and disconnects. Returns the name of the server that greeted.
pub(crate) fn visit(address: SocketAddr) -> io::Result<String> {
    let (mut guest, greeting) = Guest::enter(address)?;
    guest.echo("hello")?;
    let rest = guest.leave()?;
    if !rest.is_empty() {
        return Err(io::Error::other("more than the echo"));
    }
    Ok(greeting.split(' ').next().unwrap_or_default().to_owned())
}

/// Reads everything that `address` sends to a client that sends nothing.
pub(crate) fn read_all(address: SocketAddr) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).expect("connect");
    stream.set_read_timeout(Some(PATIENCE)).expect("set a timeout");
    let mut octets = Vec::new();
    stream.read_to_end(&mut octets).expect("a regular end");
    octets
}

/// A port whose connections are never answered: the kernel drops every SYN, as for a host that is gone.
pub(crate) struct Silent {
    pub(crate) address: SocketAddr,
    _held: Vec<socket2::Socket>,
}

impl Silent {
    pub(crate) fn at(address: SocketAddr) -> Self {
        let tcp = || socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).expect("a socket");
        let listener = tcp();
        listener.set_reuse_address(true).expect("reuse the address");
        listener.bind(&address.into()).expect("bind the silent port");
        listener.listen(0).expect("listen");
        let mut held = vec![listener];
        for _ in 0..3 {
            let client = tcp();
            client.set_nonblocking(true).expect("a socket that does not block");
            // The listener's queue holds one connection. All further connection attempts wait forever.
            let _ = client.connect(&address.into());
            held.push(client);
        }
        Self { address, _held: held }
    }
}
