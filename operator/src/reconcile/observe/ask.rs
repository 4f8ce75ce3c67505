//! Requests `/statusz` from a pod, with limits on time and size.

use std::error::Error as _;
use std::net::SocketAddr;
use std::time::Duration;

use bindproxy_status::PodStatus;
use http_body_util::{BodyExt as _, Empty, LengthLimitError, Limited};
use hyper::body::Bytes;
use hyper::{Request, header};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::reconcile::observation::PodAnswer;
use crate::reconcile::validated::ADMIN_PORT;

/// The time for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest answer in bytes. With 16 directory servers and 14 peers, a pod needs less than a tenth of it.
const MAX_ANSWER_BYTES: usize = 256 * 1024;
/// A second attempt, because the first may fail by a single lost packet.
const ATTEMPTS: usize = 2;

/// The reason why a pod did not answer. The text becomes part of the status, so it must be the same each time and
/// contain no address. Otherwise every poll of that pod could rewrite the status.
#[derive(Debug, thiserror::Error)]
enum AskError {
    #[error("no answer within {} s", REQUEST_TIMEOUT.as_secs())]
    Timeout,
    #[error("cannot connect: {0}")]
    Connect(std::io::ErrorKind),
    #[error("the connection was lost; in a service mesh, exclude port {ADMIN_PORT} from it")]
    Broken(#[source] hyper::Error),
    #[error("the answer has HTTP status {0}")]
    Status(u16),
    #[error("the answer is longer than {MAX_ANSWER_BYTES} bytes")]
    TooLong,
    #[error("the answer is not the status of a proxy")]
    NotAStatus(#[source] serde_json::Error),
}

pub(super) async fn ask(address: SocketAddr) -> PodAnswer {
    ask_within(address, REQUEST_TIMEOUT).await
}

async fn ask_within(address: SocketAddr, limit: Duration) -> PodAnswer {
    let mut last = AskError::Timeout;
    for _ in 0..ATTEMPTS {
        match tokio::time::timeout(limit, ask_once(address)).await {
            Ok(Ok(status)) => return PodAnswer::Status(Box::new(status)),
            Ok(Err(error)) => last = error,
            Err(_) => last = AskError::Timeout,
        }
    }
    tracing::debug!(%address, error = %last, cause = last.source().map(tracing::field::display), "a pod did not answer");
    PodAnswer::NoAnswer(last.to_string())
}

async fn ask_once(address: SocketAddr) -> Result<PodStatus, AskError> {
    let stream = TcpStream::connect(address).await.map_err(|error| AskError::Connect(error.kind()))?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(AskError::Broken)?;
    // Both futures are polled here, so that the timeout cancels both and leaves no task behind.
    let exchange = exchange(&mut sender, address);
    let connection = async {
        let ended = connection.await;
        // The exchange reports the result, even if the connection closes first.
        if let Err(error) = ended {
            tracing::trace!(%address, %error, "the connection to a pod broke");
        }
        std::future::pending().await
    };
    tokio::select! {
        answer = exchange => answer,
        never = connection => never,
    }
}

async fn exchange(
    sender: &mut hyper::client::conn::http1::SendRequest<Empty<Bytes>>,
    address: SocketAddr,
) -> Result<PodStatus, AskError> {
    let mut request = Request::new(Empty::new());
    *request.uri_mut() = hyper::Uri::from_static("/statusz");
    // Formats IPv6 addresses with brackets.
    if let Ok(host) = header::HeaderValue::from_str(&address.to_string()) {
        request.headers_mut().insert(header::HOST, host);
    }
    let response = sender.send_request(request).await.map_err(AskError::Broken)?;
    if !response.status().is_success() {
        return Err(AskError::Status(response.status().as_u16()));
    }
    let body = Limited::new(response.into_body(), MAX_ANSWER_BYTES).collect().await.map_err(body_error)?;
    serde_json::from_slice(&body.to_bytes()).map_err(AskError::NotAStatus)
}

fn body_error(error: Box<dyn std::error::Error + Send + Sync>) -> AskError {
    match error.downcast::<hyper::Error>() {
        Ok(error) => AskError::Broken(*error),
        Err(error) => {
            debug_assert!(error.is::<LengthLimitError>(), "{error}");
            AskError::TooLong
        }
    }
}

#[cfg(test)]
mod tests;
