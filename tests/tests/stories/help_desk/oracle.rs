//! Compares the answers of `explain` and `report` with the binds that clients have sent and the directory has seen.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::directory::Counter;
use crate::fixture::Way;
use crate::setup::{Rights, Setup};

/// This many different passwords from one client must be reported as guesses, whatever else that client sends.
const MANY: usize = 12;
/// With fewer different passwords than this, the guess limit blocks no source.
const BLOCKS_FROM: usize = 20;

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about one bind")]
pub(super) struct Bind {
    pub(super) way: Way,
    pub(super) password: String,
    pub(super) was_right: bool,
    pub(super) was_locked: bool,
    pub(super) was_forwarded: bool,
    pub(super) was_alone: bool,
    pub(super) is_slow: bool,
    pub(super) code: u32,
}

impl Bind {
    /// Returns true if the directory has checked the password, and found it wrong.
    fn has_failed(&self) -> bool {
        self.was_forwarded && self.code == 49 && !self.was_right && !self.was_locked
    }

    fn is_of_client(&self, other: &Self) -> bool {
        (self.way.name, self.way.source) == (other.way.name, other.way.source)
    }
}

#[derive(Clone)]
pub(super) struct Truth {
    setup: Setup,
    pub(super) binds: Vec<Bind>,
    /// The number of binds before the last event that cleared the proxies' cache: a flush, a restart, or a password
    /// change through a proxy.
    forgotten: usize,
    pub(super) has_failed_elsewhere: bool,
    pub(super) has_restarted: bool,
}

fn passwords<'a>(binds: impl IntoIterator<Item = &'a Bind>) -> BTreeSet<&'a str> {
    binds.into_iter().map(|bind| bind.password.as_str()).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn number(value: &Value) -> usize {
    value.as_u64().unwrap_or(0) as usize
}

impl Truth {
    pub(super) fn new(setup: Setup) -> Self {
        Self { setup, binds: Vec::new(), forgotten: 0, has_failed_elsewhere: false, has_restarted: false }
    }

    pub(super) fn forget(&mut self) {
        self.forgotten = self.binds.len();
    }

    /// Returns the last failure, unless the cache has had a reason to drop it.
    pub(super) fn last_remembered(&self) -> Option<&Bind> {
        let since_login = self.binds[self.forgotten..].iter().rev().take_while(|bind| bind.code != 0);
        since_login.into_iter().find(|bind| bind.has_failed() && !bind.is_slow)
    }

    /// Returns the bind name and the source of the last bind, combined with the given member.
    pub(super) fn last_way(&self, member: usize) -> Way {
        Way { member, ..self.binds.last().map(|bind| bind.way).unwrap_or_default() }
    }

    fn refused(&self) -> impl Iterator<Item = &Bind> + Clone {
        self.binds.iter().filter(|bind| bind.code != 0)
    }

    fn has_directory_refused(&self, password: &str) -> bool {
        self.refused().any(|bind| bind.was_forwarded && bind.password == password)
    }

    /// Returns true if the proxy itself rejected the last bind, whose password the directory has never rejected.
    pub(super) fn was_last_bind_throttled(&self) -> bool {
        self.binds
            .last()
            .is_some_and(|it| it.code == 49 && !it.was_forwarded && !self.has_directory_refused(&it.password))
    }

    /// Returns true if there were no more than two typos, one right password, and one device with an old password.
    fn is_only_the_user(&self) -> bool {
        let wrong = passwords(self.refused().filter(|bind| !bind.was_right));
        let right = passwords(self.refused().filter(|bind| !wrong.contains(bind.password.as_str())));
        let is_from_device = |password: &&str| {
            let binds = self.refused().filter(|bind| bind.password == *password);
            let since_failure = binds.clone().skip_while(|bind| !bind.has_failed()).filter(|bind| !bind.was_locked);
            binds.clone().all(|one| since_failure.clone().filter(|other| one.is_of_client(other)).count() > 1)
        };
        // A restart makes the proxy forget how often a password was sent.
        let devices = usize::from(!self.has_restarted && wrong.iter().any(is_from_device));
        right.len() <= 1 && wrong.len() <= 2 + devices
    }

    fn has_many_guesses(&self) -> bool {
        let from =
            |one: &Bind| passwords(self.binds.iter().filter(|bind| bind.code == 49 && bind.is_of_client(one))).len();
        !self.has_restarted && self.binds.iter().any(|bind| from(bind) >= MANY)
    }

    /// Returns the false statements that `explain` and `report` made about the past and the present.
    pub(super) fn judge_history(&self, explained: &Value, report: &Value, counter: Counter) -> Vec<String> {
        let (finding, sentence) = (text(&explained["finding"]), text(&explained["sentence"]));
        let steps = explained["nextSteps"].to_string();
        let mut found = Vec::new();
        let mut check = |is_false: bool, what: &str| found.extend(is_false.then(|| format!("{what}: {sentence:?}")));

        let says_guesses =
            finding == "guesses" || (finding == "heldBack" && steps.contains("notify your security team"));
        check(says_guesses && self.is_only_the_user(), "the owner is called a guesser");
        check(matches!(finding, "nothingWrong" | "oldPassword") && self.has_many_guesses(), "guesses go unnoticed");
        let has_come_again = |one: &Bind| self.refused().filter(|bind| bind.password == one.password).count() > 1;
        let has_old_password =
            self.binds.iter().any(|bind| bind.was_forwarded && !bind.was_right && has_come_again(bind));
        check(steps.contains("Enter the new password") && !has_old_password, "no password is an old one");
        let admits_doubt = sentence.contains("It is not known if") || sentence.contains("does not say if");
        check(finding.starts_with("locked") != counter.has_locked && !admits_doubt, "the lock");
        check(sentence.contains("after 0 failures"), "nothing is held back without a failure");
        let is_blamed_on_others = explained["elsewhere"].is_object() && explained["elsewhere"]["incomplete"].is_null();
        let is_blamed_on_others = is_blamed_on_others
            || ["too few to have caused", "that bypassed bindproxy"].iter().any(|words| sentence.contains(words));
        check(is_blamed_on_others && !self.has_failed_elsewhere, "every failure came through a proxy");
        let is_about_to_lock = self.setup.rights == Rights::Full && counter.failures + 1 == self.setup.policy.threshold;
        let is_exposed = self.setup.is_in_shadow && finding == "oldPassword" && is_about_to_lock;
        check(is_exposed && !sentence.contains("locks the account"), "the phone's next try locks the account");
        check(steps.matches("reset the failure count in the directory").count() > 1, "the recipe comes twice");

        found.extend(self.judge_report(report));
        found
    }

    fn judge_report(&self, report: &Value) -> Vec<String> {
        let (total, devices) = (&report["total"], report["devices"]["offenders"].as_array().unwrap());
        let mut found = Vec::new();
        let mut check = |is_false: bool, what: &str| found.extend(is_false.then(|| format!("{what}: {total}")));

        // Without account state tracking, or if password changes are hidden, the cache can reject a password that has
        // become correct.
        let may_be_wrong = self.refused().filter(|bind| !bind.was_right || self.has_directory_refused(&bind.password));
        let most = may_be_wrong.count() / self.setup.policy.threshold as usize;
        check(number(&total["lockoutsPrevented"]) > most, "too many lockouts are counted as prevented");
        let binds = |device: &Value| number(&device["suppressed"]) + number(&device["forwarded"]);
        check(devices.iter().any(|device| number(&device["passwords"]) > binds(device)), "more passwords than binds");
        let has_attacker = devices.iter().any(|device| number(&device["passwords"]) > 4);
        check(self.has_many_guesses() && !has_attacker, "the list of devices lacks the guesser");
        if self.has_restarted {
            return found;
        }
        let failed = || self.binds.iter().filter(|bind| bind.code == 49);
        check(number(&total["forwarded"]) != failed().filter(|bind| bind.was_forwarded).count(), "the forwarded binds");
        if passwords(&self.binds).len() < BLOCKS_FROM {
            let here = failed().filter(|bind| !bind.was_forwarded);
            let untried = here.clone().filter(|bind| bind.was_alone && !self.has_directory_refused(&bind.password));
            let (refused, throttled) = (number(&total["refused"]), number(&total["heldBack"]));
            check(refused != here.count(), "the binds that were refused here");
            check(throttled < untried.count() || throttled > refused, "the binds that were held back");
        }
        found
    }

    /// Returns the claims in the first sentence of `explain` that a login with the correct password has proved false.
    pub(super) fn judge_first_sentence(
        &self,
        explained: &Value,
        bind: &Bind,
        gets_in: bool,
        was_blocked: bool,
    ) -> Vec<String> {
        let sentence = text(&explained["sentence"]);
        let first = sentence.split(". ").next().unwrap();
        let mut found = Vec::new();
        let mut check = |is_false: bool, what: &str| found.extend(is_false.then(|| format!("{what}: {sentence:?}")));

        let verdicts = ["log in", "locked out", "two attempts"];
        check(!verdicts.iter().any(|words| first.contains(words)), "it does not say whether the user can log in");
        // A password that has failed stays cached where the proxy cannot see that it has become correct.
        if bind.was_right && !self.has_directory_refused(&bind.password) {
            check(first.contains(" can log in") && bind.code != 0, "the first attempt fails");
            check(first.contains("may need two attempts") && !gets_in, "the second attempt fails");
        }
        check(first.contains("cannot log in for now") && gets_in, "the user logs in");
        check(sentence.contains("Shadow mode") && !self.setup.is_in_shadow, "there is no shadow mode");
        check(was_blocked && explained["stop"].is_null(), "the source is blocked");
        found
    }

    /// Returns the predictions of `explain` that the next `bind` has proved false. `gets_in` says whether that bind or
    /// a second attempt logged in. Unless `is_steady`, a rejection may have ended between the answer and the bind.
    pub(super) fn judge_forecast(&self, explained: &Value, bind: &Bind, gets_in: bool, is_steady: bool) -> Vec<String> {
        let (next, sentence) = (text(&explained["next"]), text(&explained["sentence"]));
        let mut found = Vec::new();
        let mut check =
            |is_false: bool, what: &str| found.extend(is_false.then(|| format!("{what}: {next:?} {sentence:?}")));

        let is_new = !passwords(&self.binds).contains(bind.password.as_str());
        let says_forwarded = next.ends_with("every password is forwarded to the directory")
            || (is_new && next.ends_with("every other password is forwarded to the directory"));
        check(says_forwarded && !bind.was_forwarded, "the next bind is refused here");
        check(self.setup.is_in_shadow && next.contains("reject"), "shadow mode refuses nothing");
        let is_last_login = self.binds.iter().rfind(|it| it.code == 0).is_some_and(|it| it.password == bind.password);
        let says_throttled = sentence.contains("throttles every password to prevent")
            || (!is_last_login && sentence.contains("throttles every password except the one used for the last login"));
        check(is_steady && says_throttled && bind.was_forwarded, "it is not held back");
        let is_kept_out = bind.was_right && !gets_in && !self.has_directory_refused(&bind.password);
        check(explained["canLogIn"] == true && is_kept_out, "the owner cannot log in");
        check(explained["canLogIn"] == false && gets_in, "the owner can log in");

        // The cache entries that `explain` lists do not reveal their passwords, so they can be checked only if they all
        // say the same.
        let entries = explained["entries"].as_array().unwrap();
        let remembered = passwords(self.binds[self.forgotten..].iter().filter(|bind| bind.has_failed()));
        let is_listed = self.last_remembered().is_some_and(|it| it.password == bind.password && it.is_of_client(bind))
            && entries.len() >= remembered.len();
        let all_say = |is_refused: bool| {
            is_listed && entries.iter().all(|entry| entry["wouldAnswer"] == is_refused && entry["uncertain"] != true)
        };
        check(all_say(true) && is_steady && bind.was_forwarded, "a password that is still refused is forwarded");
        check(all_say(false) && !bind.was_forwarded, "a password that is no longer refused is refused");
        found
    }
}
