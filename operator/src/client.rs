use std::time::Duration;

use kube::client::ClientBuilder;
use kube::{Client, Config};
use tower::timeout::TimeoutLayer;

/// The API server must begin its answer within this time. Without the limit, a request on a dead connection hangs for
/// 15 minutes, until the kernel gives up.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Connects to the API server of the cluster that it runs in, or to that of `KUBECONFIG`.
pub async fn client() -> Result<Client, kube::Error> {
    let config = Config::infer().await.map_err(kube::Error::InferConfig)?;
    with_timeout(config, ANSWER_TIMEOUT)
}

/// Limits only the time until an answer begins, since a watch is one endless answer. The reconcile as a whole has its
/// own limit.
///
/// The client must not retry 429 and 503 by itself: an API server returns them while it starts, and the client's pauses
/// double up to 1000 s, so watches would miss changes for minutes. Watches and reconciles have their own retries.
fn with_timeout(mut config: Config, limit: Duration) -> Result<Client, kube::Error> {
    config.default_retry = false;
    Ok(ClientBuilder::try_from(config)?.with_layer(&TimeoutLayer::new(limit)).build())
}

#[cfg(test)]
mod tests {
    use futures_util::TryStreamExt as _;
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::Api;
    use kube::api::WatchParams;
    use kube::core::WatchEvent;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// A generous timeout that only detects a hung test.
    const PATIENCE: Duration = Duration::from_secs(60);

    /// An API server that accepts one connection, reads a request and then runs `then`.
    async fn config_maps<F: Future<Output = ()> + Send>(
        limit: Duration,
        then: impl FnOnce(TcpStream) -> F + Send + 'static,
    ) -> Api<ConfigMap> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let uri = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
            }
            then(stream).await;
        });
        Api::namespaced(with_timeout(Config::new(uri), limit).unwrap(), "mail")
    }

    #[tokio::test]
    async fn a_request_without_an_answer_times_out() {
        let api = config_maps(Duration::from_millis(200), async |mut stream| {
            // The client must close the connection, because an answer is still due on it.
            assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
        })
        .await;
        let asked = tokio::time::timeout(PATIENCE, api.get_opt("corp-config")).await;
        let error = asked.expect("the limit").expect_err("nobody answered");
        let message = crate::reconcile::failure::chain(&error);
        assert!(message.contains("timed out"), "{message}");
    }

    #[tokio::test]
    async fn the_timeout_does_not_end_a_silent_watch() {
        let (release, released) = tokio::sync::oneshot::channel();
        let api = config_maps(PATIENCE, async |mut stream| {
            let event = r#"{"type":"ADDED","object":{"metadata":{"name":"corp-config","namespace":"mail"}}}"#;
            let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n";
            stream.write_all(head.as_bytes()).await.unwrap();
            released.await.unwrap();
            stream.write_all(format!("{event}\n").as_bytes()).await.unwrap();
        })
        .await;
        let mut events = Box::pin(api.watch(&WatchParams::default(), "1").await.unwrap());
        tokio::time::pause();
        let early = tokio::time::timeout(2 * PATIENCE, events.try_next()).await;
        assert!(early.is_err(), "{early:?}");
        tokio::time::resume();
        release.send(()).unwrap();
        let event = events.try_next().await.unwrap();
        assert!(matches!(event, Some(WatchEvent::Added(_))), "{event:?}");
    }
}
