//! Describes in words that some or all sources are blocked for an account after too many guesses.

use std::cmp::Reverse;
use std::net::Ipv6Addr;

use super::diagnosis::{Case, Diagnosis};
use super::old_passwords::MAX_STEPS;
use super::sentence::{FLUSH, for_and_until};
use crate::api::{BlockReport, BlockedSource, Offender, Throttled};
use crate::words::{number, shortened};

/// The maximum number of sources that a sentence names.
const MAX_NAMED: usize = 3;

impl BlockReport {
    pub fn sentence(&self, who: &str) -> String {
        let time = for_and_until(self.remaining_seconds, &self.until);
        let how = if self.all_sources { "were tried" } else { "came from there" };
        format!("{} {time}, because too many different passwords {how}.", self.headline(who))
    }

    /// Says where the account is blocked, as in `through Webmail`.
    pub fn place(&self) -> String {
        if self.all_sources {
            return "to any application that uses bindproxy".to_owned();
        }
        let mut names: Vec<String> = self.sources.iter().take(MAX_NAMED).map(name).collect();
        if self.hides_sources() {
            names.push(format!("{} more", number((self.sources.len() - MAX_NAMED) as u64)));
        }
        format!("through {}", names.join(" or "))
    }

    /// Returns true if the sentences do not name every blocked source.
    pub fn hides_sources(&self) -> bool {
        self.sources.len() > MAX_NAMED
    }

    /// Moves the sources with the most guesses to the front, if not all sources can be named.
    pub fn put_busiest_first(&mut self, devices: &[Offender]) {
        if self.hides_sources() {
            self.sources.sort_by_cached_key(|source| Reverse(guesses_of(source, devices)));
        }
    }

    pub(super) fn headline(&self, who: &str) -> String {
        format!("{} cannot log in {}", shortened(who), self.place())
    }
}

impl Diagnosis<'_> {
    /// Says from which sources the correct password is rejected, and what applies to all other sources.
    pub(super) fn sentence_of_block(&self, block: &BlockReport, who: &str) -> String {
        let time = for_and_until(block.remaining_seconds, &block.until);
        let place = block.place();
        if self.is_refused_by_directory() {
            let obstacle = self.sentence_of_case(who);
            return format!(
                "{obstacle} In addition, after too many guesses, bindproxy blocks every login {place} {time}."
            );
        }
        let blocked = block.sentence(who);
        if block.all_sources {
            format!("{blocked} Logins that bypass bindproxy are not affected.")
        } else {
            format!("{blocked} {}", self.other_applications(block, who))
        }
    }

    fn other_applications(&self, block: &BlockReport, who: &str) -> String {
        // Behind a service mesh, the wiki has the same address as the webmail, and is blocked together with it.
        let are_all_named = block.sources.iter().all(|source| source.is_application);
        let others = if are_all_named { "Other applications" } else { "Applications at other addresses" };
        let rest = match (&self.case, self.last_login_passes()) {
            (Case::Open(_), _) | (Case::Throttled { passwords: Throttled::Repeated, .. }, true) => "still work",
            (Case::Throttled { passwords: Throttled::Repeated, .. }, false) => "still work, but may need two attempts",
            (Case::Throttled { .. }, true) => "work only with the password used for the last login",
            (Case::Throttled { .. }, false) => {
                "do not work either: bindproxy throttles every password to prevent a lockout"
            }
            _ => return format!("{others} are not blocked. {}", self.sentence_of_case(who)),
        };
        format!("{others} {rest}.")
    }

    pub(super) fn steps_of_block(&self, block: &BlockReport, who: &str) -> Vec<String> {
        let mut steps =
            vec![format!("Ask {who} about these attempts. If someone else made them, notify your security team.")];
        steps.extend(block.sources.iter().take(MAX_STEPS).map(find_attacker));
        if block.all_sources {
            steps.push(
                "Find and block the attacker, using the logs of the applications that sent the passwords.".to_owned(),
            );
        }
        steps.push(format!(
            "Wait, ask the user to change the password, or {FLUSH}. Each of these ends the block, but also lets the \
             attacker guess again."
        ));
        steps.push(
            "Unlocking the account in the directory does not end this block, which comes from bindproxy. Flush after \
             an unlock, or if a password change has no effect within a few seconds."
                .to_owned(),
        );
        steps
    }
}

fn name(BlockedSource { source, source_name, is_application, hint: _ }: &BlockedSource) -> String {
    match source_name {
        Some(name) if *is_application => name.clone(),
        Some(name) => format!("{name} ({})", blocked_addresses(source)),
        None if source == "local" => "the unix socket".to_owned(),
        None => blocked_addresses(source),
    }
}

/// The passwords of a blocked source are not examined, so each of its binds counts as a guess.
fn guesses_of(source: &BlockedSource, devices: &[Offender]) -> u64 {
    let is_own = |device: &&Offender| match device.application() {
        Some(application) => source.is_application && source.source_name.as_deref() == Some(application),
        None => !source.is_application && blocked_addresses(&device.source) == blocked_addresses(&source.source),
    };
    let guesses = devices.iter().filter(is_own).map(|device| device.blocked.saturating_add(device.passwords.into()));
    guesses.fold(0, u64::saturating_add)
}

/// Returns the /64 of an IPv6 address, because the whole network is blocked.
fn blocked_addresses(source: &str) -> String {
    match source.parse::<Ipv6Addr>() {
        Ok(address) => format!("{}/64", Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64))),
        Err(_) => source.to_owned(),
    }
}

fn find_attacker(source: &BlockedSource) -> String {
    match source {
        BlockedSource { source_name: Some(place), hint: Some(hint), .. } => {
            format!("Find and block the attacker. To get the attacker's address from {place}: {hint}")
        }
        // The /64 may hold all pods of a node, and the address tells which of them to look at.
        BlockedSource { source: address, is_application: false, .. } if address.parse::<Ipv6Addr>().is_ok() => {
            format!("Find and block the attacker, who connects through {} and has used {address}.", name(source))
        }
        _ => format!("Find and block the attacker, who connects through {}.", name(source)),
    }
}
