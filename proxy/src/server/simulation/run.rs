//! A running simulation: the directory servers, the configuration files, and the proxies.

use std::cell::{Cell, RefCell};
use std::fs;
use std::rc::Rc;
use std::time::Duration;

use tempfile::TempDir;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::watch;

use super::directory::Directory;
use super::member::Member;
use super::site::{Event, Site};
use crate::config::{self, Loaded};
use crate::net::simulated;

pub struct Run {
    pub directory: Rc<Directory>,
    pub members: Vec<Member>,
    folder: TempDir,
    /// The hash of the configuration file.
    saved_hash: String,
}

/// Starts `site`, and runs `scenario` in virtual time.
pub fn simulate<T>(site: Site, scenario: impl AsyncFnOnce(&mut Run) -> T) -> T {
    let directory = Rc::new(Directory {
        site: watch::Sender::new(site.clone()),
        is_full: false.into(),
        log: RefCell::default(),
        connections: 0.into(),
        binds: RefCell::default(),
        backend_delay: Cell::new(|_, _, _| Duration::ZERO),
    });
    simulated::install(&directory);
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build_local(LocalOptions::default());
    runtime.unwrap().block_on(async {
        let folder = tempfile::tempdir().unwrap();
        let mut run = Run { directory, members: Vec::new(), folder, saved_hash: String::new() };
        let loaded = run.save(&site);
        for _ in 0..site.members {
            run.members.push(Member::start(&loaded, run.members.first()).await);
            // Offset the members' timers, so that they do not fire together.
            tokio::time::sleep(Duration::from_millis(1_370)).await;
        }
        scenario(&mut run).await
    })
}

pub async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

impl Run {
    pub fn site(&self) -> Site {
        self.directory.site.borrow().clone()
    }

    pub fn apply(&mut self, event: Event) {
        let site = self.site().after(event);
        if matches!(event, Event::Add(_) | Event::Remove(_) | Event::Rename | Event::SavePassword) {
            self.save(&site);
        }
        self.directory.site.send_replace(site);
    }

    /// Returns true if all members use the saved configuration.
    pub fn is_applied(&self) -> bool {
        self.members.iter().all(|member| member.settings.load().hash == self.saved_hash)
    }

    fn save(&mut self, site: &Site) -> Loaded {
        let file = self.folder.path().join("bindproxy.yaml");
        fs::write(&file, site.configuration()).unwrap();
        fs::write(self.folder.path().join("password"), site.saved_password.to_string()).unwrap();
        let loaded = config::load(&file).unwrap();
        self.saved_hash = loaded.hash.to_string();
        loaded
    }
}
