//! Finds out whether this user can write the file of the audit events and the state file, without creating or opening them.

use std::io;
use std::path::Path;

use bindproxy_config::{Config, Problem};
use rustix::fs::{Access, AtFlags, CWD, accessat};

/// Returns the problem if the audit file is not writable, so that every audit event would be lost. This is not a reason
/// to reject the configuration: logins still work, and the service may create the folder when it starts, or run as
/// another user.
pub fn unwritable_audit_file(config: &Config) -> Option<Problem> {
    let file = config.audit.as_ref()?.output.file.as_deref()?;
    let folder = file.parent().unwrap_or(file);
    let error = match file.metadata() {
        Ok(found) if found.is_dir() => io::ErrorKind::IsADirectory.into(),
        Ok(_) => may(Access::WRITE_OK, file).err()?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            may(Access::WRITE_OK | Access::EXEC_OK, folder).err()?
        }
        Err(error) => error,
    };
    let (cause, remedy) = if error.kind() == io::ErrorKind::NotFound {
        let remedy = "create it for the proxy's user, unless the service does so when it starts, as the systemd unit \
            does for /var/log/bindproxy";
        (format!("the folder {} does not exist", folder.display()), remedy)
    } else {
        let remedy =
            "specify a file that the proxy's user can write to; the systemd unit allows /var/log/bindproxy/audit.json";
        (format!("{} cannot be written, so audit events are lost: {error}", file.display()), remedy)
    };
    Some(Problem::new("audit.output.file", cause, remedy))
}

/// Returns the problem if the state file's folder is not writable, so that the proxy would lose its cache in a restart.
/// On a new host the folder is missing until systemd has started the service once.
pub fn unwritable_state_folder(config: &Config) -> Option<Problem> {
    let folder = config.cache.state_file.as_deref()?.parent()?;
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let error = may(Access::WRITE_OK | Access::EXEC_OK, folder).err()?;
    let (cause, remedy) = if error.kind() == io::ErrorKind::NotFound {
        let remedy = "create it for the proxy's user, unless the service does so when it starts, as the systemd unit \
            does for /var/lib/bindproxy";
        (format!("the folder {} does not exist", folder.display()), remedy)
    } else {
        let remedy = "specify a folder that the proxy's user can write to; the systemd unit allows /var/lib/bindproxy";
        (
            format!(
                "the folder {} cannot be written, so a restart clears all cached failures: {error}",
                folder.display()
            ),
            remedy,
        )
    };
    Some(Problem::new("cache.stateFile", cause, remedy))
}

fn may(access: Access, path: &Path) -> io::Result<()> {
    Ok(accessat(CWD, path, access, AtFlags::EACCESS)?)
}
