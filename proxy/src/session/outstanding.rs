//! Lets outstanding operations finish before a bind, or abandons them.

use std::future::poll_fn;
use std::task::{Poll, ready};
use std::time::Duration;

use super::{Next, Session, SessionStep};
use crate::refusal::{Closing, End};
use crate::worker::READ_BYTES;

/// Time limit for outstanding operations before they are abandoned. RFC 4511 section 4.2.1 allows both.
const OUTSTANDING_GRACE: Duration = Duration::from_secs(1);

impl Session {
    /// Waits a moment for outstanding operations, then abandons the rest.
    pub(super) async fn finish_outstanding(&mut self) -> Next {
        let finishing = poll_fn(|cx| {
            let worker = self.worker.clone();
            let mut scratch = worker.scratch.borrow_mut();
            loop {
                if !self.is_answering() {
                    return Poll::Ready(None);
                }
                match self.poll_answers_only(cx, &mut scratch) {
                    Poll::Ready(None) => {}
                    other => return other,
                }
            }
        });
        match tokio::time::timeout(OUTSTANDING_GRACE, finishing).await {
            Ok(None) => {}
            Ok(Some(SessionStep::UpstreamLost(detail))) => match self.lose_upstream(&detail) {
                // The upstream connection is lost. Even a logged-in session can continue here, because the bind that is
                // waiting gives it a new identity.
                Next::Continue | Next::Disconnect(End::Closed(Closing::LoginLost)) => self.link.drop_connection(),
                end => return end,
            },
            Ok(Some(_)) => return Next::End(End::Client),
            Err(_) => {
                for operation in self.operations.take_all() {
                    if let Some(mut attached) = self.link.traffic() {
                        attached.abandon(operation.message_id);
                    }
                }
                if !matches!(tokio::time::timeout(OUTSTANDING_GRACE, self.end_message()).await, Ok(Ok(()))) {
                    // The client has received only a part of an answer, so it could not tell where the next answer
                    // begins.
                    return Next::End(Closing::AnswerCutShort.into());
                }
                let flushed = poll_fn(|cx| self.poll_flush_upstream(cx));
                if !matches!(tokio::time::timeout(OUTSTANDING_GRACE, flushed).await, Ok(Ok(()))) {
                    self.link.drop_connection();
                }
            }
        }
        Next::Continue
    }

    /// Passes on the rest of the directory's message that the client has received in part, and no later message.
    async fn end_message(&mut self) -> Result<(), ()> {
        poll_fn(|cx| {
            let worker = self.worker.clone();
            let mut scratch = worker.scratch.borrow_mut();
            loop {
                if self.client.queue().len() > READ_BYTES {
                    ready!(self.poll_flush_client(cx))?;
                }
                let Some(mut attached) = self.link.traffic().filter(|attached| attached.is_mid_message()) else {
                    self.client.end_message();
                    return Poll::Ready(Ok(()));
                };
                let received = ready!(attached.poll_receive_rest(cx, &mut scratch.read)).map_err(|_| ())?;
                self.client.send(cx, &scratch.read[..received]);
            }
        })
        .await
    }
}
