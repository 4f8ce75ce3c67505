//! Describes which devices send an old password, and how to find them.

use super::repeats::{OldPassword, OldPasswords};
use crate::api::Offender;

/// The maximum number of devices that each get a separate step in the advice for the help desk.
pub(super) const MAX_STEPS: usize = 5;

pub(super) fn still_sending(old: &OldPasswords<'_>) -> String {
    match old.devices {
        _ if old.is_cleared() => {
            "A password failed repeatedly, but not since the cached failures were cleared".to_owned()
        }
        1 => "One device still sends an old password".to_owned(),
        several => format!("{several} devices still send an old password"),
    }
}

pub(super) fn with_old_password(old: &OldPasswords<'_>) -> String {
    match old.devices {
        several @ 2.. => format!("{several} devices with an old password"),
        _ => "a device with an old password".to_owned(),
    }
}

pub(super) fn update(old: &OldPasswords<'_>) -> Vec<String> {
    let mut steps = Vec::new();
    if old.is_cleared() {
        steps.push("The password may be correct now. Look for a device only if it fails again.".to_owned());
    }
    steps.extend(find(old));
    steps.push(format!("Enter the new password {}, or remove the account from the device.", on(old)));
    steps
}

pub(super) fn on(old: &OldPasswords<'_>) -> &'static str {
    if old.devices > 1 { "on each device" } else { "on the device" }
}

pub(super) fn find(old: &OldPasswords<'_>) -> Vec<String> {
    const UNKNOWN_PLACE: &str = "bindproxy shows a device's address after its next attempt.";
    let step = |(number, OldPassword { origin, devices }): (usize, &OldPassword<'_>)| {
        let (find, it) = match (devices, old.devices) {
            (several @ 2.., _) => (format!("Find {several} devices. They connect"), "them"),
            (_, 1) => ("Find the device. It connects".to_owned(), "it"),
            (_, _) => (format!("Find device {number}. It connects"), "it"),
        };
        let addresses = origin.addresses_in_words();
        match (origin.total(), origin.addresses().len()) {
            (Offender { source_name: Some(place), hint: Some(hint), .. }, 1) => {
                format!("{find} through {place}. To identify {it}: {hint}")
            }
            (Offender { source_name: Some(place), hint: Some(hint), .. }, several) => {
                format!("{find} from {several} addresses of {place}. To identify {it}: {hint}")
            }
            (Offender { source_name: Some(place), is_application: true, .. }, _) => format!("{find} through {place}."),
            (Offender { source_name: Some(place), .. }, 1) => format!("{find} through {place} ({addresses})."),
            (Offender { source_name: Some(place), .. }, _) => format!("{find} through {place}, from {addresses}."),
            (Offender { source_name: None, .. }, _) => format!("{find} from {addresses}."),
        }
    };
    let mut steps: Vec<String> = (1..).zip(&old.places).take(MAX_STEPS).map(step).collect();
    if old.places.is_empty() {
        steps.push(format!("Find {} device. {UNKNOWN_PLACE}", if old.devices > 1 { "each" } else { "the" }));
    } else if old.places.len() > MAX_STEPS {
        steps.push("Find the other devices in the list.".to_owned());
    } else if old.has_unknown_place {
        steps.push(format!("Find the remaining devices. {UNKNOWN_PLACE}"));
    }
    steps
}
