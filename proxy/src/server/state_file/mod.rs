//! Keeps the negative cache across a restart, in a file that is encrypted with the hashing key.
//!
//! The file on the disk has no hash of a known-good password. The complete state is in a copy in memory.
//!
//! A single proxy restores the file at once. A cluster member restores it when it joins the cluster. The file also has
//! the daily statistics.

mod backoff;
mod encrypt;
pub(super) mod files;
pub mod format;
mod memory_copy;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use bindproxy_core::store::{Fact, Restorable, Role, SavedFile};
use bindproxy_status::{StateFileReport, UnreadFile, UnreadReason};
use parking_lot::Mutex;
use rand::RngExt;
use thiserror::Error;
use tokio::time::Instant;

use self::backoff::Backoff;
use self::format::{Contents, Extent, SealError, Unreadable};
use self::memory_copy::MemoryFolder;
use crate::config::{Cache, HashKey};
use crate::gate::{Gate, SavedCounts, Urgency};
use crate::saves::Changed;
use crate::status::Status;
use crate::worker::Shared;
use crate::worker::settings::Settings;

/// The shortest time between two writes.
const MIN_WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the file is written if the only unsaved changes are repeated logins with passwords that are already
/// known-good.
const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// The pause after a write is at least this many times as long as the write took, so that saving a large cache uses at
/// most 2% of the time.
const PAUSE_PER_WRITE_TIME: u32 = 50;

#[derive(Debug, Error)]
enum ReadError {
    #[error("{0}; check its owner and mode, and the disk")]
    Io(#[from] io::Error),
    #[error(transparent)]
    Contents(#[from] Unreadable),
}

/// The file was not written, and is unchanged.
#[derive(Debug, Error)]
enum WriteError {
    #[error("cannot read the hashing key: {0}")]
    Key(io::Error),
    #[error("the file there cannot be used, and cannot be renamed either: {0}; move it away")]
    InTheWay(io::Error),
    #[error(transparent)]
    Seal(#[from] SealError),
}

pub(super) struct StateFile {
    role: Role,
    gate: Arc<Gate>,
    status: Arc<Status>,
    /// Locked during a whole write, so that the final write at shutdown waits for a periodic one that is still running.
    taken_over: Mutex<Option<TakenOver>>,
}

/// A path that may be written, because what was there has been read or set aside.
struct TakenOver {
    path: PathBuf,
    /// State files that were once renamed as unusable, and could be read now.
    restored: Vec<PathBuf>,
    /// The contents of the files that were read, until they are restored. That of `path` comes first.
    saved: Vec<SavedFile>,
    /// True while the copy in memory cannot be written, which has been logged.
    lacks_copy: bool,
    counts: Option<SavedCounts>,
    unread: Vec<UnreadFile>,
}

impl StateFile {
    /// Reads the state file. If it cannot be used, it is renamed, and the proxy starts without it.
    ///
    /// Returns what a member must restore when it joins.
    pub(super) fn open(
        cache: &Cache,
        role: Role,
        gate: Arc<Gate>,
        status: Arc<Status>,
    ) -> (Arc<Self>, Vec<Restorable>) {
        let file = Arc::new(Self { role, gate, status, taken_over: Mutex::default() });
        file.update(cache, Urgency::Change);
        // Restore the daily statistics only at startup. Otherwise, a reload that returns to an earlier path would add
        // this run's own counts.
        let counts = file.taken_over.lock().as_mut().and_then(|taken| taken.counts.take());
        if let Some(counts) = counts {
            file.gate.hold_saved_counts(counts);
        }
        if role == Role::Single && file.gate.restore_counts(false) {
            // The file still says that its daily statistics were saved at a clean shutdown. Rewrite it now, or after a
            // crash the next run would treat them as complete.
            file.write_counts(cache, false);
        }
        let saved = file.taken_over.lock().as_mut().map(|taken| std::mem::take(&mut taken.saved)).unwrap_or_default();
        let time = file.gate.time();
        if let Some(last_run) = saved.first() {
            time.set(last_run.saved.first_time_of_member(time.host_time()));
        }
        let saved = saved.into_iter().map(|saved| saved.into_restorable(time.now(), time.host_time())).collect();
        (file, saved)
    }

    /// Writes the file for the last time.
    pub(super) fn close(&self, cache: &Cache) {
        if self.role == Role::Member {
            // Write even if the cache is unchanged, because the cluster's clock and the host's may have drifted apart
            // since the last write.
            self.gate.mark_dirty();
        }
        self.update(cache, Urgency::Refresh);
        if !self.is_joining() {
            self.write_counts(cache, true);
        }
    }

    /// Writes the file only to update its daily statistics. The file already has all failed binds, so a write error
    /// harms no account.
    fn write_counts(&self, cache: &Cache, is_final: bool) {
        let mut taken_over = self.taken_over.lock();
        if let (Some(taken), Some(key_file)) = (taken_over.as_mut(), &cache.key_file)
            && let Err(error) = self.write(taken, key_file, is_final)
        {
            tracing::warn!(
                file = %taken.path.display(),
                %error,
                "cannot save the report's statistics in cache.stateFile"
            );
        }
    }

    /// Writes the file whenever the negative cache has changed, until the task is aborted. A flush ends the pause
    /// between two writes, and gets the result of the next one.
    #[expect(
        clippy::disallowed_methods,
        reason = "the control thread owns no sessions, and a large store takes a while"
    )]
    pub(super) async fn run(self: Arc<Self>, settings: Arc<ArcSwap<Settings>>, shared: Arc<Shared>) {
        let requests = shared.saves.of(Changed::Cache);
        let mut pause = MIN_WRITE_INTERVAL;
        let mut written_at = Instant::now();
        let mut backoff = Backoff::default();
        let mut last_settings = settings.load_full();
        loop {
            let _ = tokio::time::timeout(pause, requests.arrival()).await;
            let is_requested = requests.are_waiting();
            // A member writes nothing until it has joined, so a flush has to wait for that.
            if is_requested && let Some(cluster) = self.gate.cluster() {
                cluster.joined().await;
            }
            let batch = requests.batch();
            let (settings, file) = (settings.load_full(), self.clone());
            if !Arc::ptr_eq(&settings, &last_settings) {
                // The reload may have changed the path or the key.
                backoff = Backoff::default();
                last_settings = settings.clone();
            }
            if settings.config.cache.state_file.is_none() {
                self.update(&settings.config.cache, Urgency::Change);
                requests.answer(batch, None);
                continue;
            }
            let began = Instant::now();
            let least = if written_at.elapsed() >= REFRESH_INTERVAL { Urgency::Refresh } else { Urgency::Change };
            let is_due = is_requested || backoff.is_due(began);
            let taken = tokio::task::spawn_blocking(move || {
                let cache = &settings.config.cache;
                // The error asks the administrator to move the file away, which must take effect without a delay.
                if !is_due && cache.state_file.as_deref().is_some_and(Path::exists) {
                    return None;
                }
                file.update(cache, least)
            })
            .await;
            if is_requested {
                requests.answer(batch, taken.as_ref().err().map(ToString::to_string).or_else(|| self.write_error()));
            }
            if self.taken_over.lock().is_some() {
                backoff = Backoff::default();
            } else if is_due {
                backoff.note_failure(Instant::now());
            }
            let taken = taken.unwrap_or(Some(Urgency::Change));
            if taken.is_some() {
                written_at = Instant::now();
            }
            pause = match taken {
                // Use the minimum pause after a write that saved only repeated logins, which is rare anyway, or after a
                // pass that wrote nothing. Saving a new failure is then not delayed.
                Some(Urgency::Refresh) | None => MIN_WRITE_INTERVAL,
                Some(Urgency::Change) => MIN_WRITE_INTERVAL.max(began.elapsed() * PAUSE_PER_WRITE_TIME),
            };
        }
    }

    /// Returns why the last call of [`Self::update`] has failed.
    fn write_error(&self) -> Option<String> {
        let StateFileReport { path, unread: _, write_error } = self.status.state_file()?;
        Some(format!("cannot write {path}: {}", write_error?))
    }

    /// Reads the file if its path is new, writes it if it lacks a change of at least this urgency, and shows the result
    /// in the status. Returns the urgency of the write, if one was attempted.
    fn update(&self, cache: &Cache, least: Urgency) -> Option<Urgency> {
        let mut taken_over = self.taken_over.lock();
        let (Some(path), Some(key_file)) = (&cache.state_file, &cache.key_file) else {
            Self::release(&mut taken_over);
            self.gate.metrics().state_file_failing(false);
            self.status.set_state_file(None);
            return None;
        };
        if taken_over.as_ref().is_some_and(|taken| taken.path != *path) {
            Self::release(&mut taken_over);
            self.gate.mark_dirty();
        }
        if self.gate.cache().take_disk_changes() {
            self.gate.mark_dirty();
        }
        let mut urgency = None;
        let mut steps = || {
            let taken = match &mut *taken_over {
                Some(taken) => taken,
                None => taken_over.insert(self.take_over(path, key_file, cache.previous_key_file.as_deref())?),
            };
            if self.is_joining() {
                // The member is still joining, so the negative cache does not have the file's records yet, and a write
                // would lose them.
                return Ok(());
            }
            taken.saved.drain(..).for_each(|saved| self.restore(saved));
            urgency = self.gate.unsaved().take(least);
            if urgency.is_some() {
                self.write(taken, key_file, false).inspect_err(|_| self.gate.mark_dirty())?;
            }
            Ok(())
        };
        let write_error = steps().err().map(|error: WriteError| error.to_string());
        match (&write_error, self.status.state_file().and_then(|before| before.write_error)) {
            (Some(error), before) if before.as_ref() != Some(error) => {
                tracing::warn!(file = %path.display(), error, "cannot write cache.stateFile, will retry");
            }
            (None, Some(_)) => tracing::info!(file = %path.display(), "cache.stateFile can be written again"),
            (Some(_) | None, _) => {}
        }
        self.gate.metrics().state_file_failing(write_error.is_some());
        let unread = taken_over.as_ref().map(|taken| taken.unread.clone()).unwrap_or_default();
        self.status.set_state_file(Some(StateFileReport { path: path.display().to_string(), unread, write_error }));
        urgency
    }

    /// Releases a state file path that is no longer configured.
    fn release(taken_over: &mut Option<TakenOver>) {
        if let Some(Ok(folder)) = taken_over.take().map(|taken| MemoryFolder::of(&taken.path)) {
            folder.discard_except(&[]);
        }
    }

    /// Reads the file at `path`, and the state files that were renamed as unusable before and can be read now.
    fn take_over(&self, path: &Path, key_file: &Path, previous: Option<&Path>) -> Result<TakenOver, WriteError> {
        let keys = [Some(key_file), previous].into_iter().flatten().map(read_key).collect::<Result<Vec<_>, _>>()?;
        let keys: Vec<_> = keys.iter().map(HashKey::expose).collect();
        let mut taken = TakenOver {
            path: path.to_owned(),
            restored: Vec::new(),
            saved: Vec::new(),
            lacks_copy: false,
            counts: None,
            unread: Vec::new(),
        };
        let earlier = files::set_aside_before(path);
        // The file may be encrypted with the previous hashing key, which is about to be removed.
        if previous.is_some() || files::restored_copy(path).exists() {
            self.gate.mark_dirty();
        }
        let memory = MemoryFolder::of(path).ok();
        match self.read(path, &keys) {
            Ok(mut contents) => {
                if contents.extent == Extent::Complete {
                    self.gate.mark_dirty();
                }
                taken.counts = contents.counts.take();
                taken.saved.push(self.completed(contents, memory.as_ref(), &keys));
            }
            Err(ReadError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {
                memory.as_ref().inspect(|folder| folder.discard_except(&earlier));
            }
            Err(error) => {
                let aside = files::set_aside(path).map_err(WriteError::InTheWay)?;
                let (file, kept_as) = (path.display(), aside.display());
                tracing::warn!(
                    %file,
                    %kept_as,
                    %error,
                    "cannot use cache.stateFile; starting without its cached failures"
                );
                taken.unread.push(unread(&aside, &error));
            }
        }
        for aside in earlier {
            match self.read(&aside, &keys) {
                Ok(contents) => {
                    taken.saved.push(self.completed(contents, memory.as_ref(), &keys));
                    taken.restored.push(aside);
                    self.gate.mark_dirty();
                }
                Err(error) => taken.unread.push(unread(&aside, &error)),
            }
        }
        Ok(taken)
    }

    fn is_joining(&self) -> bool {
        self.role == Role::Member && self.gate.cluster().is_none_or(|cluster| cluster.has_joined().is_none())
    }

    fn read(&self, file: &Path, keys: &[&[u8; 32]]) -> Result<Contents, ReadError> {
        let contents = format::read(std::fs::read(file)?, keys, self.gate.time().host_time())?;
        tracing::info!(file = %file.display(), facts = contents.file.facts().count(), "cache.stateFile was read");
        Ok(contents)
    }

    /// Returns the cache records from the file's complete copy in memory if there is one, and otherwise those of the
    /// file itself.
    fn completed(&self, contents: Contents, memory: Option<&MemoryFolder>, keys: &[&[u8; 32]]) -> SavedFile {
        let Contents { file, counts: _, extent, nonce } = contents;
        if extent == Extent::Complete {
            return file;
        }
        let from_disk = file.facts().filter_map(Fact::failed_login).collect();
        let copy = memory.and_then(|folder| self.read(&folder.copy_for(&nonce), keys).ok());
        SavedFile { from_disk, ..copy.map_or(file, |copy| copy.file) }
    }

    fn restore(&self, saved: SavedFile) {
        let (cache, time) = (self.gate.cache(), self.gate.time());
        let now = time.now();
        let facts = cache.restore(saved.into_restorable(now, time.host_time()), self.role, now);
        cache.resume_suspicion(now);
        tracing::info!(facts, entries = cache.stats().live, "cached failures restored");
    }

    fn write(&self, taken: &mut TakenOver, key_file: &Path, is_final: bool) -> Result<(), WriteError> {
        let (key, time) = (read_key(key_file)?, self.gate.time());
        let (cache, nonce) = (self.gate.cache(), rand::rng().random::<[u8; 12]>());
        let parts = || cache.save_in_parts(self.role, || (time.now(), time.host_time()));
        // Write the copy in memory first, so that a crash between the two writes leaves the previous file and its copy.
        let memory = MemoryFolder::of(&taken.path);
        let copy = memory.as_ref().map_err(ToString::to_string).and_then(|folder| {
            let copy = folder.copy_for(&nonce);
            let fill = |file: &File| {
                format::write(parts(), Extent::Complete, || None, key.expose(), rand::rng().random(), file)
            };
            files::replace(&copy, fill).map(|()| copy).map_err(|error| error.to_string())
        });
        if let Some(error) = copy.as_ref().err().filter(|_| !taken.lacks_copy) {
            tracing::warn!(
                error,
                "cannot keep a copy of cache.stateFile in /dev/shm; a restart will lose the known-good passwords"
            );
        }
        taken.lacks_copy = copy.is_err();
        let counts = || Some(self.gate.save_counts(is_final));
        let reduced = parts().map(|part| cache.without_secrets(part));
        let fill = |file: &File| format::write(reduced, Extent::WithoutSecrets, counts, key.expose(), nonce, file);
        files::replace(&taken.path, fill).inspect_err(|_| drop(copy.as_ref().map(std::fs::remove_file)))?;
        if let Ok(folder) = memory {
            // Keep the in-memory copies of files that were renamed as unusable, because those may be read later with
            // the correct key.
            let unread = taken.unread.iter().map(|file| PathBuf::from(&file.kept_as));
            folder.discard_except(&unread.chain([taken.path.clone()]).collect::<Vec<_>>());
        }
        // Delete the restored files. Otherwise, a later start would bring back failures that have been flushed since.
        for restored in taken.restored.drain(..).chain([files::restored_copy(&taken.path)]) {
            if let Some(error) = std::fs::remove_file(&restored).err().filter(|it| it.kind() != io::ErrorKind::NotFound)
            {
                tracing::warn!(file = %restored.display(), %error, "cannot delete a state file that was restored; remove it");
            }
        }
        Ok(())
    }
}

fn read_key(file: &Path) -> Result<HashKey, WriteError> {
    let contents = zeroize::Zeroizing::new(std::fs::read(file).map_err(WriteError::Key)?);
    HashKey::from_file_contents(&contents).map_err(|error| WriteError::Key(io::Error::other(error)))
}

fn unread(kept_as: &Path, error: &ReadError) -> UnreadFile {
    let reason = match error {
        ReadError::Io(_) => UnreadReason::ReadFailed,
        ReadError::Contents(unreadable) => unreadable.reason(),
    };
    UnreadFile { kept_as: kept_as.display().to_string(), reason, message: error.to_string() }
}
