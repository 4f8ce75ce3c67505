//! Compares the settings and secrets of two members without revealing them. Does no I/O.

use std::collections::BTreeMap;

use bindproxy_help_desk::api::{Comparison, ModeReport};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::config::{CONFIG_SCHEMA, Cache, Directory, HashKey, Loaded};

pub const HASH_KEY: &str = "cache.keyFile";
pub const AUTHORITIES: &str = "cluster.caFile";
pub const CERTIFICATE: &str = "cluster.certificateFile";
pub(super) const SOFT_LOCKOUT: &str = "softLockout";
const ACCOUNT: &str = "directory.bindDN";
const PASSWORD: &str = "directory.passwordFile";
const CONTEXT: &str = "bindproxy 2027 cluster: fingerprints of settings";

/// The contents of `cluster.caFile` and `cluster.certificateFile`.
pub struct ClusterFiles {
    pub authorities: Vec<u8>,
    pub certificate: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fingerprints {
    /// The version of the format of the settings' fingerprints. Another release may serialize the same settings
    /// differently.
    schema: u32,
    /// The fingerprints of the settings under each hashing key, the current key first.
    keyed: Vec<Keyed>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Keyed {
    key: String,
    sections: BTreeMap<String, String>,
}

impl Fingerprints {
    pub fn of(loaded: &Loaded, files: &ClusterFiles) -> Self {
        let (config, material) = (&loaded.config, &loaded.material);
        let cache = Cache {
            mode: Cache::default().mode,
            max_entries: 0,
            key_file: None,
            previous_key_file: None,
            state_file: None,
            ..config.cache.clone()
        };
        let directory = config.directory.clone();
        let directory = directory.map(|it| Directory { bind_dn: None, bind_dn_file: None, password_file: None, ..it });
        let settings = [
            ("cache.mode", json!(ModeReport::of(config).mode)),
            ("cache", json!(cache)),
            ("directory", json!(directory)),
            ("lockoutPolicy", json!(config.lockout_policy)),
            (SOFT_LOCKOUT, json!(config.soft_lockout.is_some())),
            ("spraying", json!(config.spraying)),
            ("cluster.coordination", json!(config.cluster.as_ref().map(|cluster| cluster.coordination))),
        ]
        .map(|(section, value)| (section, value.to_string()));
        let mut sections: Vec<(&str, &[u8])> = settings.iter().map(|(name, text)| (*name, text.as_bytes())).collect();
        sections.extend([(AUTHORITIES, &*files.authorities), (CERTIFICATE, &*files.certificate)]);
        let soft_lockout = config.soft_lockout.as_ref().map(|options| json!(options).to_string());
        sections.extend(soft_lockout.iter().map(|options| ("the options of softLockout", options.as_bytes())));
        if let Some(login) = &material.directory_login {
            sections.extend([(ACCOUNT, login.name.as_bytes()), (PASSWORD, login.password.expose())]);
        }
        let keys = material.hash_key.iter().chain(&material.previous_hash_key);
        let mut keyed: Vec<Keyed> = keys.map(|key| Keyed::of(key, &sections)).collect();
        keyed.dedup();
        Self { schema: CONFIG_SCHEMA, keyed }
    }

    /// Returns `None` if the members run different releases.
    pub(super) fn compare(&self, other: &Self) -> Option<Comparison> {
        if self.schema != other.schema {
            return None;
        }
        let mut comparison = Comparison::default();
        // Members that each have their own new key still share the previous one, but cannot use each other's failures.
        if !self.accepts_current_key_of(other) && !other.accepts_current_key_of(self) {
            comparison.settings.push(HASH_KEY.to_owned());
        }
        if !self.keyed.iter().map(|it| &it.key).eq(other.keyed.iter().map(|it| &it.key)) {
            comparison.rotation.push(HASH_KEY.to_owned());
        }
        let common = self.keyed.iter().find_map(|own| Some((own, other.keyed.iter().find(|it| it.key == own.key)?)));
        let Some((own, theirs)) = common else { return Some(comparison) };
        let differs =
            |section: &str| theirs.sections.get(section).is_some_and(|it| own.sections.get(section) != Some(it));
        for section in own.sections.keys().filter(|section| differs(section)) {
            match section.as_str() {
                // Each member may have a service account of its own.
                ACCOUNT => {}
                PASSWORD if differs(ACCOUNT) => {}
                AUTHORITIES | CERTIFICATE => comparison.rotation.push(section.clone()),
                _ => comparison.settings.push(section.clone()),
            }
        }
        Some(comparison)
    }

    fn accepts_current_key_of(&self, other: &Self) -> bool {
        other.keyed.first().is_some_and(|current| self.keyed.iter().any(|own| own.key == current.key))
    }
}

impl Keyed {
    fn of(key: &HashKey, sections: &[(&str, &[u8])]) -> Self {
        let key = zeroize::Zeroizing::new(blake3::derive_key(CONTEXT, key.expose()));
        let hash = |section: &str, value: &[u8]| {
            let hash = blake3::Hasher::new_keyed(&key).update(section.as_bytes()).update(&[0]).update(value).finalize();
            hash.to_hex()[..16].to_owned()
        };
        let sections = sections.iter().map(|(section, value)| ((*section).to_owned(), hash(section, value)));
        Self { key: hash(HASH_KEY, &[]), sections: sections.collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(keys: &[u8], sections: &[(&str, &[u8])]) -> Fingerprints {
        let key = |byte: &u8| HashKey::from_file_contents(&[*byte, b'k'].repeat(16)).unwrap();
        Fingerprints { schema: 1, keyed: keys.iter().map(|byte| Keyed::of(&key(byte), sections)).collect() }
    }

    #[test]
    fn key_rotation_is_not_reported_as_a_settings_mismatch_unless_members_rotate_to_different_keys() {
        let of = |own: &[u8], theirs: &[u8]| member(own, &[]).compare(&member(theirs, &[])).unwrap();
        for (own, theirs) in [(&[1, 2][..], &[1][..]), (&[2, 1], &[1, 2]), (&[2], &[2, 1]), (&[2, 1], &[1])] {
            assert_eq!(of(own, theirs), Comparison { settings: vec![], rotation: vec![HASH_KEY.to_owned()] });
        }
        assert_eq!(of(&[2, 1], &[3, 1]).settings, [HASH_KEY]);
        assert_eq!(of(&[1], &[2]).settings, [HASH_KEY]);
        assert_eq!(of(&[2, 1], &[2, 1]), Comparison::default());
    }

    #[test]
    fn members_compare_settings_during_key_rotation_and_compare_passwords_only_of_the_same_service_account() {
        let own = member(&[2, 1], &[(SOFT_LOCKOUT, b"on"), (ACCOUNT, b"a"), (PASSWORD, b"x")]);
        let theirs = |account| member(&[1], &[(SOFT_LOCKOUT, b"off"), (ACCOUNT, account), (PASSWORD, b"y")]);
        assert_eq!(own.compare(&theirs(b"a")).unwrap().settings, [PASSWORD, SOFT_LOCKOUT]);
        assert_eq!(own.compare(&theirs(b"b")).unwrap().settings, [SOFT_LOCKOUT]);
        assert_eq!(own.compare(&Fingerprints { schema: 2, ..theirs(b"a") }), None);
    }
}
