//! Tests the API's answers with many devices, and after weeks of operation.

use std::net::Ipv4Addr;

use super::*;

const TWO_OTHERS: [(&str, Manner); 2] = [("corp-1", Manner::Same), ("corp-2", Manner::Later)];

impl Member {
    /// A client at `10.0.0.0` + `host` sends an incorrect password repeatedly.
    fn gets(&self, name: &str, password: &str, host: u32, times: u32) {
        let (gate, source) = (&self.shared.gate, IpAddr::from(Ipv4Addr::from_bits(0x0A00_0000 + host)).into());
        let credential = gate.cache().hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
        let device = Device { key: credential.name, name: name.as_bytes(), source, listener: &"ldap".into() };
        let (passwords, now) = (PasswordCounter::one(&credential.digest), gate.time().now());
        self.has_account(credential.name);
        for _ in 0..times {
            let failed = match gate.cache().decide(&credential, source, now, || unreachable!("nobody else asks")) {
                Decision::Lead(lease) => {
                    let refusal = Outcome::Verdict { verdict: verdict(49), upstream: "dc1".into() };
                    let _ = gate.cache().settle(lease, refusal, now);
                    Failed::Forwarded(passwords)
                }
                _ => Failed::Here(passwords),
            };
            gate.record_failure(0, &device, failed, self.shared.clock.now());
        }
    }
}

impl Cluster {
    fn all(&self) -> Vec<&Member> {
        [&self.own].into_iter().chain(self.others.members.iter().map(|(_, _, member)| member)).collect()
    }

    fn wait(&self, seconds: u64) {
        for time in self.all().iter().map(|member| member.shared.gate.time()) {
            time.set(time.now().after(Duration::from_secs(seconds)));
        }
    }

    fn explain(&self, name: &str) -> Value {
        self.get(&format!("/api/v1/explain?name={}", name.replace('=', "%3D")))
    }
}

const DAY: u64 = 86_400;

fn user(number: u32) -> String {
    format!("uid={number:05},dc=example")
}

fn names(list: &Value) -> Vec<&str> {
    list["offenders"].as_array().expect("a list").iter().map(|row| row["name"].as_str().expect("a name")).collect()
}

#[test]
fn ten_thousand_phones_with_old_passwords_are_all_found_and_counted() {
    let cluster = Cluster::new(&TWO_OTHERS[..1]);
    let policy = LockoutPolicy { max_failures: 3, window: None, lockout: None };
    for (member, phones) in cluster.all().into_iter().zip([0..7_000, 2_000..10_000]) {
        member.shared.gate.set_lockout(Some(Lockout::After(policy)));
        phones.clone().for_each(|phone| member.logs_in(&user(phone)));
        for times in [1, 2] {
            phones.clone().for_each(|phone| member.gets(&user(phone), "old", phone, times));
        }
    }
    let report = cluster.get("/api/v1/report?days=2");
    let prevented = report["total"]["lockoutsPrevented"].as_u64().expect("a count");
    assert!(prevented == 10_000 && report["atLeast"].is_null(), "{prevented}");
    for phone in (0..10_000).step_by(2_048) {
        let explained = cluster.explain(&user(phone));
        assert_eq!(explained["nextSteps"][1], format!("Find the device. It connects from 10.0.{}.0.", phone / 256));
    }
    let listed = report["devices"]["offenders"].as_array().expect("a list");
    assert!(listed.iter().all(|row| row["overcount"] == 0), "every member has told its count of each listed device");
}

#[test]
fn phones_that_stopped_failing_weeks_ago_do_not_hide_devices_that_send_old_passwords_now() {
    let cluster = Cluster::new(&TWO_OTHERS);
    let member = cluster.member("corp-1");
    (0..1_000).for_each(|phone| member.gets(&user(phone), "old", phone, 10));
    cluster.wait(37 * DAY);
    member.gets("uid=this-week", "old", 1, 9);
    cluster.wait(3 * DAY);
    member.gets("uid=today", "old", 1, 8);
    assert_eq!(names(&cluster.get("/api/v1/offenders"))[0], "uid=today");
    let week = &cluster.get("/api/v1/report?days=7")["devices"];
    assert_eq!((names(week), &week["truncated"]), (vec!["uid=today", "uid=this-week"], &json!(false)));
}

#[test]
fn a_typo_on_a_phone_that_once_sent_an_old_password_is_not_reported_as_an_old_password() {
    let cluster = Cluster::new(&TWO_OTHERS);
    cluster.all().iter().for_each(|member| member.gets("uid=alice", "old", 1, 10));
    for (member, typed) in cluster.all().into_iter().zip(["rihgt", "rigth", "Right"]) {
        cluster.wait(3 * DAY);
        member.gets("uid=alice", typed, 1, 1);
        let explained = cluster.explain("uid=alice");
        assert!(explained["finding"] == "unknown" && explained["devices"][0]["passwords"] == 1, "{explained}");
    }
}

#[test]
fn explain_finds_an_old_password_in_the_cache_after_its_device_was_evicted_from_the_statistics() {
    let cluster = Cluster::new(&TWO_OTHERS);
    let member = cluster.member("corp-1");
    member.gets("uid=alice", "old", 1, 2);
    // The last digit of a name's short hash selects the table that holds the name.
    let table = |name: &str| member.short(name).pop();
    let other = (0..).map(user).find(|name| table(name) == table("uid=alice")).expect("a name");
    (0..2_100).for_each(|host| member.gets(&other, "old", host, 3));
    let explained = cluster.explain("uid=alice");
    assert!(explained["devices"].is_null() && explained["finding"] == "oldPassword", "{explained}");
    assert_eq!(
        explained["nextSteps"][1],
        "Find the device. bindproxy shows a device's address after its next attempt."
    );
    member.gets("uid=alice", "old", 1, 1);
    assert_eq!(cluster.explain("uid=alice")["nextSteps"][1], "Find the device. It connects from 10.0.0.1.");
}

#[test]
fn one_password_from_many_addresses_is_one_device() {
    for (pods, tries) in [(40, 1), (12, 3)] {
        let cluster = Cluster::new(&TWO_OTHERS);
        for pod in 1..=pods {
            cluster.all()[pod as usize % 3].gets("uid=alice", "old", pod, tries);
            cluster.wait(60);
        }
        let explained = cluster.explain("uid=alice");
        assert!(explained["sentence"].as_str().expect("text").contains("One device keeps"), "{explained}");
        let newest = [0, 1, 2].map(|age| format!("10.0.0.{}", pods - age)).join(", ");
        let step = format!("Find the device. It connects from {pods} addresses, most recently {newest}.");
        assert_eq!(explained["nextSteps"][1], step);
        assert_eq!(explained["nextSteps"].to_string().matches("Find").count(), 1);
    }
}
