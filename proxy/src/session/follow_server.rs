//! Takes a session with a connection of its own away from a server that is down or sick, or that only helps out.

use super::state::Login;
use super::{Flow, Session};
use crate::refusal::Closing;
use crate::upstream::attachment::Attachment;
use crate::upstream::server::address_health::Advice;
use crate::worker::sessions::Phase;

impl Session {
    pub(super) fn follow_server(&mut self) -> Flow {
        self.is_leaving = false;
        let is_free = self.login == Login::Anonymous && self.dedicated.is_none() && !self.is_tied_to_connection();
        match self.advice() {
            Advice::CutOff => return self.lose_upstream("the directory server answers nothing"),
            Advice::Leave => {}
            Advice::Stay if is_free && self.has_better_server() => {}
            Advice::Stay => return Flow::Continue,
        }
        if matches!(self.phase(), Phase::Working | Phase::Stalled) {
            self.is_leaving = true;
            return Flow::Continue;
        }
        if !is_free {
            return Flow::Dismiss(Closing::ServerOutOfUse.into());
        }
        self.detach();
        self.last_server = None;
        Flow::Continue
    }

    /// A shared connection is its group's concern.
    pub(super) fn advice(&self) -> Advice {
        match &self.attached {
            Some(Attachment::Own(own, _)) => self.worker.pool.advice(own),
            Some(Attachment::Shared(_)) | None => Advice::Stay,
        }
    }

    fn has_better_server(&self) -> bool {
        matches!(&self.attached, Some(Attachment::Own(own, _)) if self.worker.pool.has_better_than(own))
    }
}
