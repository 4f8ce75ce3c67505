//! Everything that the proxy rejects by its own rules, with the messages for the client and for the log.
//!
//! Most programs do not show the text that they receive, so each rejection is logged, once a minute for each cause.
//! Only this module builds the proxy's own errors and counts closed connections, so none can be added without a
//! message.

mod closing;
mod denial;
mod request;
mod retries;
mod throttles;
mod unanswered;

pub use self::closing::{Closing, End};
pub use self::denial::Denial;
pub use self::request::{Refusable, Refusal};
pub use self::throttles::Client;
pub use self::unanswered::Unanswered;
