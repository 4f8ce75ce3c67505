//! A Postfix that lets Dovecot check the passwords of SMTP logins.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{packages, ports, reaper};
use rustix::process::{Pid, Signal, kill_process_group};

pub struct Postfix {
    pub address: SocketAddr,
    _process: Process,
    /// The master process, which has a process group of its own.
    master: Pid,
    _scratch: Scratch,
}

impl Postfix {
    pub fn start(dovecot_socket: &Path) -> Self {
        packages::require(&["/usr/sbin/postfix"]);
        let scratch = Scratch::new("postfix");
        fs::set_permissions(scratch.path(), PermissionsExt::from_mode(0o755)).expect("open the directory");
        fs::create_dir(scratch.join("spool")).expect("make the queue");
        process::run(Command::new("install").args(["-d", "-o", "postfix"]).arg(scratch.join("data")));
        let home = scratch.path().display();
        let address = ports::free_address();
        scratch.write(
            "main.cf",
            format!(
                "compatibility_level = 3.6\nqueue_directory = {home}/spool\ndata_directory = {home}/data\n\
                 maillog_file = /dev/stdout\ninet_interfaces = 127.0.0.1\ninet_protocols = all\nalias_maps =\n\
                 local_recipient_maps =\nmyhostname = mail.example.test\nsmtpd_peername_lookup = no\n\
                 smtpd_authorized_xclient_hosts = 127.0.0.1\nsmtpd_client_connection_count_limit = 0\n\
                 smtpd_sasl_auth_enable = yes\nsmtpd_sasl_type = dovecot\nsmtpd_sasl_path = {}\n",
                dovecot_socket.display()
            ),
        );
        scratch.write("master.cf", format!("postlog unix-dgram n - n - 1 postlogd\n{address} inet n - n - - smtpd\n"));
        let mut command = Command::new("/usr/sbin/postfix");
        let mut process =
            Process::start("postfix", command.arg("-c").arg(scratch.path()).arg("start-fg"), &scratch.join("log"));
        process.wait_until("the SMTP port", 3 * PATIENCE, || TcpStream::connect(address).is_ok());
        let master = fs::read_to_string(scratch.join("spool/pid/master.pid")).expect("read master.pid");
        let master = master.trim().parse().ok().and_then(Pid::from_raw).expect("the process ID of the master");
        reaper::end_group(master.as_raw_pid().unsigned_abs());
        Self { address, _process: process, master, _scratch: scratch }
    }
}

impl Drop for Postfix {
    fn drop(&mut self) {
        kill_process_group(self.master, Signal::KILL).expect("end postfix");
        reaper::forget_group(self.master.as_raw_pid().unsigned_abs());
    }
}
