//! Everything that the proxy refuses by a rule of its own, with the words for the client and for the log.
//!
//! Most programs do not show the text that they get, so each refusal is logged, once a minute for each cause. Only this
//! module builds an error of the proxy's own or counts the end of a connection, so none can be added without its words.

mod closing;
mod denial;
mod request;
mod retries;
mod throttles;
mod unanswered;

pub use self::closing::{Closing, End};
pub use self::denial::Denial;
pub use self::request::Refusal;
pub use self::throttles::Client;
pub use self::unanswered::Unanswered;
