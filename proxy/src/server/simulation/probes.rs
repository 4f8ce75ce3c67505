//! Tests the health checks during an outage.

use std::time::Duration;

use tokio::time::sleep;

use super::client::Response::Disconnected;
use super::run::{pass, simulate};
use super::site::Condition::{Refusing, Silent, Up};
use super::site::Event::Becomes;
use super::site::Naming::{Own, SharedName};
use super::site::Site;

#[test]
fn a_silent_address_has_only_one_check_in_flight() {
    for site in [Site::of(&[Own]), Site::of(&[SharedName; 2])] {
        let addresses = site.servers.len();
        simulate(site, async |run| {
            pass(20).await;
            (0..addresses).for_each(|server| run.apply(Becomes(server, Silent)));
            pass(10).await;
            let before = run.directory.connections.borrow().len();
            pass(30).await;
            assert!(!run.members[0].is_port_open());
            for server in 0..addresses {
                let connections = run.directory.connections.borrow();
                let times: Vec<_> = connections[before..].iter().filter(|(_, at)| *at == server).collect();
                assert!(times.len() >= 3, "{times:?}");
                // No check gives up sooner than the connect timeout.
                assert!(times.windows(2).all(|it| it[1].0 - it[0].0 >= Duration::from_secs(3)), "{times:?}");
            }
        });
    }
}

#[test]
fn a_silent_address_does_not_delay_the_checks_of_another() {
    let site = Site::of(&[SharedName; 2]).after(Becomes(0, Silent)).after(Becomes(1, Refusing));
    simulate(site, async |run| {
        pass(60).await;
        assert!(!run.members[0].is_port_open());
        run.apply(Becomes(1, Up));
        sleep(Duration::from_millis(60)).await;
        assert!(run.members[0].is_port_open());
    });
}

#[test]
fn the_port_reopens_50_ms_after_a_restart_that_marks_no_server_down() {
    for milliseconds in (100..900).step_by(70) {
        simulate(Site { has_health_checks: false, ..Site::of(&[Own]) }, async |run| {
            pass(20).await;
            run.apply(Becomes(0, Refusing));
            assert_eq!(run.members[0].connect().find_user().await, Disconnected);
            assert!(!run.members[0].is_port_open());
            sleep(Duration::from_millis(milliseconds)).await;
            let is_up = run.members[0].settings.load().targets.iter().all(|target| target.plan().is_up);
            assert!(is_up || milliseconds >= 450, "down after {milliseconds} ms");
            run.apply(Becomes(0, Up));
            sleep(Duration::from_millis(55)).await;
            assert!(run.members[0].is_port_open(), "{milliseconds} ms");
        });
    }
}
