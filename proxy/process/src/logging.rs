//! Sets up the log on stderr, with one event on each line, and escapes untrusted text.

use std::error::Error;
use std::fmt;
use std::io::{self, IsTerminal as _, Write};

use bindproxy_config::LogLevel;
use bindproxy_terminal::{self as terminal, needs_escaping};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::subscriber::set_global_default;
use tracing_subscriber::field::{RecordFields, VisitOutput as _};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::{DefaultVisitor, Writer};
use tracing_subscriber::fmt::{FormatFields, MakeWriter};
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::{Registry, fmt as layers, reload};

use crate::journal;

/// The format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoggingError {
    #[error("the log is set up already")]
    AlreadySetUp,
}

/// Changes the log at runtime.
#[derive(Clone, Debug)]
pub struct LogHandle {
    filter: reload::Handle<Targets, Registry>,
}

impl LogHandle {
    /// Logs events of this level and more severe ones from now on.
    pub fn set_level(&self, level: LogLevel) {
        // Fails only if the subscriber is gone, and with it the log.
        let _ = self.filter.reload(filter(level));
    }
}

/// Sets up the log of the process on stderr. The default format is text on a terminal, and JSON otherwise.
pub fn init(format: Option<LogFormat>, level: LogLevel) -> Result<LogHandle, LoggingError> {
    let terminal = io::stderr().is_terminal();
    let format = format.unwrap_or(if terminal { LogFormat::Text } else { LogFormat::Json });
    let output = if terminal {
        Output::Terminal
    } else if journal::is_stderr() {
        Output::Journal
    } else {
        Output::Other
    };
    let (subscriber, handle) = subscriber(format, level, output, io::stderr);
    set_global_default(subscriber).map_err(|_| LoggingError::AlreadySetUp)?;
    Ok(handle)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Output {
    Terminal,
    Journal,
    Other,
}

fn subscriber<W>(
    format: LogFormat,
    level: LogLevel,
    output: Output,
    writer: W,
) -> (impl tracing::Subscriber + Send + Sync, LogHandle)
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let colours = output == Output::Terminal;
    let (filter, handle) = reload::Layer::new(filter(level));
    let events =
        layers::layer().with_writer(OneLine { writer, format, colours, is_journal: output == Output::Journal });
    let events = match format {
        LogFormat::Text => events.with_ansi(colours).with_target(false).fmt_fields(QuotedFields).boxed(),
        LogFormat::Json => events.json().flatten_event(true).with_span_list(false).boxed(),
    };
    (tracing_subscriber::registry().with(filter).with(events), LogHandle { filter: handle })
}

/// Returns the filter for a level. Libraries log only warnings and errors, except at `trace`.
fn filter(level: LogLevel) -> Targets {
    let ours = match level {
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    };
    let theirs = match level {
        LogLevel::Error | LogLevel::Trace => ours,
        LogLevel::Warn | LogLevel::Info | LogLevel::Debug => LevelFilter::WARN,
    };
    Targets::new().with_target("bindproxy", ours).with_default(theirs)
}

/// Writes the fields of the text format, with quotes around a value of several words. Without them, a client that binds
/// as `alice source=10.0.0.9` would add a second `source` to the line, and put the blame on that address.
#[derive(Debug)]
struct QuotedFields;

impl<'w> FormatFields<'w> for QuotedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut visitor = QuotingVisitor(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct QuotingVisitor<'w>(DefaultVisitor<'w>);

impl Visit for QuotingVisitor<'_> {
    /// The library puts every `&str` in quotes.
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_str(field, &value.to_string());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        if text.contains(|character: char| character.is_whitespace() || character == '"') {
            self.0.record_str(field, &text);
        } else {
            self.0.record_debug(field, value);
        }
    }
}

/// Escapes line breaks and control characters in an event, so that text from a client or a directory cannot imitate
/// another event or change the terminal.
#[derive(Debug)]
struct OneLine<W> {
    writer: W,
    format: LogFormat,
    colours: bool,
    is_journal: bool,
}

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for OneLine<W> {
    type Writer = OneLineWriter<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        OneLineWriter { writer: self.writer.make_writer(), format: self.format, colours: self.colours, prefix: "" }
    }

    fn make_writer_for(&'a self, event: &tracing::Metadata<'_>) -> Self::Writer {
        let prefix = if self.is_journal { journal::prefix(*event.level()) } else { "" };
        OneLineWriter { prefix, ..self.make_writer() }
    }
}

#[derive(Debug)]
struct OneLineWriter<W> {
    writer: W,
    format: LogFormat,
    colours: bool,
    prefix: &'static str,
}

impl<W: Write> Write for OneLineWriter<W> {
    /// Expects a whole event in each call, which is how the formatter writes them.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let body = text.strip_suffix('\n').unwrap_or(&text);
        if body.contains(needs_escaping) {
            let line = match self.format {
                LogFormat::Text => escaped_line(body, self.colours),
                LogFormat::Json => terminal::json(body) + "\n",
            };
            self.writer.write_all([self.prefix, &line].concat().as_bytes())?;
        } else {
            // Use a single write, or the lines of two threads could interleave.
            self.writer.write_all(&[self.prefix.as_bytes(), event].concat())?;
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

/// Returns the event as one escaped line. Colours are kept: they come from the formatter, and those in a field are
/// harmless.
fn escaped_line(body: &str, colours: bool) -> String {
    let mut line = String::with_capacity(body.len() + 32);
    for (at, character) in body.char_indices() {
        match character {
            '\u{1b}' if colours && is_colour(&body[at + 1..]) => line.push(character),
            character if needs_escaping(character) => line += &terminal::whole(character.encode_utf8(&mut [0; 4])),
            character => line.push(character),
        }
    }
    line.push('\n');
    line
}

/// Returns whether the text after an escape character only selects a colour or weight (ECMA-48 SGR).
fn is_colour(rest: &str) -> bool {
    let Some(parameters) = rest.strip_prefix('[') else { return false };
    parameters.trim_start_matches(|character: char| character.is_ascii_digit() || character == ';').starts_with('m')
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use tracing::subscriber::with_default;

    use super::*;

    #[derive(Clone, Default)]
    struct Captured(Arc<Mutex<Vec<u8>>>);

    impl Write for Captured {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Captured {
        fn lines(&self) -> Vec<String> {
            String::from_utf8(self.0.lock().clone()).expect("UTF-8").lines().map(str::to_owned).collect()
        }
    }

    fn log(format: LogFormat, level: LogLevel, events: impl FnOnce(&LogHandle)) -> Vec<String> {
        let captured = Captured::default();
        let writer = captured.clone();
        let (subscriber, handle) = subscriber(format, level, Output::Other, move || writer.clone());
        with_default(subscriber, || events(&handle));
        captured.lines()
    }

    #[test]
    fn a_line_break_in_a_field_does_not_end_the_event() {
        for format in [LogFormat::Text, LogFormat::Json] {
            let lines = log(format, LogLevel::Info, |_| {
                let forged = "x\n2026-01-01T00:00:00Z  INFO forged\r\u{7}\u{1b}[31m";
                tracing::info!(diagnostic = %forged, "the directory said: {forged}");
            });
            assert_eq!(lines.len(), 1, "{lines:?}");
            assert!(!lines[0].chars().any(char::is_control), "{lines:?}");
        }
    }

    #[test]
    fn a_value_cannot_add_a_field_to_a_line_of_text() {
        for (name, written) in [
            ("uid=alice,dc=corp", "uid=alice,dc=corp"),
            ("alice source=10.0.0.9", r#""alice source=10.0.0.9""#),
            (r#"a" source="10.0.0.9"#, r#""a\" source=\"10.0.0.9""#),
            (r#""alice"#, r#""\"alice""#),
        ] {
            let lines = log(LogFormat::Text, LogLevel::Info, |_| {
                tracing::info!(%name, source = %"10.0.0.7", "bind refused");
            });
            assert!(lines[0].ends_with(&format!(" bind refused name={written} source=10.0.0.7")), "{lines:?}");
        }
    }

    #[test]
    fn an_escaped_json_event_is_still_json() {
        let forged = "a\u{202e}b\u{2028}\u{7f}";
        let lines = log(LogFormat::Json, LogLevel::Info, |_| tracing::info!(diagnostic = forged));
        assert!(lines[0].is_ascii(), "{lines:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&lines[0]).expect("JSON")["diagnostic"], forged);
    }

    #[test]
    fn on_a_terminal_color_codes_are_kept_and_other_escape_sequences_are_not() {
        let event = "\u{1b}[32m INFO\u{1b}[0m x\u{1b}]0;title\u{7}\u{1b}[2J";
        let kept = "\u{1b}[32m INFO\u{1b}[0m x\\u{1b}]0;title\\u{7}\\u{1b}[2J\n";
        assert_eq!(escaped_line(event, true), kept);
        assert!(!escaped_line(event, false).contains('\u{1b}'));
    }

    #[test]
    fn json_events_are_objects_with_their_fields_at_the_top_level() {
        let lines = log(LogFormat::Json, LogLevel::Info, |_| {
            let name = "~1a2b3c4d";
            tracing::warn!(name = %name, code = 49, "refused");
        });
        let event: serde_json::Value = serde_json::from_str(&lines[0]).expect("JSON");
        assert_eq!(
            (event["level"].as_str(), event["message"].as_str(), event["name"].as_str(), event["code"].as_u64()),
            (Some("WARN"), Some("refused"), Some("~1a2b3c4d"), Some(49))
        );
        assert!(event["timestamp"].as_str().is_some_and(|time| time.ends_with('Z')));
    }

    #[test]
    fn the_level_changes_while_the_log_is_in_use() {
        let lines = log(LogFormat::Text, LogLevel::Info, |handle| {
            tracing::debug!("one");
            handle.set_level(LogLevel::Debug);
            tracing::debug!("two");
            handle.set_level(LogLevel::Error);
            tracing::warn!("three");
        });
        assert_eq!(lines.len(), 1);
        assert!(lines[0].contains("two"));
    }

    #[test]
    fn libraries_log_only_warnings_and_errors_except_at_trace() {
        let chatter = || {
            tracing::debug!(target: "rustls::client", "library debug");
            tracing::warn!(target: "rustls::client", "library warn");
            tracing::debug!("own debug");
        };
        assert_eq!(log(LogFormat::Text, LogLevel::Debug, |_| chatter()).len(), 2);
        assert_eq!(log(LogFormat::Text, LogLevel::Trace, |_| chatter()).len(), 3);
        assert_eq!(log(LogFormat::Text, LogLevel::Error, |_| chatter()).len(), 0);
    }
}
