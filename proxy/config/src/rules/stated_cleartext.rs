//! A listener may accept cleartext passwords from other hosts only if its file says so.
//!
//! A directory may reject simple binds without TLS, but it sees only the proxy's encrypted connection.

use crate::problem::Report;
use crate::{Config, Listener, ListenerTls, UpstreamTlsMode};

/// Returns the option by which this listener accepts cleartext passwords from other hosts, if it does.
pub(crate) fn cleartext_option(listener: &Listener) -> Option<&'static str> {
    let is_reached_by_others = listener.address.is_some_and(|address| !address.ip().to_canonical().is_loopback());
    if !is_reached_by_others || listener.relay.is_some() || listener.require_tls {
        return None;
    }
    match listener.tls {
        ListenerTls::Disabled => Some("tls"),
        ListenerTls::StartTLS => Some("requireTLS"),
        ListenerTls::LDAPS | ListenerTls::TLS => None,
    }
}

/// `is_stated` returns true if the files contain a field.
pub(crate) fn check(config: &Config, is_stated: impl Fn(&str) -> bool, report: &mut Report) {
    let mut upstreams = config.upstreams.iter();
    if upstreams.len() == 0 || upstreams.any(|it| it.tls.mode == UpstreamTlsMode::Disabled && it.socket.is_none()) {
        return;
    }
    for (index, listener) in config.listeners.iter().enumerate() {
        let Some(option) = cleartext_option(listener) else { continue };
        let path = format!("listeners[{index}].{option}");
        let remedy = if listener.tls == ListenerTls::StartTLS {
            "set `requireTLS: true`, or allow cleartext with `requireTLS: false`"
        } else {
            "set `tls: LDAPS`, or `tls: StartTLS` and `requireTLS: true`, or allow cleartext with `tls: Disabled`"
        };
        if !is_stated(&path) {
            let cause = "it is not set, so the listener would accept cleartext passwords from other machines";
            report.problem(path, &["upstreams", &format!("listeners[{index}]")], cause, remedy);
        }
    }
}
