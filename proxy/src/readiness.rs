//! Decides whether a new member is kept unready, and so out of its Service, because it cannot reach the directory while
//! other members can. Pure.
//!
//! Suppose that a change names the wrong CA, or a pod lands on a node that the directory's firewall does not admit.
//! That pod stays unready while the others serve, so the rollout stops there. In an outage no member reaches a server,
//! and all stay ready: they still reject known-bad passwords, and tell other clients that the directory is down.

use serde::{Deserialize, Serialize};

/// What a member's health checks have shown of the directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Reach {
    #[default]
    Never,
    Now,
    Earlier,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    reach: Reach,
    admission: Admission,
    /// True once another member has passed a health check after this member's own had failed.
    is_worse_than_others: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Admission {
    /// This member has reached no server, and the other members have not answered yet.
    #[default]
    Undecided,
    KeptUnready,
    Admitted,
}

impl Readiness {
    pub fn reach(self) -> Reach {
        self.reach
    }

    pub fn admission(self) -> Admission {
        self.admission
    }

    /// Once a member has reached a server, the directory's health no longer affects its readiness.
    pub fn note_health(&mut self, reaches_server: bool) {
        if reaches_server {
            *self = Self { reach: Reach::Now, admission: Admission::Admitted, is_worse_than_others: false };
        } else if self.reach == Reach::Now {
            self.reach = Reach::Earlier;
        }
    }

    /// Notes that another member has reached a server since this member has failed to.
    pub fn note_better_member(&mut self) {
        self.is_worse_than_others = true;
    }

    /// Takes each other member's report of whether it reaches the directory: `None` if the member is silent, or if its
    /// reply cannot be read.
    pub fn note_members(&mut self, others: &[Option<Reach>]) {
        if self.reach != Reach::Never {
            return;
        }
        // A short directory outage must not make a pod with the wrong CA ready, or the rollout would go on. But the
        // other members take some seconds to notice an outage, so their first report that they reach a server (`Now`)
        // does not show that this member is to blame.
        let may_serve_again = others.iter().any(|other| match other {
            Some(Reach::Never) => false,
            Some(Reach::Earlier) => self.is_worse_than_others,
            Some(Reach::Now) | None => true,
        });
        let stays_unready = self.admission == Admission::KeptUnready && may_serve_again;
        self.admission = if stays_unready || others.contains(&Some(Reach::Now)) {
            Admission::KeptUnready
        } else {
            Admission::Admitted
        };
    }
}

#[cfg(test)]
mod tests {
    use super::Admission::{Admitted, KeptUnready, Undecided};
    use super::Reach::{Earlier, Never, Now};
    use super::*;

    fn after(rounds: &[&[Option<Reach>]]) -> Readiness {
        let mut readiness = Readiness::default();
        for others in rounds {
            readiness.note_health(false);
            readiness.note_members(others);
        }
        readiness
    }

    #[test]
    fn a_new_member_that_cannot_reach_the_directory_is_kept_unready_only_if_another_member_can() {
        assert_eq!(after(&[]).admission(), Undecided);
        assert_eq!(after(&[&[None, Some(Now)]]).admission(), KeptUnready);
        for others in [&[][..], &[Some(Never)], &[Some(Earlier)], &[None]] {
            assert_eq!(after(&[others]).admission(), Admitted, "{others:?}");
            assert_eq!(after(&[others, &[Some(Now)]]).admission(), KeptUnready, "{others:?}");
        }
    }

    #[test]
    fn a_member_that_cannot_reach_the_directory_stays_unready_while_one_that_reached_it_may_still_serve() {
        for (others, expected) in
            [(&[Some(Earlier)][..], KeptUnready), (&[None], KeptUnready), (&[Some(Never)], Admitted), (&[], Admitted)]
        {
            let mut readiness = after(&[&[Some(Now)]]);
            readiness.note_better_member();
            readiness.note_members(others);
            assert_eq!(readiness.admission(), expected, "{others:?}");
        }
    }

    #[test]
    fn a_member_that_starts_early_in_an_outage_becomes_ready_when_the_others_report_the_outage() {
        let rounds: [&[Option<Reach>]; 3] = [&[Some(Now), Some(Now)], &[Some(Earlier), Some(Now)], &[Some(Earlier); 2]];
        assert_eq!(after(&rounds[..2]).admission(), KeptUnready);
        assert_eq!(after(&rounds).admission(), Admitted);
    }

    #[test]
    fn a_member_that_has_reached_a_server_is_never_kept_unready_again() {
        let mut readiness = after(&[&[Some(Now)]]);
        readiness.note_health(true);
        readiness.note_health(false);
        readiness.note_members(&[Some(Now)]);
        assert_eq!((readiness.reach(), readiness.admission()), (Earlier, Admitted));
    }
}
