//! Tests whether the systemd service can read the files that root has just checked.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::quote;

const SERVICE_FILE: &str = "/etc/bindproxy/bindproxy.yaml";
const SERVICE_USER: &str = "bindproxy";
const DROP_IN_FOLDER: &str = "/etc/systemd/system/bindproxy.service.d";

/// Returns a message for each file that the service cannot read, if `files` are its configuration and the command runs
/// as root.
pub(super) fn unreadable(files: &[PathBuf], named: Vec<PathBuf>) -> Vec<String> {
    let is_of_service =
        files.iter().any(|file| std::path::absolute(file).is_ok_and(|it| it == Path::new(SERVICE_FILE)));
    if !is_of_service || !rustix::process::geteuid().is_root() || is_identity_overridden() {
        return Vec::new();
    }
    let [users, groups] = ["/etc/passwd", "/etc/group"].map(|file| fs::read_to_string(file).unwrap_or_default());
    let Some(identity) = Identity::find(&users, &groups) else { return Vec::new() };
    let paths = [PathBuf::from(SERVICE_FILE)].into_iter().chain(named).collect();
    let message = |path: PathBuf| {
        let path = quote::shell_path(&path);
        format!(
            "the service's user {SERVICE_USER} cannot read {path}, so the service could not start; run `chgrp \
             {SERVICE_USER} {path} && chmod g+r {path}`, and check the modes of its folders"
        )
    };
    identity.denied(paths).into_iter().map(message).collect()
}

/// Returns true if a systemd drop-in may run the service as another user, about whom nothing is known here.
fn is_identity_overridden() -> bool {
    let drop_ins = fs::read_dir(DROP_IN_FOLDER).into_iter().flatten().flatten();
    let mut texts = drop_ins.filter_map(|entry| fs::read_to_string(entry.path()).ok());
    texts.any(|text| ["User=", "Group=", "Groups=", "CAP_DAC"].iter().any(|setting| text.contains(setting)))
}

#[derive(Debug, PartialEq, Eq)]
struct Identity {
    user: u32,
    /// The primary group comes first.
    groups: Vec<u32>,
}

impl Identity {
    /// The static program cannot use NSS, and the package's user is local.
    fn find(users: &str, groups: &str) -> Option<Self> {
        let user = users.lines().map(fields).find(|fields| fields[0] == SERVICE_USER)?;
        let is_member = |group: &Vec<&str>| group.get(3).is_some_and(|it| it.split(',').any(|it| it == SERVICE_USER));
        let others = groups.lines().map(fields).filter(is_member).filter_map(|group| group[2].parse().ok());
        let groups = [user.get(3)?.parse().ok()?].into_iter().chain(others).collect();
        Some(Self { user: user.get(2)?.parse().ok()?, groups })
    }

    /// Opens the files in a thread with this identity, so that the kernel applies folders, links, and access control
    /// lists.
    fn denied(self, mut paths: Vec<PathBuf>) -> Vec<PathBuf> {
        let test = move || -> io::Result<Vec<PathBuf>> {
            self.assume()?;
            paths.retain(|path| File::open(path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied));
            Ok(paths)
        };
        // In a container, root may lack the right to change its identity.
        std::thread::spawn(test).join().ok().and_then(Result::ok).unwrap_or_default()
    }

    /// Changes the identity of the calling thread, and of no other.
    #[cfg(target_os = "linux")]
    fn assume(self) -> io::Result<()> {
        use rustix::process::{Gid, Uid};

        let groups: Vec<Gid> = self.groups.into_iter().map(Gid::from_raw).collect();
        rustix::thread::set_thread_groups(&groups)?;
        rustix::thread::set_thread_gid(groups[0])?;
        Ok(rustix::thread::set_thread_uid(Uid::from_raw(self.user))?)
    }

    /// Other systems have neither identities for threads nor systemd.
    #[cfg(not(target_os = "linux"))]
    fn assume(self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

fn fields(line: &str) -> Vec<&str> {
    line.split(':').collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_user_has_its_primary_group_and_the_groups_that_list_it() {
        let users = "root:x:0:0::/root:/bin/sh\n\nbindproxy:x:998:997::/:/usr/sbin/nologin\n";
        let groups = "bindproxy:x:997:\nssl-cert:x:110:postgres,bindproxy\nother:x:5:bindproxy2\nbroken\n";
        assert_eq!(Identity::find(users, groups), Some(Identity { user: 998, groups: vec![997, 110] }));
        assert_eq!(Identity::find("root:x:0:0::/root:/bin/sh\n", groups), None);
    }
}
