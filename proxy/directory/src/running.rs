//! The handle of a running directory: reads its counters, changes accounts, and controls its misbehaviour.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::MutexGuard;
use tokio::sync::{broadcast, mpsc, oneshot};

use crate::answer::Directory;
use crate::entry::AccountState;
use crate::hold::Hold;
use crate::log::Log;
use crate::script::{Behaviour, Match, Script};
use crate::shared::{Addresses, Announcement, Command, Shared, StartError};

/// A directory that runs until it is stopped or this handle is dropped.
pub struct RunningDirectory {
    pub(crate) shared: Arc<Shared>,
    pub(crate) addresses: Addresses,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) announcements: broadcast::Sender<Announcement>,
}

impl RunningDirectory {
    /// Returns the address of the clear-text listener.
    pub fn addr(&self) -> SocketAddr {
        self.addresses.plain
    }

    /// Returns the address of the LDAPS listener.
    pub fn ldaps_addr(&self) -> Option<SocketAddr> {
        self.addresses.ldaps
    }

    /// Changes the script, from the next request or connection on.
    pub fn script(&self, change: impl FnOnce(&mut Script)) {
        change(&mut self.shared.script.lock());
        self.shared.script_changed.send_replace(());
    }

    /// Keeps back the answers to all matching requests until the returned hold is released.
    #[must_use]
    pub fn hold(&self, request: Match) -> Hold {
        let hold = Hold::default();
        self.script(|script| {
            script.when(request, Behaviour::Hold(hold.clone()));
        });
        hold
    }

    /// Locks the directory's mutex and returns the guard. The directory answers no requests until the guard is dropped.
    pub fn directory(&self) -> impl std::ops::DerefMut<Target = Directory> + '_ {
        let guard: MutexGuard<'_, Directory> = self.shared.directory.lock();
        guard
    }

    pub fn log<T>(&self, read: impl FnOnce(&Log) -> T) -> T {
        read(self.shared.directory.lock().log())
    }

    /// Returns the number of failed binds with this name, including those during a lock.
    pub fn failures(&self, name: &str) -> u64 {
        self.log(|log| log.failures(name))
    }

    /// Returns the number of binds with this name.
    pub fn binds(&self, name: &str) -> u64 {
        self.log(|log| log.binds(name))
    }

    /// Returns the number of all binds, including anonymous ones.
    pub fn total_binds(&self) -> u64 {
        self.log(Log::total_binds)
    }

    /// Returns the number of accepted connections.
    pub fn connections(&self) -> u64 {
        self.log(Log::connections)
    }

    pub fn locked(&self, name: &str) -> bool {
        let now = self.now();
        self.shared.directory.lock().locked(name, now)
    }

    /// Returns the number of failed binds that count towards a lock.
    pub fn counted(&self, name: &str) -> usize {
        self.shared.directory.lock().counted(name)
    }

    /// Removes the lock and the counted failures.
    pub fn unlock(&self, name: &str) {
        self.shared.directory.lock().unlock(name);
    }

    /// Changes the password directly in the directory, without the proxy's knowledge.
    pub fn set_password(&self, name: &str, password: &str) {
        let now = self.now();
        self.shared.directory.lock().set_password(name, password.as_bytes(), now);
    }

    pub fn set_state(&self, name: &str, state: AccountState) {
        self.shared.directory.lock().set_state(name, state);
    }

    /// Moves the directory's clock forward. Locks and failure windows expire; socket timeouts are not affected.
    pub fn advance(&self, by: Duration) {
        self.shared.advance(by);
    }

    /// Returns the directory's own time: the time since its start plus every [`Self::advance`].
    pub fn now(&self) -> Duration {
        self.shared.now()
    }

    /// Sends an announcement to every open connection.
    pub fn announce(&self, announcement: Announcement) {
        // An error means that no client is connected.
        let _ = self.announcements.send(announcement);
    }

    /// Returns true if every open connection has received every announcement.
    pub fn has_announced(&self) -> bool {
        self.announcements.is_empty()
    }

    /// Stops listening, so that new connections are refused. Open connections stay.
    pub async fn refuse_connections(&self) {
        let (done, acknowledged) = oneshot::channel();
        self.send_command(Command::Refuse(done), acknowledged).await;
    }

    /// Listens again on the same addresses. Fails if another program has taken the port.
    pub async fn accept_connections(&self) -> Result<(), StartError> {
        let (done, acknowledged) = oneshot::channel();
        self.send_command(Command::Accept(done), acknowledged).await.unwrap_or(Err(StartError::Stopped))
    }

    /// Closes every open connection without a notice.
    pub async fn drop_connections(&self) {
        let (done, acknowledged) = oneshot::channel();
        self.send_command(Command::Drop(done), acknowledged).await;
    }

    /// Stops listening, closes every connection, and waits until that is done.
    pub async fn stop(self) {
        let (done, acknowledged) = oneshot::channel();
        self.send_command(Command::Stop(done), acknowledged).await;
    }

    /// Returns `None` if the directory has already stopped.
    async fn send_command<T>(&self, command: Command, acknowledged: oneshot::Receiver<T>) -> Option<T> {
        self.commands.send(command).await.ok()?;
        acknowledged.await.ok()
    }
}
