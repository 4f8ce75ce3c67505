//! `bindproxy reload`.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use bindproxy_client::{Answer, AskError, Form};
use bindproxy_help_desk::api::ReloadRequest;
use bindproxy_help_desk::text;
use bindproxy_process::journal;

use super::ask::{self, RunningProxy};
use super::{Outcome, ReloadArgs};
use crate::server::reload_socket;

/// How long to wait for the proxy to load a new admin token. Longer than the interval at which a proxy checks its
/// files.
const WAIT_FOR_NEW_TOKEN: Duration = Duration::from_secs(4);

pub fn run(ReloadArgs { force, admin }: &ReloadArgs, out: &mut impl Write) -> anyhow::Result<Outcome> {
    let form = ask::form(admin.output, false)?;
    let answer = match reload_socket::path() {
        Some(socket) if admin.admin.is_none() => by_socket(&socket, *force, form)?,
        Some(_) | None => match ask::find_proxy(Some("reload"), admin)? {
            Some(proxy) => by_admin_port(&proxy, *force, form)?,
            None => return Ok(Outcome::BadConfiguration),
        },
    };
    if answer.is_good || form == Form::Json {
        out.write_all(answer.text.as_bytes())?;
    } else {
        io::stderr().write_all(journal::as_error(&answer.text).as_bytes())?;
    }
    Ok(if answer.is_good { Outcome::Done } else { Outcome::Fault })
}

fn by_socket(socket: &Path, force: bool, form: Form) -> anyhow::Result<Answer> {
    let report = reload_socket::ask(socket, ReloadRequest { force })
        .with_context(|| format!("{}: no proxy answers at {}", reload_socket::VARIABLE, socket.display()))?;
    let text = if form == Form::Json {
        bindproxy_terminal::json(&format!("{}\n", serde_json::to_string_pretty(&report)?))
    } else {
        text::reload(&report)
    };
    Ok(Answer { text, is_good: report.rejection.is_none() })
}

pub(super) fn by_admin_port(proxy: &RunningProxy, force: bool, form: Form) -> anyhow::Result<Answer> {
    let send = async |stream, host: &str, token: Option<&str>| {
        bindproxy_client::reload(stream, host, token, force, form).await
    };
    let mut answer = proxy.exchange(send)?;
    // The reload may be for a new token that the proxy has not noticed yet.
    if let Err(AskError::NoToken(_)) = answer {
        std::thread::sleep(WAIT_FOR_NEW_TOKEN);
        answer = proxy.exchange(send)?;
    }
    answer.map_err(|error| proxy.explained(error))
}
