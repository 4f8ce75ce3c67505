//! A recorder (tap) between the proxies and each directory server, which records the logins that reach that server.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bindproxy::codec::{build, code, op};
use bindproxy_tests::front::{Request, Script, Server};
use bindproxy_tests::wait::Stopwatch;
use parking_lot::Mutex;

use crate::directory::SERVICE_ACCOUNT_PASSWORD;

/// The time interval in which an event happened, in seconds since the scenario began.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Span {
    pub(crate) began: f64,
    pub(crate) ended: f64,
}

#[derive(Clone, Debug)]
pub(crate) struct Forwarded {
    pub(crate) name: String,
    pub(crate) password: String,
    pub(crate) code: u32,
    pub(crate) span: Span,
}

pub(crate) struct Tap {
    watch: Stopwatch,
    administrator: &'static str,
    logins: Mutex<Vec<Forwarded>>,
    has_service_account: AtomicBool,
    /// The simulated duration of each account read. Other reads wait meanwhile.
    read_time: Mutex<Duration>,
}

impl Tap {
    pub(crate) fn new(administrator: &'static str) -> Self {
        Self {
            watch: Stopwatch::start(),
            administrator,
            logins: Mutex::default(),
            has_service_account: AtomicBool::new(true),
            read_time: Mutex::default(),
        }
    }

    /// Rejects the service account as disabled, and ends its sessions. The account cannot be disabled at the directory,
    /// because other scenarios use it too.
    pub(crate) fn take_service_account_away(&self) {
        self.has_service_account.store(false, Ordering::Relaxed);
    }

    pub(crate) fn give_service_account_back(&self) {
        self.has_service_account.store(true, Ordering::Relaxed);
    }

    pub(crate) fn slow_reads_down(&self) {
        *self.read_time.lock() = Duration::from_millis(30);
    }

    pub(crate) fn has_service_account(&self) -> bool {
        self.has_service_account.load(Ordering::Relaxed)
    }

    pub(crate) fn timed<T>(&self, work: impl FnOnce() -> T) -> (T, Span) {
        let (began, result) = (self.now(), work());
        (result, Span { began, ended: self.now() })
    }

    pub(crate) fn now(&self) -> f64 {
        self.watch.elapsed().as_secs_f64()
    }

    /// Returns the logins since the last call, except those of the service account and the administrator.
    pub(crate) fn take(&self) -> Vec<Forwarded> {
        std::mem::take(&mut self.logins.lock())
    }
}

impl Script for Tap {
    fn answer(&self, request: &Request, server: &mut Server) -> io::Result<Vec<u8>> {
        if !self.has_service_account() {
            if request.login().is_some_and(|(_, password)| password == SERVICE_ACCOUNT_PASSWORD) {
                server.pass(&request.bind_as("", ""))?;
                let diagnostic = "Account inactivated. Contact system administrator.";
                return Ok(build::bind_response(request.message_id(), code::UNWILLING_TO_PERFORM, diagnostic));
            }
            if request.op() == op::SEARCH_REQUEST && server.bound_as.contains("=reader-") {
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
        }
        if request.op() == op::SEARCH_REQUEST {
            let read_time = self.read_time.lock();
            std::thread::sleep(*read_time);
        }
        let (answers, span) = self.timed(|| server.pass(request));
        let answers = answers?;
        if let Some((name, password)) = request.login()
            && name != self.administrator
            && password != SERVICE_ACCOUNT_PASSWORD
        {
            self.logins.lock().push(Forwarded { name, password, code: answers.result().code(), span });
        }
        Ok(answers.octets())
    }
}
