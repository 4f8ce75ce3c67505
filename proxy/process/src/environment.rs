//! Reads environment variables. An empty one counts as unset, because a template such as a Compose file writes `NAME=`
//! for a variable that has no value.

use std::ffi::{OsStr, OsString};

use clap::{Command, Parser};

pub fn value(name: impl AsRef<OsStr>) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.as_encoded_bytes().trim_ascii().is_empty())
}

/// Returns true if this process runs in a Kubernetes pod.
pub fn is_pod() -> bool {
    value("KUBERNETES_SERVICE_HOST").is_some()
}

/// Parses the command line of this process.
pub fn parse<T: Parser>() -> Result<T, clap::Error> {
    let mut command = without_empty_variables(T::command());
    let matches = command.try_get_matches_from_mut(std::env::args_os())?;
    T::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

fn without_empty_variables(command: Command) -> Command {
    let is_empty = |name: &OsStr| std::env::var_os(name).is_some() && value(name).is_none();
    command
        .mut_args(|argument| if argument.get_env().is_some_and(is_empty) { argument.env(None) } else { argument })
        .mut_subcommands(without_empty_variables)
}
