//! Everything that members of different releases must compute alike, for fixed inputs.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Duration;

use bindproxy::codec::search::Entry;
use bindproxy::codec::{build, frame};
use bindproxy::config;
use bindproxy::directory_server::affinity::{NameHash, UpstreamHash};
use bindproxy::directory_server::endpoint::mark::CheckMark;
use bindproxy_core::account::{AccountId, Directory, DirectoryTime, Kind, PasswordVersion, read};
use bindproxy_core::cluster::coordinators::Coordinators;
use bindproxy_core::cluster::message::{KeyId, KeyIds, NodeId};
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::store::record::{
    EventKind, FailedAttempt, PresentedPassword, RecordKey, ServerTag, SourceTag, Validity,
};
use bindproxy_core::store::{
    BindCache, Credential, EventTime, Fact, FailureFact, HashKey, Keys, LdapVersion, NameFacts, Origin, PasswordDigest,
    PasswordTag, Servers, Source, Stamp, StorePolicy, Success, Verdict, VerdictRules,
};
use bindproxy_core::time::Tick;

const KEY: [u8; 32] = *b"0123456789abcdefghijklmnopqrstuv";
const TTL: Duration = Duration::from_secs(900);
const NOW: Tick = Tick(100_000);
const HOLDER: RecordKey = RecordKey::Account(AccountId(*b"0123456789abcdef"));

fn hex(octets: &[u8]) -> String {
    octets.iter().map(|octet| format!("{octet:02x}")).collect()
}

fn keys(fold_names: bool) -> Keys {
    Keys::new(&HashKey::from_bytes(KEY), None, fold_names)
}

fn names() -> Vec<String> {
    let written = [
        "uid=alice,ou=people,dc=example,dc=org",
        "UID=Alice, OU=People, DC=Example, DC=org",
        "cn=Smith\\, Bob+uid=bob,dc=example",
        "uid=jürgen,dc=example",
        "Alice@Corp.Example",
        "CORP\\alice",
        "CN=Özlem Kaya,OU=Éducation,DC=example",
        "CN=Иван Петров,DC=example",
        "cn=ΣΟΦΙΑ,dc=example",
        "cn=Ann  Lee,dc=example",
        " ann@corp.example ",
    ];
    written.map(str::to_owned).into_iter().chain([format!("uid={},dc=example", "long".repeat(80))]).collect()
}

fn login(name: &str) -> Credential {
    keys(true).credential(LdapVersion::V3, name.as_bytes(), b"secret")
}

/// Returns one line for each fixed input, with the value that this build computes for it.
pub(crate) fn answers() -> String {
    let mut lines = String::new();
    let mut say = |question: String, answer: String| writeln!(lines, "{question}: {answer}").unwrap();
    for contents in [&KEY[..], b"MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY=\n"] {
        let key = config::HashKey::from_file_contents(contents).unwrap();
        say(format!("key file of {} bytes", contents.len()), hex(key.expose()));
    }
    for fold_names in [true, false] {
        let keys = keys(fold_names);
        say(format!("key ID, folding {fold_names}"), keys.ids().0.to_string());
        for name in names() {
            let key = keys.name_keys(name.as_bytes()).current;
            say(format!("name {name:.50}, folding {fold_names}"), format!("{} {key:?}", hex(&key.0)));
            let digest = keys.credential(LdapVersion::V3, name.as_bytes(), b"secret").digest;
            let lot = NameHash::of(name.as_bytes()).number_for(UpstreamHash::of("dc1"));
            say(format!("login and affinity of {name:.50}, folding {fold_names}"), format!("{} {lot}", hex(&digest.0)));
        }
    }
    for password in (0..8).map(|number| "pässword".repeat(1 + number * number)) {
        for version in [LdapVersion::V2, LdapVersion::V3] {
            let digest = keys(true).credential(version, names()[0].as_bytes(), password.as_bytes()).digest;
            // The values that were recorded for earlier releases contain this type's former name.
            let counter = format!("{:?}", PasswordCounter::one(&digest)).replace("PasswordCounter", "Passwords");
            let all = format!("{} {} {counter}", hex(&digest.0), hex(digest.password().octets()));
            say(format!("password of {} bytes, {version:?}", password.len()), all);
        }
    }
    say("derived key".to_owned(), hex(&*keys(true).derived("a purpose")[0]));
    say("mark of checks".to_owned(), hex(&CheckMark::of_cluster("mail/corp", &KEY, None).root_search(1, &[""])));
    let ids = KeyIds { current: KeyId(1), previous: None };
    let coordinators = Coordinators::new(NodeId(1), [2, 3, 1 << 40, u64::MAX].map(NodeId), ids, false);
    for name in (0..24).map(|number| format!("uid=user{number},dc=example")) {
        let lot = NameHash::of(name.as_bytes()).number_for(UpstreamHash::of("dc1"));
        say(format!("owner and affinity of {name}"), format!("{:?} {lot}", coordinators.coordinator_of(&login(&name))));
    }
    for (kind, attributes) in [
        (Kind::OpenLdap, &[("entryUUID", "a")][..]),
        (Kind::OpenLdap, &[("entryUUID", "a"), ("pwdChangedTime", "20261217180000Z")]),
        (Kind::DirectoryServer389, &[("nsUniqueId", "a"), ("modifyTimestamp", "20261217180000Z")]),
        (
            Kind::ActiveDirectory,
            &[
                ("objectGUID", "0123456789abcdef"),
                ("pwdLastSet", "134420040000000000"),
                ("msDS-User-Account-Control-Computed", "0"),
            ],
        ),
    ] {
        say(format!("account of {kind:?} with {attributes:?}"), account(kind, attributes));
    }
    say("tree".to_owned(), tree());
    say("password of an account".to_owned(), cache().hasher().password_tags(HOLDER, b"secret").current.0.to_string());
    say("server".to_owned(), ServerTag::of("dc1").0.to_string());
    say("source".to_owned(), Source::from(IpAddr::from([192, 0, 2, 7])).tag().0.to_string());
    say("tree of a record".to_owned(), tree_of_record());
    lines
}

fn account(kind: Kind, attributes: &[(&str, &str)]) -> String {
    let attributes = attributes.iter().map(|(name, value)| ((*name).to_owned(), vec![value.as_bytes().to_vec()]));
    let entry = Entry { dn: "cn=alice".to_owned(), attributes: attributes.collect() };
    let directory = Directory { tracks_passwords: kind != Kind::DirectoryServer389, ..Directory::new(kind, None) };
    let state = read::state(&entry, &directory, DirectoryTime::from_unix_seconds(1_797_534_000)).unwrap();
    format!("{} {}", hex(&state.account.0), state.password_version.bits())
}

fn cache() -> BindCache<u64> {
    let policy = StorePolicy {
        ttl: TTL,
        max_ttl: TTL,
        first_ttl: TTL,
        servers: Servers::One,
        max_clock_skew: Duration::ZERO,
        rules: VerdictRules::new(&config::Verdicts::default()),
        keys: keys(true),
    };
    BindCache::new(1_000, policy)
}

/// Members compare their caches by hash trees. If two releases computed different trees for the same cache entries,
/// their members would never stop comparing.
fn tree() -> String {
    let (cache, now) = (cache(), NOW);
    let answer = build::bind_response(1, 49, "");
    let verdict = Verdict::from_response(&answer, &frame::peek(&answer, 100).unwrap().unwrap()).unwrap();
    let ([failed, good], stamp) = (["failed", "good"].map(login), Stamp::new(Tick(50_000), Origin::new(7)));
    let (name, digest, expires, verdict) = (failed.name, failed.digest, now.after(TTL), verdict.into());
    let _ = cache.merge(
        &Fact::Failure(FailureFact { name, digest, stamp, expires, level: 1, password_version: None, verdict }),
        now,
    );
    let success = |digest: Credential, at| Success { digest: digest.digest.password(), at: EventTime::at(Tick(at)) };
    let facts = NameFacts {
        name: good.name,
        successes: [success(good, 40_000), success(failed, 30_000)],
        purged: EventTime::at(Tick(20_000)),
        last_good_ended: EventTime::NEVER,
        others_purged: EventTime::NEVER,
        others_except: PasswordDigest::NONE,
    };
    let _ = cache.merge(&Fact::Name(facts), now);
    sums(&cache)
}

fn tree_of_record() -> String {
    let (cache, name, version) = (cache(), login("alice").name, PasswordVersion::NO_ACCOUNT);
    let presented =
        PresentedPassword { password: PasswordTag(2), source: SourceTag(3), version: Some(version), is_stale: true };
    let (validity, shown_by) = (Validity::UntilChange, Some(ServerTag(4)));
    for kind in [
        EventKind::LoggedInAs(name),
        EventKind::Named(name),
        EventKind::Succeeded { password: PasswordTag(1), version: Some(version) },
        EventKind::Failed(FailedAttempt { presented, validity, until: NOW, level: 1, spent: 2, shown_by }),
        EventKind::Throttled { presented, tries: 0 },
        EventKind::HoldBegan { spent: 2 },
        EventKind::ChangedUnseen(version),
        EventKind::FailuresForgotten,
        EventKind::Changed(version),
    ] {
        let _ = cache.add_event(HOLDER, kind, Tick(50_000));
    }
    sums(&cache)
}

fn sums(cache: &BindCache<u64>) -> String {
    let tree = cache.tree(NOW, NOW);
    let leaves: Vec<_> = (0..=u16::MAX).filter(|leaf| tree.leaf(*leaf) != 0).collect();
    format!("{} on the leaves {leaves:?}", tree.root())
}
