//! Fuzzes the account data that clients and directories send: login names, attributes, and times.

use bindproxy_codec::search::{Entry, Filter};
use bindproxy_codec::{build, frame, well_formed};
use bindproxy_core::account::directory::Domain;
use bindproxy_core::account::lookup::Lookup;
use bindproxy_core::account::people::{People, bind_names, login_of};
use bindproxy_core::account::policy_discovery::{self, Configured};
use bindproxy_core::account::{Directory, DirectoryTime, Kind, Lock, read};

const NOW: DirectoryTime = DirectoryTime(1_800_000_000_000_000);

/// The first line is a bind name, and each further one is `attribute: value`. The entry is read as an account, as its
/// policy and as a rootDSE. A directory must be able to decode every search that is built from this input.
pub fn account(data: &[u8]) {
    let mut lines = data.split(|byte| *byte == b'\n');
    let name = lines.next().unwrap_or_default();
    let entry = entry(&String::from_utf8_lossy(name), lines);
    let people = People::from(&bindproxy::config::People::default());
    assert!(login_of(&entry.dn).chars().count() <= entry.dn.chars().count());
    drop(policy_discovery::begin(&entry, &Configured::default(), NOW));
    for (kind, is_samba) in Kind::ALL.iter().map(|&kind| (kind, false)).chain([(Kind::ActiveDirectory, true)]) {
        let domain = Domain { dns: "corp.example".into(), netbios: "CORP".into(), is_samba, ..Domain::default() };
        let mut directory = Directory { base_dns: vec!["dc=corp".into()], domain, ..Directory::new(kind, None) };
        for (question, _) in policy_discovery::questions(&directory, &entry) {
            policy_discovery::learn(&mut directory, question, std::slice::from_ref(&entry), NOW);
        }
        directory.policies.add(&entry.dn, read::policy(&entry, &directory));
        bindproxy_core::account::default_policy::resolve(&mut directory, &[]);
        let mut searches = people.locked(&directory, NOW);
        match Lookup::of(name, &directory) {
            Some(Lookup::Entry(search)) => searches.push(search),
            Some(Lookup::Name { searches: more, name }) => {
                let _ = name.user_among_matches(std::slice::from_ref(&entry));
                searches.extend(more);
            }
            None => {}
        }
        for search in searches {
            let message = build::search(1, search, 0);
            let peek = frame::peek(&message, usize::MAX).unwrap().unwrap();
            assert!(well_formed::is_search(&message[peek.op_offset..]));
        }
        assert_eq!(bind_names(&entry, &directory)[0], people.person(&entry).dn);
        if let Ok(state) = read::state(&entry, &directory, NOW) {
            assert_eq!(Ok(&state), read::state(&entry, &directory, NOW).as_ref());
            assert!(state.lock != Lock::Permanent || state.lock.is_in_force());
        }
    }
    drop(Filter::parse(&entry.dn));
}

fn entry<'a>(dn: &str, lines: impl Iterator<Item = &'a [u8]>) -> Entry {
    let mut entry = Entry { dn: dn.to_owned(), attributes: Vec::new() };
    for line in lines {
        let Some(colon) = line.iter().position(|byte| *byte == b':') else { continue };
        let (name, value) = (String::from_utf8_lossy(&line[..colon]), line[colon + 1..].trim_ascii_start().to_vec());
        match entry.attributes.iter_mut().find(|(known, _)| *known == name) {
            Some((_, values)) => values.push(value),
            None => entry.attributes.push((name.into_owned(), vec![value])),
        }
    }
    entry
}
