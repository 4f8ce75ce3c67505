//! Rules for `audit`.

use super::servers::{Kind, ServerFields};
use crate::problem::Report;
use crate::{Audit, AuditOutput, SyslogServer, SyslogTlsMode};

pub(super) fn check(audit: &Audit, report: &mut Report) {
    let Audit { format: _, output, interval_seconds: _, operations: _ } = audit;
    let AuditOutput { file, stdout, syslog } = output;
    if usize::from(file.is_some()) + usize::from(*stdout) + usize::from(syslog.is_some()) != 1 {
        let remedy = "set one of `file: /var/log/bindproxy/audit.json`, `stdout: true` and `syslog: {host: ...}`";
        report.problem("audit.output", &[], "exactly one output is needed", remedy);
    }
    if let Some(SyslogServer { host, port, tls }) = syslog {
        let server = ServerFields {
            kind: Kind::Target,
            path: "audit.output.syslog",
            host: Some(host),
            port: Some(*port),
            socket: None,
            tls,
        };
        server.check_place(report);
        match tls.mode {
            SyslogTlsMode::Disabled => {
                server.check_no_tls(report);
                let remedy = "set `tls: {mode: TLS}`";
                report.warning("audit.output.syslog.tls", &[], "user names are sent in cleartext", remedy);
            }
            SyslogTlsMode::TLS => server.check_tls(report),
        }
    }
}
