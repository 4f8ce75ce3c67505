//! Writers that have landed at a read-only standby come back to the primary.

use bindproxy_tests::crowd;
use bindproxy_tests::request::{self, Change};
use bindproxy_tests::slapd::{ADMIN, ADMIN_PASSWORD, Settings, Slapd};

use crate::line::State;
use crate::server::{Server, slapd};
use crate::site::{BRISK, Site};

#[test]
fn a_writer_at_the_standby_is_disconnected_after_its_refusal_and_a_reader_stays() {
    for (refusal, sharing) in [(10, "mode: Off"), (53, "mode: SameCredentials, connections: 1, afterMilliseconds: 0")] {
        let Some(primary) = slapd(Settings::default()) else { return };
        let read_only = match refusal {
            10 => Settings { follows: Some(primary.endpoint()), refers_writes: true, ..Settings::default() },
            _ => Settings { global: "restrict write", ..Settings::default() },
        };
        let mut servers = [primary, slapd(read_only).unwrap()].map(Server::Slapd);
        let Some(site) = Site::new(&mut servers, false) else { return };
        let policy = format!("{BRISK}, connectTimeoutSeconds: 60, sharing: {{{sharing}}}");
        site.lines[0].set(State::Refused);
        let proxy = site.by_upstreams().section("upstreamPolicy", &policy).start();
        let log_in = || crowd::log_in(&proxy.endpoint(), ADMIN, ADMIN_PASSWORD);
        let [mut writer, mut reader] = [(); 2].map(|()| log_in());
        let write = request::modify(&Slapd::dn("service"), &[(Change::Replace, "sn", &[b"written"])]);
        proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 0.0);
        assert_eq!(reader.ask(&write).code(), refusal, "no better server is there yet");

        site.lines[0].set(State::Open);
        proxy.wait_for_gauge("bindproxy_upstream_up", &[("upstream", "ldap0")], 1.0);
        assert_eq!(writer.ask(&write).code(), refusal);
        let rest: Vec<_> = writer.frames_to_end().iter().map(|frame| (frame.message_id(), frame.code())).collect();
        assert_eq!(rest, [(0, 52)], "{sharing}");
        assert_eq!(log_in().ask(&write).code(), 0, "{sharing}");
        assert_eq!(reader.who_am_i(), format!("dn:{ADMIN}"), "{sharing}");
    }
}
