//! `bindproxy init`: inspects a directory, and writes a configuration that protects its accounts.
//!
//! The steps run in this order so that bad input costs as little as possible: local files are checked before any
//! connection, and every server is trusted before the password is read.

mod arguments;
mod base_dns;
mod existing_files;
mod host_file;
mod inputs;
mod inspect;
mod manifest;
mod report;
mod self_signed;
mod servers;
mod setup;
mod trust;

use std::io::Write;
use std::sync::Arc;

use anyhow::Context as _;
use bindproxy_terminal::lines;

pub use self::arguments::InitArgs;
use self::inputs::{Inputs, Platform};
use super::Outcome;
use super::error::InitError;
use super::output::Output;
use crate::clock::Clock;
use crate::directory_server::connection::connect::Dialer;

/// Runs `init`. After an error, no file has been written.
pub fn run(arguments: &InitArgs, out: &mut impl Write, err: &mut impl Write) -> anyhow::Result<Outcome> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting")?;
    match runtime.block_on(init(arguments, err)) {
        Ok(report) => {
            out.write_all(lines(&report).as_bytes())?;
            Ok(Outcome::Done)
        }
        Err(error) => {
            writeln!(err, "bindproxy init: {}\nNo files were written.", lines(&error.to_string()))?;
            Ok(error.outcome())
        }
    }
}

async fn init(arguments: &InitArgs, err: &mut impl Write) -> Result<String, InitError> {
    let inputs = Inputs::read(arguments)?;
    let output = Output::at(&arguments.output, &inputs.platform)?;
    output.reject_existing(&inputs)?;
    let dialer = Arc::new(Dialer::new(Clock::start()));
    let servers = trust::verify(&dialer, &inputs).await?;
    output.reject_existing_pins(&servers)?;
    let login = inputs.login(err)?;
    let inspection = inspect::inspect(&dialer, inputs, servers, login).await?;
    let setup = &inspection.setup;
    let next_steps = match &setup.inputs.platform {
        Platform::Host(listening) => {
            output.write(&host_file::files(setup, listening, output.layout), host_file::verify)?;
            host_file::next_steps(setup, listening, &output)
        }
        Platform::Kubernetes(name) => {
            output.write(&manifest::files(setup, name), |_| Ok(()))?;
            manifest::next_steps(setup, name, &output)
        }
    };
    Ok(report::text(&inspection, &next_steps))
}
