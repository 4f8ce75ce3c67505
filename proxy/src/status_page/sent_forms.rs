//! Keeps the results of the latest requests to clear failures, so that the second request of a double click gets the
//! result of the first.

use std::collections::VecDeque;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;

use super::receipt::Receipt;

const MAX_FORMS: usize = 64;

/// Resolves to `None` if the task that clears the failures has panicked.
type Pending = Shared<BoxFuture<'static, Option<Receipt>>>;

#[derive(Default)]
pub(super) struct SentForms(Mutex<VecDeque<(u64, Pending)>>);

impl SentForms {
    /// Runs `clear`, unless this form was submitted before. It runs as a task, because a browser cancels the first
    /// request of a double click.
    pub(super) fn once(&self, form: u64, clear: impl Future<Output = Receipt> + Send + 'static) -> Pending {
        let mut forms = self.0.lock();
        if let Some((_, pending)) = forms.iter().find(|(known, _)| *known == form) {
            return pending.clone();
        }
        let pending = tokio::spawn(clear).map(Result::ok).boxed().shared();
        forms.push_front((form, pending.clone()));
        forms.truncate(MAX_FORMS);
        pending
    }
}
