//! Whether the proxy is *cut off*, which means that it can reach no directory server, and whether the listeners with
//! `whenDown: Refuse` have closed their ports.

use tokio::sync::{Notify, watch};

#[derive(Default)]
pub struct Reachability {
    state: watch::Sender<State>,
    probe_request: Notify,
}

#[derive(Default)]
struct State {
    is_cut_off: bool,
    /// Counts the probes that have reached a server.
    successes: u64,
    /// The number of listeners with `whenDown: Refuse`, and how many of them have a port that must still close.
    ports: usize,
    open_ports: usize,
}

impl State {
    fn are_ports_closed(&self) -> bool {
        self.is_cut_off && self.open_ports == 0
    }
}

/// The port of a listener with `whenDown: Refuse`.
pub struct Port<'a>(&'a Reachability);

impl Reachability {
    pub fn is_cut_off(&self) -> bool {
        self.state.borrow().is_cut_off
    }

    /// Registers a port that is open.
    pub fn add_port(&self) -> Port<'_> {
        self.state.send_modify(|state| {
            state.ports += 1;
            state.open_ports += 1;
        });
        Port(self)
    }

    /// Registers a Unix socket. It never closes, but its waiting clients are disconnected once the proxy is cut off, so
    /// the servers must be probed for it too.
    pub fn add_unix_socket(&self) {
        self.state.send_modify(|state| state.ports += 1);
    }

    /// Asks for a probe of the directory servers, and waits until a probe has reached one or the listeners have closed
    /// their ports.
    pub async fn confirm(&self) {
        let before = self.state.borrow().successes;
        self.probe_request.notify_one();
        self.until(|state| state.ports == 0 || state.successes > before || state.are_ports_closed()).await;
    }

    pub async fn until_ports_are_closed(&self) {
        self.until(State::are_ports_closed).await;
    }

    async fn until(&self, holds: impl FnMut(&State) -> bool) {
        // Cannot fail, because `self` has the sender.
        let _ = self.state.subscribe().wait_for(holds).await;
    }

    pub(crate) fn has_ports(&self) -> bool {
        self.state.borrow().ports > 0
    }

    pub(crate) async fn until_probe_is_requested(&self) {
        self.probe_request.notified().await;
    }

    pub(crate) fn note_success(&self) {
        self.state.send_modify(|state| state.successes += 1);
    }

    /// Returns true if the state has changed.
    pub(crate) fn set_cut_off(&self, is_cut_off: bool) -> bool {
        self.state.send_if_modified(|state| std::mem::replace(&mut state.is_cut_off, is_cut_off) != is_cut_off)
    }
}

impl Port<'_> {
    pub async fn until_it_must_close(&self) {
        self.0.until(|state| state.is_cut_off).await;
    }

    /// Reports that the listener's port has closed, and waits until a directory server can be reached again.
    pub async fn stay_closed(&self) {
        self.0.state.send_modify(|state| state.open_ports -= 1);
        self.0.until(|state| !state.is_cut_off).await;
        self.0.state.send_modify(|state| state.open_ports += 1);
    }
}
