//! An action sequence in progress: what each action does, and whether a guarantee of soft lockout is broken.

use std::ops::Range;
use std::time::Duration;

use bindproxy_config::SoftLockout;

use super::allowance::Allowance;
use super::attacker::{self, Manner};
use super::directory::{ModelDirectory, Password, WINDOW};
use super::fingerprint::Fingerprint;
use super::lockout;
use super::promises::{History, PAUSE, sends_new_password};
use super::site::{ModelLogin, ModelSite, RefusedLogin, Sent};
use super::twin::Twin;
use super::user::{self, Needed};
use super::world::{Action, World};
use crate::decision::step::{Protection, RefusalReason};

const FIRST_GUESS: Password = 1_000;
/// The addresses of an attacker who uses a different one for each guess.
const MANY_SOURCES: Range<u32> = 20..190;
/// Lockouts in the model are permanent, so the proxy blocks sources for this time in place of a lockout.
const DAY: Duration = Duration::from_secs(86_400);
const LIMIT: &str = "the limit on guessing";

/// The response that a client received.
#[derive(Clone, Copy)]
enum Heard {
    Blocked,
    Other,
}

#[derive(Clone)]
pub(super) struct StoryState {
    pub(super) site: ModelSite,
    without_directory: Option<ModelSite>,
    history: History,
    allowance: Option<Allowance>,
    twin: Option<Twin>,
    pub(super) is_locked_elsewhere: bool,
    was_unlocked: bool,
    /// How many more times each action may happen, by its index in the list of actions.
    pub(super) left: Vec<u32>,
    guesses: u32,
}

impl StoryState {
    pub(super) fn new(world: &World) -> Self {
        let soft_lockout = SoftLockout::default();
        let extra_guesses = world.extra_guesses.map_or(soft_lockout.extra_guesses, |number| number as i32);
        let members = world.members as u32;
        let allowance = world.extra_guesses.map(|extra_guesses| {
            if world.has_soft_lockout {
                Allowance::with_soft_lockout(world.threshold, soft_lockout.reserve, extra_guesses, members)
            } else {
                Allowance::direct(world.threshold)
            }
        });
        let twin = world.extra_guesses.map(|extra_guesses| Twin::new(world.threshold, extra_guesses, members));
        let soft_lockout = world.has_soft_lockout.then_some(SoftLockout { extra_guesses, ..soft_lockout });
        let protection = Protection { reread_after: Some(Duration::from_secs(2)), soft_lockout, is_shadow: false };
        let site = |protection| {
            ModelSite::new(
                ModelDirectory::new(world.kind, world.threshold, world.distortion),
                world.members,
                protection,
            )
        };
        let without_directory = (!world.has_soft_lockout).then(|| site(Protection::default()));
        let left = world.actions.iter().map(|(_, times)| *times).collect();
        Self {
            site: site(protection),
            without_directory,
            history: History::default(),
            allowance,
            twin,
            is_locked_elsewhere: false,
            was_unlocked: false,
            left,
            guesses: 0,
        }
    }

    pub(super) fn act(
        &mut self,
        action: Action,
        member: usize,
        is_parallel: bool,
        is_judged: bool,
    ) -> Option<&'static str> {
        let (login, times) = match action {
            Action::User { name, source } => {
                (ModelLogin { member, name, source, password: self.site.directory.right }, 1)
            }
            Action::Device { password, name, source, times } => (ModelLogin { member, name, source, password }, times),
            Action::Guess { source } => (ModelLogin { member, name: 0, ..self.next_guess(Some(source)) }, 1),
            Action::Attack { source, manner } => return self.attack(source, manner, is_judged),
            Action::Change(password) => {
                self.history.changed(&self.site.directory);
                self.end_lock();
                if !self.site.directory.kind.keeps_failures_after_change() {
                    self.clear_counter();
                }
                return self.everywhere(|site| site.change(password));
            }
            Action::FailureElsewhere => {
                self.history.failed_elsewhere();
                self.twin.iter_mut().for_each(|twin| twin.failed(0, Password::MAX));
                return self.everywhere(|site| site.directory.fail_elsewhere(site.now));
            }
            Action::LockElsewhere => {
                self.is_locked_elsewhere = true;
                while !self.site.directory.is_locked {
                    self.act(Action::FailureElsewhere, member, is_parallel, is_judged);
                }
                return None;
            }
            Action::ResetCount => {
                self.clear_counter();
                return self.everywhere(|site| site.directory.reset_count());
            }
            Action::Unlock => {
                self.was_unlocked = true;
                return self.everywhere(|site| {
                    site.directory.is_locked = false;
                    site.directory.reset_count();
                });
            }
            Action::Restart => {
                self.history = History::default();
                return self.everywhere(ModelSite::restart);
            }
            Action::Flush => {
                self.history.flushed(self.site.directory.threshold);
                self.end_lock();
                return self.everywhere(ModelSite::flush);
            }
            Action::Pause => {
                self.history.paused();
                return self.everywhere(|site| site.wait(PAUSE));
            }
            Action::LongPause => {
                self.history.waited_long();
                self.clear_counter();
                return self.everywhere(|site| site.wait(WINDOW + PAUSE));
            }
            Action::NextDay => {
                self.history.waited_long();
                self.clear_counter();
                self.end_lock();
                return self.everywhere(|site| site.wait(DAY + PAUSE));
            }
        };
        if is_parallel {
            self.history.presented(login, self.site.directory.threshold);
            self.site.begin(login);
            return None;
        }
        if matches!(action, Action::Guess { .. }) && !self.is_within_limit(&[login]) {
            return Some(LIMIT);
        }
        (0..times).find_map(|_| self.bind(login, is_judged).err())
    }

    /// An attacker rotates through the members and the names.
    fn next_guess(&mut self, source: Option<u8>) -> ModelLogin {
        self.guesses += 1;
        let another = MANY_SOURCES.start + self.guesses % MANY_SOURCES.len() as u32;
        let members = self.site.members.len();
        ModelLogin {
            member: self.guesses as usize % members,
            name: self.guesses as usize / members % 2,
            source: source.unwrap_or(another as u8),
            password: FIRST_GUESS + self.guesses,
        }
    }

    fn attack(&mut self, source: Option<u8>, manner: Manner, is_judged: bool) -> Option<&'static str> {
        let too_many = self.allowance.as_ref().expect("the world has a limit").left() + 1;
        if manner == Manner::AtOnce {
            let guesses: Vec<_> = (0..too_many).map(|_| self.next_guess(source)).collect();
            return self.burst(&guesses);
        }
        self.everywhere(|site| site.is_spraying = manner == Manner::Sprayed);
        for _ in 0..too_many {
            let mut guess = self.next_guess(source);
            if manner == Manner::Sprayed {
                // The name that the user logs in with, which a member knows even if it reads no accounts.
                guess.name = 0;
            }
            if !self.is_within_limit(&[guess]) {
                return Some(LIMIT);
            }
            match self.bind(guess, is_judged) {
                Ok(Heard::Blocked) => break,
                Ok(Heard::Other) => {}
                Err(promise) => return Some(promise),
            }
        }
        self.everywhere(|site| site.is_spraying = false)
    }

    fn burst(&mut self, guesses: &[ModelLogin]) -> Option<&'static str> {
        if !self.is_within_limit(guesses) {
            return Some(LIMIT);
        }
        for guess in guesses {
            self.history.presented(*guess, self.site.directory.threshold);
            self.site.begin(*guess);
        }
        let mut turn = 0;
        while !self.site.binds.is_empty() {
            if let Some(sent) = self.site.go_on_in_turn(&mut turn) {
                self.note_sent(sent);
            }
        }
        self.note_refused();
        None
    }

    /// Counts the guesses whose correctness the attacker will learn, and returns false if they exceed the limit.
    fn is_within_limit(&mut self, guesses: &[ModelLogin]) -> bool {
        let Some(allowance) = &mut self.allowance else { return true };
        let sites = self.without_directory.iter().chain([&self.site]);
        allowance.take(sites.map(|site| attacker::checked(site, guesses)).max().unwrap_or_default())
    }

    pub(super) fn note_sent(&mut self, sent: Sent) {
        self.history.sent(sent, &self.site);
        if sent.is_right {
            self.clear_counter();
        }
    }

    pub(super) fn note_refused(&mut self) {
        self.without_directory.iter_mut().for_each(|site| site.refused.clear());
        for RefusedLogin { login, .. } in self.site.refused.drain(..) {
            if let Some(twin) = &mut self.twin
                && login.password != self.site.directory.right
            {
                twin.failed(login.source, login.password);
            }
        }
    }

    fn clear_counter(&mut self) {
        self.allowance.iter_mut().for_each(Allowance::add_run);
        self.twin.iter_mut().for_each(Twin::clear_counter);
    }

    fn end_lock(&mut self) {
        self.allowance.iter_mut().for_each(Allowance::add_lock);
        self.twin.iter_mut().for_each(Twin::unlock);
    }

    fn everywhere(&mut self, happen: impl Fn(&mut ModelSite)) -> Option<&'static str> {
        self.without_directory.iter_mut().chain([&mut self.site]).for_each(happen);
        None
    }

    /// Runs one bind. The error names the guarantee that the bind has broken.
    fn bind(&mut self, login: ModelLogin, is_judged: bool) -> Result<Heard, &'static str> {
        let threshold = self.site.directory.threshold;
        // With a threshold of 2, no attempt is left after the first failure, whichever password caused it.
        let must_leave_attempt = is_judged && threshold > 2 && self.history.must_leave_attempt(login, threshold);
        let must_be_sent = self.history.is_untried(login.password) && !self.site.is_spraying;
        let may_be_new = self.history.may_be_new(login.password);
        let was_open = !self.site.directory.is_locked;
        let sent = self.site.bind(login);
        let reason = self.site.last_reason();
        self.note_refused();
        match reason {
            Some(RefusalReason::Blocked) if self.without_directory.is_some() => return Err("D"),
            // These two rejections leave no record of the password at a member, so they are not added to the history.
            Some(RefusalReason::Blocked) => return Ok(Heard::Blocked),
            Some(RefusalReason::Sprayed) => return Ok(Heard::Other),
            Some(_) | None => {}
        }
        self.history.presented(login, threshold);
        match sent {
            Some(sent) => self.note_sent(sent),
            None => self.history.not_sent(login, threshold),
        }
        let Self { site, without_directory, history, twin, .. } = self;
        if let Some(other) = without_directory {
            let is_kept_back_there = other.bind(login).is_none();
            let has_harmed = was_open && site.directory.is_locked && is_kept_back_there && !may_be_new;
            return if has_harmed || (must_be_sent && sent.is_none()) { Err("D") } else { Ok(Heard::Other) };
        }
        let has_failed = was_open && sent.is_some_and(|sent| !sent.is_right) && !history.was_unprotected();
        if must_leave_attempt && has_failed && !sends_new_password(site, twin.as_ref()) {
            return Err("C");
        }
        Ok(Heard::Other)
    }

    pub(super) fn broken_promise(&self, world: &World, needed: &mut Needed) -> Option<&'static str> {
        let Self { site, history, twin, .. } = self;
        if self.was_unlocked {
            return (site.directory.failures(site.now) > 1).then_some("old passwords cannot lock the account again");
        }
        if site.directory.is_locked && site.binds.is_empty() && !lockout::treats_passwords_alike(site) {
            return Some("at a locked account, the steps and the response do not depend on the password");
        }
        if !world.has_soft_lockout {
            return history.keeps_new_password_out(site).then_some("D");
        }
        if site.directory.is_locked {
            return (history.breaks_a(site) && !self.is_locked_elsewhere).then_some("A");
        }
        site.binds.is_empty().then(|| {
            history.broken_b(site, twin.as_ref()).or_else(|| user::broken_promise(history, site, twin.as_ref(), needed))
        })?
    }

    pub(super) fn fingerprint(&self) -> u64 {
        let mut fingerprint = Fingerprint::default();
        fingerprint.add((&self.history, &self.allowance, &self.twin, self.is_locked_elsewhere, &self.left));
        self.without_directory.iter().chain([&self.site]).for_each(|site| fingerprint.add_site(site));
        fingerprint.finish()
    }
}
