use std::time::Duration;

use bindproxy_core::store::{BindCache, Credential, EventTime, Fact, Servers, StorePolicy, Success, VerdictRules};

use super::*;

const NOW: Tick = Tick(1_000_000);
const KEY: &[u8; 32] = &[1; 32];
const NONCE: [u8; NONCE_LEN] = [9; NONCE_LEN];

/// Returns the saved state of a member whose cluster clock is a day ahead of its host's clock.
fn facts() -> Saved {
    let facts = vec![Fact::FlushedAll(EventTime::at(Tick(7))); 3];
    let old_passwords = vec![(NameKey([3; 16]), Digest([4; 16])); 2];
    Saved { facts, old_passwords, at: NOW.after(Duration::from_secs(86_400)), host_time: NOW, by: Role::Member }
}

fn sealed() -> Vec<u8> {
    seal(&facts(), KEY, NONCE).unwrap()
}

/// Returns a state file that is validly encrypted with the key, after `change` has altered its plain text.
fn resealed(change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut plain = decrypt(&sealed()[HEADER.len() + NONCE_LEN..], KEY, NONCE).unwrap();
    change(&mut plain);
    let mut sealed = plain;
    let tag = encrypt(&mut sealed, KEY, NONCE).unwrap();
    [HEADER, &NONCE, &sealed, tag.as_ref()].concat()
}

#[test]
fn only_the_same_key_opens_the_file() {
    assert_eq!(open(&sealed(), &[&[2; 32], KEY], NOW), Ok(facts()));
    for other in 2..=u8::MAX {
        assert_eq!(open(&sealed(), &[&[other; 32]], NOW), Err(Unreadable::OtherKey));
    }
}

#[test]
fn a_file_cut_at_any_length_is_reported_as_truncated() {
    let sealed = sealed();
    for length in 0..sealed.len() {
        assert_eq!(open(&sealed[..length], &[&[2; 32], KEY], NOW), Err(Unreadable::Truncated), "{length}");
    }
}

#[test]
fn a_file_with_any_changed_byte_is_refused() {
    let sealed = sealed();
    let first_time = HEADER.len() + NONCE_LEN + LENGTH_FIELD_BYTES + FACTS.len();
    for at in 0..sealed.len() {
        let mut changed = sealed.clone();
        changed[at] ^= 1;
        let error = open(&changed, &[KEY], NOW).unwrap_err();
        if (first_time..first_time + 40).contains(&at) || at >= sealed.len() - MAX_TAG_LEN {
            assert_eq!(error, Unreadable::Damaged, "{at}");
        }
    }
}

#[test]
fn an_unsupported_version_is_distinguished_from_a_file_that_is_not_a_state_file() {
    let opened = |contents: &[u8]| open(contents, &[KEY], NOW).unwrap_err();
    assert_eq!(opened(b"bindproxy state 12\nanything"), Unreadable::LaterFormat(12));
    assert_eq!(opened(b"listeners: []\n"), Unreadable::NotAStateFile);
    assert_eq!(opened(&resealed(|plain| *plain.last_mut().unwrap() ^= 1)), Unreadable::OtherHashes);
    assert_eq!(opened(&resealed(|plain| plain[LENGTH_FIELD_BYTES] = 0x7F)), DecodeError::Kind(0x7F).into());
}

#[test]
fn a_file_from_over_a_minute_in_the_future_is_refused() {
    assert_eq!(open(&sealed(), &[KEY], Tick(NOW.0 - 59_000)), Ok(facts()));
    assert_eq!(open(&sealed(), &[KEY], Tick(NOW.0 - 61_000)), Err(Unreadable::FromTheFuture));
}

/// The release a7f345f wrote this file in front of OpenLDAP, after a flush, a login by Alice, a bind with her former
/// password, and a guess for a name without an account.
#[test]
fn a_state_file_written_by_the_earlier_release_a7f345f_is_restored_completely() {
    const STOPPED: Tick = Tick(1_798_231_369_338 - 1_767_225_600_000);
    let key = crate::config::HashKey::from_file_contents(include_bytes!("../../../../tests/golden/a7f345f/hash.key"));
    let (key, contents) = (*key.unwrap().expose(), include_bytes!("../../../../tests/golden/a7f345f/state-file"));
    let facts = open(contents, &[&key], STOPPED).unwrap().facts;
    let login = |user: &str, password: &str| {
        let name = format!("uid={user},ou=people,dc=example,dc=org");
        Keys::new(&HashKey::from_bytes(key), None, true).credential(
            LdapVersion::V3,
            name.as_bytes(),
            password.as_bytes(),
        )
    };
    let lately = |at: Tick| at <= STOPPED && STOPPED.since(at).as_secs() < 5;
    let failure = |login: Credential| {
        facts.iter().find_map(|fact| match fact {
            Fact::Failure(failure) if (failure.name, failure.digest) == (login.name, login.digest) => {
                let life = failure.expires.since(failure.stamp.at()).as_secs();
                Some((
                    lately(failure.stamp.at()),
                    life,
                    failure.level,
                    failure.password_version.is_some(),
                    failure.verdict.code(),
                ))
            }
            Fact::Failure(_) | Fact::Name(_) | Fact::FlushedAll(_) | Fact::Account(_) => None,
        })
    };
    assert_eq!(failure(login("alice", "correct-horse")), Some((true, 900, 1, true, 49)));
    assert_eq!(failure(login("nobody", "guess")), Some((true, 900, 1, false, 49)));
    let right = login("alice", "battery-staple");
    let is_right = |Success { digest, at }: Success| digest == right.digest.password() && at.tick().is_some_and(lately);
    assert!(
        facts
            .iter()
            .any(|fact| matches!(fact, Fact::Name(name) if name.name == right.name && is_right(name.successes[0])))
    );
    assert!(facts.iter().any(|fact| matches!(fact, Fact::FlushedAll(at) if at.tick().is_some_and(lately))));
    assert_eq!(facts.len(), 4);
}

/// Returns a negative cache restored from a state file, and the file's records. The test `state_file` of the suite
/// `releases` has recorded the file.
fn restored(key: &[u8], contents: &[u8], now: Tick) -> (BindCache<()>, Vec<Fact>) {
    let key = *crate::config::HashKey::from_file_contents(key).unwrap().expose();
    let ttl = Duration::from_secs(900);
    let policy = StorePolicy {
        ttl,
        max_ttl: ttl,
        first_ttl: ttl,
        servers: Servers::One,
        max_clock_skew: Duration::ZERO,
        rules: VerdictRules::new(&crate::config::Verdicts::default()),
        keys: Keys::new(&HashKey::from_bytes(key), None, true),
    };
    let (cache, facts) = (BindCache::new(1_000, policy), open(contents, &[&key], now).unwrap().facts);
    assert!(facts.iter().all(|fact| cache.merge(fact, now).changed));
    (cache, facts)
}

macro_rules! of {
    ($release:literal, $written:literal) => {
        of!($release, "scripts.state", $written)
    };
    ($release:literal, $file:literal, $written:literal) => {{
        // The time just after the file was written, converted from milliseconds since 1970 to a tick.
        let now = Tick($written - 1_767_225_600_000);
        let (cache, facts) = restored(
            include_bytes!(concat!("../../../../tests/golden/", $release, "/scripts.key")),
            include_bytes!(concat!("../../../../tests/golden/", $release, "/", $file)),
            now,
        );
        (cache, facts, now)
    }};
}

#[test]
fn state_files_of_all_releases_restore_the_passwords_of_names_in_every_writing_system() {
    for (has_records, (cache, facts, now)) in [
        (false, of!("a7f345f", 1_798_319_770_200)),
        (true, of!("d4ffb41", 1_798_319_770_200)),
        (true, of!("d04a818", 1_798_545_800_161)),
        (true, of!("64a285f", 1_798_605_520_194)),
        (true, of!("66ea475", 1_798_665_830_121)),
        (true, of!("8871b47", 1_798_701_697_150)),
        (true, of!("085b858", 1_798_737_938_150)),
        (true, of!("3f1c207", 1_798_786_573_150)),
        (true, of!("a393cdd", 1_798_865_966_150)),
        (true, of!("cc9098f", 1_798_948_717_119)),
        (true, of!("7139fc5", 1_799_100_962_033)),
        (true, of!("9e9c3f5", "scripts.memory", 1_799_475_994_076)),
    ] {
        assert_eq!(cache.export(0, 1_000, now).facts.len(), facts.len());
        for user in ["Olga", "Özlem", "Иван Петров", "Ann  Lee"] {
            let login = |password: &str| {
                let name = format!("uid={user},ou=people,dc=example,dc=org");
                let login = cache.hasher().credential(LdapVersion::V3, name.as_bytes(), password.as_bytes());
                let _ = cache.sync_legacy_hashes(&login, now);
                login
            };
            assert!(cache.shards().is_last_good(&login("right")), "{user}");
            assert!(cache.shards().stored_verdict(&login("stale"), now).is_some(), "{user}");
            let record = cache.record_of(&login("right"));
            assert_eq!(record.is_some(), has_records, "{user}");
            if let Some((holder, record)) = record {
                let tags = |password: &str| cache.hasher().password_tags(holder, password.as_bytes());
                assert!(
                    record.good_password(tags("right")).is_some() && record.failure(tags("stale")).is_some(),
                    "{user}"
                );
                assert!(record.held(tags("guess")).is_some(), "{user}");
            }
        }
    }
}

#[test]
fn state_files_of_releases_that_keep_secrets_in_memory_restore_the_old_passwords() {
    let (cache, _, now) = of!("9e9c3f5", 1_799_475_994_076);
    for user in ["Olga", "Özlem", "Иван Петров", "Ann  Lee"] {
        let name = format!("uid={user},ou=people,dc=example,dc=org");
        let stale = cache.hasher().credential(LdapVersion::V3, name.as_bytes(), b"stale");
        assert!(cache.shards().stored_verdict(&stale, now).is_some(), "{user}");
        assert!(cache.record_of(&stale).is_some(), "{user}");
    }
}
