//! The facts about a difference from the direct twin, by which an exception is chosen.

use std::time::Duration;

use super::cast::{Application, Attempt, Task};
use super::client::Response;
use super::site::{Condition, Data, Event, Naming, Server, Site};
use super::timeline::{Timeline, seconds};
use super::twin::{Difference, Harm, Record};

pub struct Case<'a> {
    pub difference: &'a Difference<'a>,
    pub timeline: &'a Timeline,
    pub proxied: &'a Record,
}

/// The answer of a server that lacks an entry, or hides it.
#[derive(Clone, Copy)]
pub struct WrongAnswer {
    pub at: Duration,
    pub server: usize,
    /// True if the client has got it from the negative cache.
    pub is_cached: bool,
}

impl Case<'_> {
    pub fn is(&self, harm: Harm) -> bool {
        self.difference.harm == harm
    }

    pub fn is_of(&self, application: Application) -> bool {
        self.difference.attempt.is_some_and(|it| it.application == application)
    }

    pub fn got(&self, response: Response) -> bool {
        self.difference.attempt.is_some_and(|it| it.reply.response == response)
    }

    pub fn site(&self) -> &Site {
        self.timeline.first()
    }

    fn since(&self, before: u64) -> Duration {
        self.difference.from.saturating_sub(seconds(before))
    }

    /// Returns true if `holds` was true during the request, or in the seconds `before` it.
    pub fn ever(&self, before: u64, holds: impl Fn(&Site) -> bool) -> bool {
        self.timeline.ever(self.since(before), self.difference.to, holds)
    }

    /// Like [`Self::ever`], if `holds` was true for `length` seconds without interruption.
    pub fn lasts(&self, length: u64, before: u64, holds: impl Fn(&Site) -> bool) -> bool {
        self.timeline.lasts(seconds(length), self.since(before), self.difference.to, holds)
    }

    pub fn has_event(&self, before: u64, is_meant: impl Fn(Event) -> bool) -> bool {
        self.timeline.has_event(self.since(before), self.difference.to, is_meant)
    }

    pub fn has_standby(&self) -> bool {
        self.site().servers.len() > 1
    }

    /// Returns how many other passwords the user has sent, or 0 if the user has logged in before.
    pub fn typos_before_first_login(&self) -> usize {
        let Some(Attempt { task: Task::LogIn { name, password }, due, .. }) = self.difference.attempt else { return 0 };
        let mut typos = 0;
        for earlier in self.proxied.attempts.iter().filter(|it| it.due < *due) {
            match (&earlier.task, earlier.reply.response) {
                (Task::LogIn { name: other, .. }, Response::Success(_)) if other == name => return 0,
                (Task::LogIn { name: other, password: sent }, _) if other == name && sent != password => typos += 1,
                _ => {}
            }
        }
        typos
    }

    /// Returns true if the only server has paused for less than `length` seconds, and the client was disconnected.
    pub fn is_pause_of_only_server(&self, length: u64) -> bool {
        let is_paused = |site: &Site| site.servers[0].condition == Condition::Silent;
        let restarts = |time| self.timeline.at(time).servers[0].restarts;
        !self.has_standby()
            && self.got(Response::Disconnected)
            && self.ever(0, is_paused)
            && !self.lasts(length, 0, is_paused)
            && restarts(self.since(1)) == restarts(self.difference.to)
    }

    pub fn is_cached(&self) -> bool {
        self.wrong_answer().is_some_and(|it| it.is_cached)
    }

    /// Returns true if an anonymous search has found nothing because of the server's access rules.
    pub fn is_at_closed_server(&self) -> bool {
        self.is(Harm::FewerEntries)
            && self.is_of(Application::Sssd)
            && self.at_wrong_answer(1, |site, server| site.servers[server].is_closed)
    }

    /// Returns true if the wrong answer comes from a server that must get no client, because the proxy has seen it lose
    /// its entries. No exception covers that.
    pub fn is_from_known_rebuild(&self) -> bool {
        let Some(WrongAnswer { at, server, is_cached: false }) = self.wrong_answer() else { return false };
        let timeline = self.timeline;
        let is_complete = |second: &u64| timeline.at(seconds(*second)).servers[server].data == Data::Complete;
        let Some(lost) = (0..=at.as_secs()).rfind(is_complete).map(seconds) else { return false };
        let (before, now) = (lost.saturating_sub(seconds(18)), timeline.at(at));
        let detection = at.saturating_sub(seconds(18 + now.rejection_seconds + now.seconds_for_all_rejections()));
        let is_unchanged = |site: &Site, number: usize| {
            site.servers[number].is_in_use()
                && site.servers[number].is_closed == now.servers[number].is_closed
                && (site.directory_password, site.saved_password) == (now.directory_password, now.saved_password)
        };
        let is_evident = |site: &Site| {
            let own = site.servers[server];
            let lacks_csn = own.data == Data::Partial && own.has_context_csn && !own.is_closed;
            own.condition == Condition::Up && own.data != Data::Complete && (lacks_csn || site.has_correct_password())
        };
        let is_awaited = |other: usize| {
            let works = |site: &Site| site.can_see_working(&site.servers[other]);
            timeline.always(before, at, |site| is_unchanged(site, other) && site.servers[other].data == Data::Complete)
                && timeline.always(before, lost, works)
                && timeline.lasts(seconds(18), at.saturating_sub(seconds(110)), at, works)
        };
        // A loss that two servers share beside a gone one is their new baseline, and so is one that no standby has.
        let is_shared =
            |other: usize| other != server && timeline.ever(lost, at, |it| it.servers[other].data != Data::Complete);
        let is_excused = now.is_preferred(server)
            && now.servers[server].data == Data::Partial
            && !now.has_service_account
            && now.servers.iter().filter(|it| it.has_context_csn && it.is_in_use()).count() == 1;
        now.has_health_checks
            && !(is_excused
                || ((0..now.servers.len()).any(is_shared) && timeline.ever(lost, at, |it| it.has(Server::is_gone))))
            && timeline.always(before, lost, |site| site.can_see_working(&site.servers[server]))
            && timeline.always(before, at, |site| is_unchanged(site, server))
            && timeline.always(detection, at, is_evident)
            && (0..now.servers.len()).any(is_awaited)
    }

    /// Returns true if the server of the wrong answer has lacked entries for less than the interval of the checks.
    pub fn is_between_checks(&self) -> bool {
        self.wrong_answer().is_some_and(|WrongAnswer { at, server, .. }| {
            let is_incomplete = |site: &Site| site.servers[server].data != Data::Complete;
            let (from, to) = (at.saturating_sub(seconds(self.site().rejection_seconds + 1)), at + seconds(5));
            self.timeline.ever(from, at, is_incomplete) && !self.timeline.lasts(seconds(5), from, to, is_incomplete)
        })
    }

    /// Returns the answer that has rejected a correct password, or has found too few entries.
    pub fn wrong_answer(&self) -> Option<WrongAnswer> {
        let attempt = self.difference.attempt?;
        match (self.difference.harm, &attempt.task) {
            (Harm::FewerEntries, _) => {
                Some(WrongAnswer { at: attempt.ended, server: attempt.reply.server?, is_cached: false })
            }
            (Harm::CorrectPasswordRejected, Task::LogIn { name, .. }) => {
                let (at, server) =
                    *self.proxied.false_rejections.get(name)?.iter().rfind(|it| it.0 <= attempt.ended)?;
                let is_cached = at + seconds(self.site().rejection_seconds) < attempt.due;
                Some(WrongAnswer { at, server, is_cached })
            }
            _ => None,
        }
    }

    /// Returns true if the client was disconnected while a server was delaying the rejection of its correct password,
    /// and `holds` was true for that server and its site.
    pub fn has_left_wrong_answer(&self, holds: impl Fn(&Site, usize) -> bool) -> bool {
        let Some(Attempt { task: Task::LogIn { name, .. }, due, ended, .. }) = self.difference.attempt else {
            return false;
        };
        let delay = seconds(self.site().rejection_seconds);
        let is_awaited = |at: Duration| at >= *due && (at..at + delay).contains(ended);
        let mut rejections = self.proxied.false_rejections.get(name).into_iter().flatten();
        self.got(Response::Disconnected)
            && rejections.any(|(at, server)| is_awaited(*at) && holds(self.timeline.at(*at), *server))
    }

    /// Returns true if `holds` was true for the server of the wrong answer and its site, in the seconds `before` it.
    pub fn at_wrong_answer(&self, before: u64, holds: impl Fn(&Site, usize) -> bool) -> bool {
        self.wrong_answer().is_some_and(|WrongAnswer { at, server, .. }| {
            self.timeline.ever(at.saturating_sub(seconds(before)), at, |site| holds(site, server))
        })
    }
}

impl Server {
    pub fn works(&self) -> bool {
        self.is_in_use() && self.condition == Condition::Up && self.data == Data::Complete && !self.has_failed_suffix
    }

    pub fn is_gone(&self) -> bool {
        !self.is_in_use() || matches!(self.condition, Condition::Refusing | Condition::Silent)
    }
}

impl Site {
    pub fn has(&self, holds: impl Fn(&Server) -> bool) -> bool {
        self.servers.iter().any(holds)
    }

    /// Returns true if one server shows the health checks less than another, even when both are complete.
    pub fn has_unlike_servers(&self) -> bool {
        let differs = |has: fn(&Server) -> bool| self.has(has) && self.has(|it| !has(it));
        differs(|it| it.is_closed) || differs(|it| it.has_context_csn)
    }

    /// Returns true if a working server shows the health checks something that this incomplete server lacks.
    pub fn has_witness_against(&self, server: usize) -> bool {
        let shows_more = |it: &Server| it.has_context_csn || self.servers[server].data == Data::Empty;
        self.has(|it| self.can_see_working(it) && shows_more(it))
    }

    /// Returns true if the checks cannot tell an incomplete server from a complete one that lacks a `contextCSN`.
    pub fn hides_half_filled_servers(&self) -> bool {
        !self.has_correct_password() && !self.has(|it| it.is_in_use() && it.data == Data::Empty)
    }

    /// Returns true if each server with a better priority is gone. The addresses of one hostname share theirs.
    pub fn is_preferred(&self, server: usize) -> bool {
        let first = self.servers.iter().position(|it| !it.is_gone()).unwrap_or(server);
        let shares_name = |number: usize| self.servers[number].naming == Naming::SharedName;
        !self.has_priorities || server <= first || (shares_name(server) && shares_name(first))
    }

    /// Returns how long it takes until a server has rejected the service account at each member.
    pub fn seconds_for_all_rejections(&self) -> u64 {
        self.rejection_seconds * self.members as u64
    }

    pub fn can_see_working(&self, server: &Server) -> bool {
        server.works() && (!server.is_closed || self.has_correct_password())
    }
}
