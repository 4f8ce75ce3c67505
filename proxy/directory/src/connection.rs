//! Serves one client connection, with the misbehaviour that the test's script asks for.

use std::collections::HashMap;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

use crate::answer::{Answer, NextStep, SessionState, Tls};
use crate::message;
use crate::script::{Behaviour, OnAccept, Request};
use crate::shared::{Announcement, Shared};
use crate::stream::Stream;
use bindproxy_codec::frame::{self, Peek};
use bindproxy_codec::{build, code, element, op};

/// The longest message that the directory reads.
const MAX_MESSAGE_BYTES: usize = 16 * 1024 * 1024;
/// Queue length for delayed answers. It bounds the memory that generated entries take when the client reads slowly.
const MAX_DELAYED_ANSWERS: usize = 8;
/// Time that a closing connection gives the client to close too. Closing at once could reset the connection and lose
/// the last answer.
const LINGER: Duration = Duration::from_millis(500);

/// The next step after a request.
enum SocketAction {
    Next,
    StartTls,
    Echo,
    Stall,
    Close,
    Reset,
}

/// Encoded messages to send.
struct Delivery {
    bytes: Vec<u8>,
    /// Pause after every byte.
    pace: Option<Duration>,
}

pub(crate) struct Connection {
    shared: Arc<Shared>,
    session: SessionState,
    /// Delayed answers; the connection reads further requests meanwhile.
    tasks: JoinSet<()>,
    delayed_sender: mpsc::Sender<Delivery>,
    pending: HashMap<u32, AbortHandle>,
    /// Answers to send after the answer to the next request.
    held: Vec<u8>,
}

/// Serves `stream` until one side closes it.
pub(crate) async fn serve(
    shared: Arc<Shared>,
    stream: Stream,
    ldaps: bool,
    announcements: broadcast::Receiver<Announcement>,
) {
    let number = shared.directory.lock().log_mut().count_connection();
    let tls = match (&shared.tls, &stream) {
        (Some(_), Stream::Tcp(_)) => Tls::Offered,
        _ => Tls::Unavailable,
    };
    let session = SessionState { connection: number, tls, ..SessionState::default() };
    let (delayed_sender, delayed_receiver) = mpsc::channel(MAX_DELAYED_ANSWERS);
    let connection = Connection {
        shared,
        session,
        tasks: JoinSet::new(),
        delayed_sender,
        pending: HashMap::new(),
        held: Vec::new(),
    };
    // An I/O error means that the client has gone.
    let _ = connection.run(stream, ldaps, delayed_receiver, announcements).await;
}

impl Connection {
    async fn run(
        mut self,
        mut stream: Stream,
        ldaps: bool,
        mut delayed_receiver: mpsc::Receiver<Delivery>,
        mut announcements: broadcast::Receiver<Announcement>,
    ) -> io::Result<()> {
        let mut script_changed = self.shared.script_changed.subscribe();
        loop {
            let on_accept = self.shared.script.lock().on_accept.clone();
            match on_accept {
                OnAccept::Serve => break,
                OnAccept::Say(bytes) => {
                    stream.write_all(&bytes).await?;
                    break;
                }
                OnAccept::Close => return Ok(()),
                OnAccept::Reset => {
                    stream.reset();
                    return Ok(());
                }
                OnAccept::Hang => changed(&mut script_changed).await,
            }
        }
        if ldaps {
            stream = self.handshake(stream).await?;
        }
        let mut buffer = Vec::new();
        loop {
            let action = match self.next_frame(&mut stream, &mut buffer).await? {
                Some(action) => action,
                None => {
                    self.wait(&mut stream, &mut buffer, &mut delayed_receiver, &mut announcements, &mut script_changed)
                        .await?
                }
            };
            let action = match action {
                SocketAction::Stall => stall(&mut announcements).await,
                action => action,
            };
            match action {
                SocketAction::Next | SocketAction::Stall => {}
                SocketAction::StartTls => stream = self.handshake(stream).await?,
                SocketAction::Echo => return echo(&mut stream).await,
                SocketAction::Close => return close(&mut stream).await,
                SocketAction::Reset => {
                    stream.reset();
                    return Ok(());
                }
            }
        }
    }

    async fn handshake(&mut self, stream: Stream) -> io::Result<Stream> {
        let (Some(config), Stream::Tcp(tcp)) = (self.shared.tls.clone(), stream) else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let tls = TlsAcceptor::from(config).accept(tcp).await?;
        self.session.tls = Tls::Active;
        Ok(Stream::Tls(Box::new(tls)))
    }

    /// Answers the first request in `buffer` if it is complete.
    async fn next_frame(&mut self, stream: &mut Stream, buffer: &mut Vec<u8>) -> io::Result<Option<SocketAction>> {
        let peek = match frame::peek(buffer, MAX_MESSAGE_BYTES) {
            Ok(Some(peek)) if buffer.len() >= peek.total => peek,
            Ok(_) => return Ok(None),
            Err(_) => {
                let notice = build::notice_of_disconnection(code::PROTOCOL_ERROR, "decoding error");
                self.write(stream, &notice, None).await?;
                return Ok(Some(SocketAction::Close));
            }
        };
        let rest = buffer.split_off(peek.total);
        let frame = std::mem::replace(buffer, rest);
        self.request(stream, &frame, &peek).await.map(Some)
    }

    /// Waits for the next event: new bytes, a delayed answer, an announcement, a changed script or the idle timeout.
    async fn wait(
        &mut self,
        stream: &mut Stream,
        buffer: &mut Vec<u8>,
        delayed_receiver: &mut mpsc::Receiver<Delivery>,
        announcements: &mut broadcast::Receiver<Announcement>,
        script_changed: &mut watch::Receiver<()>,
    ) -> io::Result<SocketAction> {
        let (idle, notice) = {
            let script = self.shared.script.lock();
            (script.close_idle_after, script.notice_when_idle)
        };
        let idle_timeout = async {
            match idle {
                Some(idle) => tokio::time::sleep(idle).await,
                None => pending().await,
            }
        };
        tokio::select! {
            read = stream.read_buf(buffer) => Ok(if read? == 0 { SocketAction::Close } else { SocketAction::Next }),
            Some(delivery) = delayed_receiver.recv() => {
                self.write(stream, &delivery.bytes, delivery.pace).await?;
                Ok(SocketAction::Next)
            }
            Some(_) = self.tasks.join_next(), if !self.tasks.is_empty() => Ok(SocketAction::Next),
            announcement = announcements.recv() => match announcement {
                Ok(Announcement::Notice(code)) => {
                    self.write(stream, &build::notice_of_disconnection(code, "going away"), None).await?;
                    Ok(SocketAction::Close)
                }
                Ok(Announcement::Close) => Ok(SocketAction::Close),
                Ok(Announcement::Reset) => Ok(SocketAction::Reset),
                Ok(Announcement::Say(bytes)) => {
                    stream.write_all(&bytes).await?;
                    stream.flush().await?;
                    Ok(SocketAction::Next)
                }
                Err(RecvError::Lagged(_)) => Ok(SocketAction::Next),
                Err(RecvError::Closed) => Ok(SocketAction::Close),
            },
            () = changed(script_changed) => Ok(SocketAction::Next),
            () = idle_timeout => {
                if notice {
                    self.write(stream, &build::notice_of_disconnection(code::UNAVAILABLE, "idle"), None).await?;
                }
                Ok(SocketAction::Close)
            }
        }
    }

    fn evaluate(&mut self, frame: &[u8], peek: &Peek) -> Answer {
        self.shared.directory.lock().handle(&mut self.session, frame, peek, self.shared.now())
    }

    fn log_unprocessed(&mut self, frame: &[u8], peek: &Peek, code: Option<u32>) {
        self.shared.directory.lock().log_unprocessed(&mut self.session, frame, peek, code, self.shared.now());
    }

    /// Processes a request whose answer will not be sent. Without `evaluated` it is only logged, so a failed bind does
    /// not count towards a lock.
    fn handle_without_answer(&mut self, frame: &[u8], peek: &Peek, evaluated: bool) {
        if evaluated {
            self.evaluate(frame, peek);
        } else {
            self.log_unprocessed(frame, peek, None);
        }
    }

    async fn request(&mut self, stream: &mut Stream, frame: &[u8], peek: &Peek) -> io::Result<SocketAction> {
        if peek.op == op::ABANDON_REQUEST {
            self.abandon(frame, peek);
        }
        let behaviour = {
            let mut script = self.shared.script.lock();
            if script.has_rules() { script.decide(&Request::read(frame, peek)) } else { None }
        };
        let id = peek.message_id;
        match behaviour.unwrap_or(Behaviour::Ordinary) {
            Behaviour::Ordinary => {
                let answer = self.evaluate(frame, peek);
                return self.reply(stream, answer, |bytes| bytes, None).await;
            }
            Behaviour::Silence { evaluated } => self.handle_without_answer(frame, peek, evaluated),
            Behaviour::Stall { evaluated } => {
                self.handle_without_answer(frame, peek, evaluated);
                return Ok(SocketAction::Stall);
            }
            Behaviour::Close { evaluated } => {
                self.handle_without_answer(frame, peek, evaluated);
                return Ok(SocketAction::Close);
            }
            Behaviour::Reset { evaluated } => {
                self.handle_without_answer(frame, peek, evaluated);
                return Ok(SocketAction::Reset);
            }
            Behaviour::Notice { evaluated, code } => {
                self.handle_without_answer(frame, peek, evaluated);
                let operation =
                    message::extended(code, "going away", Some(bindproxy_codec::oid::NOTICE_OF_DISCONNECTION), None);
                self.write(stream, &message::message(0, &operation, &[]), None).await?;
                return Ok(SocketAction::Close);
            }
            Behaviour::Garbage(bytes) => {
                self.log_unprocessed(frame, peek, None);
                stream.write_all(&bytes).await?;
                stream.flush().await?;
            }
            Behaviour::Delay(delay) => {
                let bytes = self.evaluate(frame, peek).messages.concat();
                self.reply_later(id, bytes, tokio::time::sleep(delay));
            }
            Behaviour::Hold(hold) => {
                let bytes = self.evaluate(frame, peek).messages.concat();
                self.reply_later(id, bytes, hold.enter());
            }
            Behaviour::Trickle(pace) => {
                let answer = self.evaluate(frame, peek);
                return self.reply(stream, answer, |bytes| bytes, Some(pace)).await;
            }
            Behaviour::AfterNext => {
                let answer = self.evaluate(frame, peek);
                self.held.extend(answer.messages.concat());
            }
            Behaviour::WrongIdFirst(wrong) => {
                let answer = self.evaluate(frame, peek);
                let first = answer.messages.first().and_then(|first| message::with_message_id(first, wrong));
                self.write(stream, &first.unwrap_or_default(), None).await?;
                return self.reply(stream, answer, |bytes| bytes, None).await;
            }
            Behaviour::Twice => {
                let answer = self.evaluate(frame, peek);
                return self.reply(stream, answer, |bytes| bytes.repeat(2), None).await;
            }
            Behaviour::LongLengths => {
                let answer = self.evaluate(frame, peek);
                return self.reply(stream, answer, |bytes| message::with_long_lengths(&bytes), None).await;
            }
            Behaviour::Result(result) => {
                self.log_unprocessed(frame, peek, Some(result.code));
                if !result.delay.is_zero() {
                    self.reply_later(id, result.message(id, peek.op), tokio::time::sleep(result.delay));
                    return Ok(SocketAction::Next);
                }
                let answer = Answer { messages: vec![result.message(id, peek.op)], then: NextStep::ReadRequest };
                return self.reply(stream, answer, |bytes| bytes, None).await;
            }
            Behaviour::Operations(operations) => {
                self.log_unprocessed(frame, peek, None);
                let messages = operations.iter().map(|operation| message::message(id, operation, &[])).collect();
                return self.reply(stream, Answer { messages, then: NextStep::ReadRequest }, |bytes| bytes, None).await;
            }
            Behaviour::Entries { count, octets, every } => {
                self.log_unprocessed(frame, peek, None);
                let handle = self.tasks.spawn(send_entries(self.delayed_sender.clone(), id, count, octets, every));
                self.pending.insert(id, handle);
            }
        }
        Ok(SocketAction::Next)
    }

    /// Sends an answer when `due` ends, unless the client abandons the operation before.
    fn reply_later(&mut self, id: u32, bytes: Vec<u8>, due: impl Future<Output = ()> + Send + 'static) {
        let delayed_sender = self.delayed_sender.clone();
        let handle = self.tasks.spawn(async move {
            due.await;
            // An error means that the connection is closed.
            let _ = delayed_sender.send(Delivery { bytes, pace: None }).await;
        });
        self.pending.insert(id, handle);
    }

    /// Sends an answer, then the answers that were deferred until this one.
    async fn reply(
        &mut self,
        stream: &mut Stream,
        answer: Answer,
        change: impl Fn(Vec<u8>) -> Vec<u8>,
        pace: Option<Duration>,
    ) -> io::Result<SocketAction> {
        let Answer { messages, then } = answer;
        if !messages.is_empty() {
            self.write(stream, &change(messages.concat()), pace).await?;
            let held = std::mem::take(&mut self.held);
            self.write(stream, &held, None).await?;
        }
        Ok(match then {
            NextStep::ReadRequest => SocketAction::Next,
            NextStep::StartTls => SocketAction::StartTls,
            NextStep::Close => SocketAction::Close,
            NextStep::Echo => SocketAction::Echo,
        })
    }

    async fn write(&mut self, stream: &mut Stream, bytes: &[u8], pace: Option<Duration>) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let long = self.shared.script.lock().long_lengths.then(|| message::with_long_lengths(bytes));
        let bytes = long.as_deref().unwrap_or(bytes);
        match pace {
            None => stream.write_all(bytes).await?,
            Some(pace) => {
                for byte in bytes {
                    stream.write_all(std::slice::from_ref(byte)).await?;
                    stream.flush().await?;
                    tokio::time::sleep(pace).await;
                }
            }
        }
        stream.flush().await
    }

    /// Cancels the pending answers of the operation that `frame` abandons.
    fn abandon(&mut self, frame: &[u8], peek: &Peek) {
        let mut rest = &frame[peek.op_offset..];
        let target = element::take(&mut rest).and_then(|element| element::integer(element.body));
        let task = target.ok().and_then(|id| self.pending.remove(&u32::try_from(id).ok()?));
        if let Some(task) = task {
            task.abort();
        }
    }
}

/// Waits until the script changes.
async fn changed(script: &mut watch::Receiver<()>) {
    if script.changed().await.is_err() {
        pending().await
    }
}

/// Waits for an announcement that ends the connection, and ignores everything else.
async fn stall(announcements: &mut broadcast::Receiver<Announcement>) -> SocketAction {
    loop {
        match announcements.recv().await {
            Ok(Announcement::Close) | Err(RecvError::Closed) => return SocketAction::Close,
            Ok(Announcement::Reset) => return SocketAction::Reset,
            Ok(Announcement::Notice(_) | Announcement::Say(_)) | Err(RecvError::Lagged(_)) => {}
        }
    }
}

async fn echo(stream: &mut Stream) -> io::Result<()> {
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let read = stream.read(&mut buffer).await?;
        if read == 0 {
            return Ok(());
        }
        stream.write_all(&buffer[..read]).await?;
        stream.flush().await?;
    }
}

async fn close(stream: &mut Stream) -> io::Result<()> {
    stream.shutdown().await?;
    let mut rest = [0; 1024];
    let drained = async { while stream.read(&mut rest).await.is_ok_and(|read| read > 0) {} };
    // A client that is still connected after the timeout gets a reset.
    let _ = tokio::time::timeout(LINGER, drained).await;
    Ok(())
}

async fn send_entries(delayed_sender: mpsc::Sender<Delivery>, id: u32, count: u64, bytes: usize, every: Duration) {
    let value = vec![b'x'; bytes];
    for number in 0..count {
        let name = format!("cn=entry-{number},{}", crate::entry::BASE);
        let operation = message::search_entry(&name, &[("description".to_owned(), vec![value.clone()])]);
        let bytes = message::message(id, &operation, &[]);
        if delayed_sender.send(Delivery { bytes, pace: None }).await.is_err() {
            return;
        }
        if !every.is_zero() {
            tokio::time::sleep(every).await;
        }
    }
    let done = message::message(id, &message::result(op::SEARCH_RESULT_DONE, 0, b"", b"", b""), &[]);
    // An error means that the connection is closed.
    let _ = delayed_sender.send(Delivery { bytes: done, pace: None }).await;
}
