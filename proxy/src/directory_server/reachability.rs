//! Whether the proxy is *cut off*, which means that it can reach no directory server, and whether the listeners with
//! `whenDown: Refuse` have closed their ports.

use parking_lot::RwLock;
use tokio::sync::Notify;

#[derive(Default)]
pub struct Reachability {
    state: RwLock<State>,
    /// Unlike a `watch` channel, this wakes its waiters in a fixed order, so that a simulation replays exactly.
    changed: Notify,
    check_request: Notify,
}

#[derive(Default)]
struct State {
    is_cut_off: bool,
    /// Counts the checks that have reached a server.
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
        self.state.read().is_cut_off
    }

    /// Registers a port that is open.
    pub fn add_port(&self) -> Port<'_> {
        self.modify(|state| {
            state.ports += 1;
            state.open_ports += 1;
        });
        Port(self)
    }

    /// Registers a Unix socket. It never closes, but its waiting clients are disconnected once the proxy is cut off, so
    /// the servers must be checked for it too.
    pub fn add_unix_socket(&self) {
        self.modify(|state| state.ports += 1);
    }

    /// Asks for a check of the directory servers, and waits until a check has reached one or the listeners have closed
    /// their ports.
    pub async fn confirm(&self) {
        let before = self.state.read().successes;
        self.check_request.notify_one();
        self.until(|state| state.ports == 0 || state.successes > before || state.are_ports_closed()).await;
    }

    pub async fn until_ports_are_closed(&self) {
        self.until(State::are_ports_closed).await;
    }

    async fn until(&self, holds: impl Fn(&State) -> bool) {
        loop {
            let changed = self.changed.notified();
            if holds(&self.state.read()) {
                return;
            }
            changed.await;
        }
    }

    fn modify(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.write());
        self.changed.notify_waiters();
    }

    pub(crate) async fn until_check_is_requested(&self) {
        self.check_request.notified().await;
    }

    pub(crate) fn note_success(&self) {
        self.modify(|state| state.successes += 1);
    }

    /// Returns true if the state has changed.
    pub(crate) fn set_cut_off(&self, is_cut_off: bool) -> bool {
        let has_changed = std::mem::replace(&mut self.state.write().is_cut_off, is_cut_off) != is_cut_off;
        if has_changed {
            self.changed.notify_waiters();
        }
        has_changed
    }
}

impl Port<'_> {
    pub async fn until_it_must_close(&self) {
        self.0.until(|state| state.is_cut_off).await;
    }

    /// Reports that the listener's port has closed, and waits until a directory server can be reached again.
    pub async fn stay_closed(&self) {
        self.0.modify(|state| state.open_ports -= 1);
        self.0.until(|state| !state.is_cut_off).await;
        self.0.modify(|state| state.open_ports += 1);
    }
}
