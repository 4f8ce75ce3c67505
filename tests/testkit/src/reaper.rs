//! Cleans up after a test binary, however it ends.
//!
//! Destructors are not enough. Servers that the tests of one binary share live in statics, which are never dropped, and
//! Ctrl-C or a crash runs no destructor at all. So each test binary starts a shell in a session of its own, and tells
//! it through a pipe what it creates. The kernel closes the pipe when the binary is gone. The shell then kills the
//! registered process groups, and removes the network namespaces and directories. Daemons leave their process group, so
//! it also kills every process whose command line names one of the directories.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::OnceLock;

use parking_lot::Mutex;

/// The cleanup shell's script. It reads the lines `group N`, `forget N`, `directory PATH`, `removed PATH`, and
/// `namespace NAME`.
const SCRIPT: &str = r#"
groups=' '; directories=; namespaces=
while read -r verb argument; do
    case $verb in
        group) groups="$groups$argument " ;;
        forget) groups=$(printf %s "$groups" | sed "s/ $argument / /") ;;
        directory) directories="$directories
$argument" ;;
        namespace) namespaces="$namespaces $argument" ;;
        removed) directories=$(printf '%s\n' "$directories" | grep -Fxv "$argument") ;;
    esac
done
for group in $groups; do kill -s KILL -- "-$group" 2>/dev/null; done
for namespace in $namespaces; do
    for process in $(ip netns pids "$namespace" 2>/dev/null); do kill -s KILL "$process" 2>/dev/null; done
    ip netns delete "$namespace" 2>/dev/null
    rm -rf -- "/etc/netns/$namespace"
done
printf '%s\n' "$directories" | while IFS= read -r directory; do
    case $directory in */bindproxy-*) ;; *) continue ;; esac
    for process in $(grep -lF -- "$directory" /proc/[0-9]*/cmdline 2>/dev/null | cut -d/ -f3); do
        kill -s KILL "$process" 2>/dev/null
    done
    rm -rf -- "$directory"
done
"#;

struct Reaper {
    input: ChildStdin,
    /// Never waited for, because the shell must outlive this process.
    _shell: Child,
}

fn send(line: &str) {
    static REAPER: OnceLock<Mutex<Reaper>> = OnceLock::new();
    let mut reaper = REAPER
        .get_or_init(|| {
            let mut shell = Command::new("setsid")
                .args(["sh", "-c", SCRIPT])
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .process_group(0)
                .spawn()
                .expect("start the reaper's shell with setsid");
            let input = shell.stdin.take().expect("its standard input is a pipe");
            Mutex::new(Reaper { input, _shell: shell })
        })
        .lock();
    writeln!(reaper.input, "{line}").expect("the reaper's shell is alive");
}

/// Kills the process group `id` when this binary ends.
pub fn end_group(id: u32) {
    send(&format!("group {id}"));
}

/// Unregisters a process group that has ended. The kernel may give its ID to an unrelated process, which must not be
/// killed.
pub fn forget_group(id: u32) {
    send(&format!("forget {id}"));
}

/// Removes the network namespace `name`, with whatever still runs in it, when this binary ends.
pub fn remove_namespace(name: &str) {
    send(&format!("namespace {name}"));
}

/// Removes `directory` when this binary ends.
pub fn remove_directory(directory: &Path) {
    send(&format!("directory {}", directory.display()));
}

/// Unregisters a directory that has been removed.
pub fn forget_directory(directory: &Path) {
    send(&format!("removed {}", directory.display()));
}
