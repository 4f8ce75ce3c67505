//! CPU time by thread, as the kernel counts it, and the memory of this process.

use std::collections::BTreeMap;
use std::fs;

/// Name prefix of the threads that belong to the measurement.
pub(crate) const MEASURING: &str = "bench";

/// CPU time of each living thread in nanoseconds, by thread ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account(BTreeMap<u64, (String, u64)>);

impl Account {
    pub(crate) fn now() -> Self {
        let mut account = Self::default();
        for task in fs::read_dir("/proc/self/task").into_iter().flatten().flatten() {
            let Some(id) = task.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
            let name = fs::read_to_string(task.path().join("comm")).unwrap_or_default().trim().to_owned();
            let text = fs::read_to_string(task.path().join("schedstat")).unwrap_or_default();
            let on_core = text.split(' ').next().and_then(|field| field.parse().ok()).unwrap_or(0);
            account.0.insert(id, (name, on_core));
        }
        account
    }

    /// Returns the seconds of CPU that the proxies have used since `earlier`. The main thread and the measuring threads
    /// are excluded.
    pub(crate) fn of_proxies_since(&self, earlier: &Self) -> f64 {
        self.by_name_since(earlier).into_values().sum()
    }

    /// Returns the seconds of CPU that the proxies have used since `earlier`, by thread name.
    pub(crate) fn by_name_since(&self, earlier: &Self) -> BTreeMap<String, f64> {
        let main = u64::from(std::process::id());
        let proxies = self.0.iter().filter(|(id, (name, _))| **id != main && !name.starts_with(MEASURING));
        let mut seconds = BTreeMap::new();
        for (id, (name, now)) in proxies {
            let nanoseconds = now - earlier.0.get(id).map_or(0, |(_, then)| *then);
            *seconds.entry(name.clone()).or_default() += nanoseconds as f64 / 1e9;
        }
        seconds
    }
}

/// Returns the resident memory in bytes.
pub(crate) fn resident() -> f64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or_default();
    line.trim().trim_end_matches(" kB").parse::<f64>().unwrap_or(f64::NAN) * 1024.0
}
