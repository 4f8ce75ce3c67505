//! The messages about statistics. They are sent as cluster queries, encoded with postcard.
//!
//! The postcard format has no field names. So variants may be added at the end, but a change to any type within them
//! needs a new bit in [`Hello::features`](bindproxy_core::cluster::message::Hello::features).

use bindproxy_core::cluster::message::NodeId;
use bindproxy_core::stats::joint::{Notice, Order, Snapshot};
use bindproxy_core::stats::preview::PreviewPart;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::gate::{Age, CountsId, HandedOverCounts, Parcel};

/// The first byte of every statistics message. The queries of the admin API are JSON, and never begin with it.
const MARK: u8 = 0;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Request {
    Binds(Vec<Notice>),
    Unsettled {
        after: Option<Order>,
    },
    Snapshot {
        first: usize,
    },
    /// Asks whether the member is staying, and so would accept handed-over statistics.
    Stays,
    Parcel(Parcel),
    /// Hands over the search for locked accounts, with the accounts that were already reported.
    Locks(Vec<LockedPerson>),
    /// The member process with this ID has handed over all of its statistics.
    HandedOver(NodeId),
    /// Asks whether the member searches for locked accounts.
    WatchesLocks,
    /// Asks for how long the member has been in shadow mode.
    ShadowAge,
    /// Passes on the IDs of the member processes that are known to have handed over their statistics.
    HandedOverRuns(Vec<NodeId>),
    /// Asks which of these member processes have handed over their statistics.
    WhichHandedOver(Vec<NodeId>),
    HandedOverCounts(HandedOverCounts),
    /// Asks whether the counts in a state file were already handed over to some member.
    WereCountsHandedOver(CountsId),
    /// The part of a statistics handover that holds the counts, with their ID. The receiving member records the ID in
    /// the same step in which it accepts the counts.
    Counts(Parcel, CountsId),
    /// Hands over a part of the soft lockout preview.
    Preview(PreviewPart),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Reply {
    Yes,
    No,
    Unsettled(Vec<Notice>),
    Snapshot(Snapshot),
    ShadowAge(Age),
    HandedOverRuns(Vec<NodeId>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LockedPerson {
    pub(super) dn: String,
    pub(super) login: String,
    pub(super) display_name: Option<String>,
    pub(super) mail: Option<String>,
}

pub(super) fn encoded(message: &impl Serialize) -> Vec<u8> {
    // Cannot fail: the length of every list in these types is known.
    let mut bytes = vec![MARK];
    postcard::to_extend(message, &mut bytes).map(|()| bytes).unwrap_or_default()
}

pub(super) fn decoded<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes(bytes.strip_prefix(&[MARK])?).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    fn requests() -> Value {
        let name = [1_u8; 16];
        let bits = [2, 4, 8];
        let order = json!({"at": 300, "is_login": false, "member": 7, "number": 9});
        let failed = [
            json!({"Forwarded": bits}),
            json!({"Here": bits}),
            json!({"HeldBack": bits}),
            json!({"Barred": {"passwords": bits, "is_in_shadow": true}}),
            json!({"InShadow": {"passwords": bits, "avoidable": true}}),
        ];
        let account = json!({"id": name, "max_failures": 5, "is_known": true});
        let binds =
            failed.map(|it| json!({"order": order, "name": name, "failure": {"failed": it, "account": account}}));
        let events = ["lockoutPrevented", "lockoutPreventable", "lockoutInevitable", "rightPassword"];
        let counts = json!({"refused": 1, "heldBack": 2, "forwarded": 3, "inShadow": 4, "avoidable": 5});
        let counts = json!({"days": [[20_818, counts]], "events": [[20_818, events[0], 6]], "missedLockoutsUntil": 7});
        let tally =
            json!({"forwarded": 3, "barred": 4, "held_back": 5, "passwords": bits, "wrong_passwords": [1, 2, 4]});
        let device = json!({
            "key": name, "name": b"alice", "source": {"address": "10.0.0.1", "application": 9}, "listener": "ldap",
            "failures": 2, "overcount": 1, "tally": tally, "first_seen": 7, "last_seen": 8, "forgotten_until": 6,
        });
        json!([
            {"Binds": binds},
            {"Unsettled": {"after": order}},
            {"Snapshot": {"first": 3}},
            "Stays",
            {"Parcel": {"Counts": [counts, {"began": 3, "lost": 2, "absent": [[7, 1]]}]}},
            {"Parcel": {"Events": events.map(|event| json!({"event": event, "name": name, "at": 5}))}},
            {"Parcel": {"Devices": [device]}},
            {"Parcel": {"Losses": [{"until": 1, "most_failures": 2}]}},
            {"Locks": [{"dn": "a", "login": "b", "display_name": "c", "mail": "d"}]},
            {"HandedOver": 7},
            "WatchesLocks",
        ])
    }

    fn replies() -> Value {
        let name = [1_u8; 16];
        let streak = json!({
            "name": name, "sent": [1, 2], "held_back": [2, 4, 8], "reached": 3, "unavoidable": 4, "last": 5, "locked_until": 6,
        });
        json!(["Yes", "No", {"Unsettled": []}, {"Snapshot": {"page": {"first": 1, "sets": [[streak]]}, "settled_until": 2}}])
    }

    #[test]
    fn the_encoding_of_every_message_is_stable() {
        let messages: (Vec<Request>, Vec<Reply>) = serde_json::from_value(json!([requests(), replies()])).unwrap();
        let bytes = encoded(&messages);
        assert_eq!(decoded(&bytes), Some(messages));
        assert_eq!(&blake3::hash(&bytes).to_hex()[..16], "586dc50517e61ae0");
    }

    #[test]
    fn the_encoding_of_the_request_for_a_members_time_in_shadow_mode_is_stable() {
        assert_eq!(encoded(&(Request::ShadowAge, Reply::ShadowAge(Age(5)))), [MARK, 8, 4, 5]);
    }

    #[test]
    fn the_encoding_of_the_messages_about_which_members_handed_over_their_statistics_is_stable() {
        let runs = || vec![NodeId(7)];
        let messages =
            (Request::HandedOverRuns(runs()), Request::WhichHandedOver(runs()), Reply::HandedOverRuns(runs()));
        assert_eq!(encoded(&messages), [MARK, 9, 1, 7, 10, 1, 7, 5, 1, 7]);
    }

    #[test]
    fn the_encoding_of_the_messages_about_handed_over_counts_is_stable() {
        let messages = json!([
            {"HandedOverCounts": {"ids": [300], "since": 5, "crashed": null}},
            {"WereCountsHandedOver": 300},
            {"Counts": [{"Events": []}, 7]},
        ]);
        let messages: [Request; 3] = serde_json::from_value(messages).unwrap();
        assert_eq!(encoded(&messages), [MARK, 11, 1, 0xAC, 2, 1, 5, 0, 12, 0xAC, 2, 13, 1, 0, 7]);
    }

    proptest! {
        #[test]
        fn no_damaged_message_makes_its_receiver_panic(number in 0_usize..11, at: usize, byte: u8) {
            let request: Request = serde_json::from_value(requests()[number].take()).unwrap();
            let mut bytes = encoded(&request);
            let at = at % bytes.len();
            bytes[at] = byte;
            let shared = crate::worker::tests::worker().shared.clone();
            prop_assert_eq!(shared.statistics.answer(&bytes).is_some(), decoded::<Request>(&bytes).is_some());
        }
    }
}
