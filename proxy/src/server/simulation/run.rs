//! A running simulation: the directory servers, the configuration files, and the proxies.

use std::fs;
use std::rc::Rc;
use std::time::Duration;

use tempfile::TempDir;
use tokio::runtime::{Builder, LocalOptions};

use super::directory::Directory;
use super::member::Member;
use super::replica::EPOCH;
use super::site::{Event, Site};
use crate::config::{self, Loaded};
use crate::net::simulated;
use crate::{clock, random};

pub struct Run {
    pub directory: Rc<Directory>,
    pub members: Vec<Member>,
    folder: TempDir,
    /// The hash of the configuration file.
    saved_hash: String,
}

/// Starts `site`, and runs `scenario` in virtual time.
pub fn simulate<T>(site: Site, scenario: impl AsyncFnOnce(&mut Run) -> T) -> T {
    random::seed(0);
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build_local(LocalOptions::default());
    runtime.unwrap().block_on(async {
        clock::simulate_wall_clock(EPOCH);
        let directory = Directory::start(&site);
        simulated::install(&directory);
        let folder = tempfile::tempdir().unwrap();
        let mut run = Run { directory, members: Vec::new(), folder, saved_hash: String::new() };
        let loaded = run.save(&site);
        for _ in 0..site.members {
            let member = Member::start(&loaded, (site.members > 1).then_some(&run.members)).await;
            run.members.push(member);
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
        self.directory.site().clone()
    }

    pub fn apply(&mut self, event: Event) {
        let site = self.site().after(event);
        if matches!(event, Event::Add(_) | Event::Remove(_) | Event::Rename | Event::SavePassword) {
            self.save(&site);
        }
        self.directory.change(|it| *it = site);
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
