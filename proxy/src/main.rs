//! The `bindproxy` program: parses the command line and runs the command.

use std::alloc::System;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use bindproxy::cli::ask::{self, Verb};
use bindproxy::cli::{
    self, BypassArgs, Cli, Command, ExplainArgs, ExplainSearchArgs, FlushArgs, OffendersArgs, Outcome, ReportArgs,
    connectivity, termination_log,
};
use bindproxy::config::{self, LogLevel};
use bindproxy::demo;
use bindproxy::server::run::{self, RunError};
use bindproxy_client::joined_name;
use bindproxy_process::journal;
use zeroizing_alloc::ZeroAlloc;

/// Wipes memory when it is freed. Passwords and their hashes pass through many buffers, also those of the TLS library.
#[global_allocator]
static ALLOCATOR: ZeroAlloc<System> = ZeroAlloc(System);

fn main() -> ExitCode {
    bindproxy_process::core_dumps::disable();
    let cli = match bindproxy_process::environment::parse::<Cli>() {
        Ok(cli) => cli,
        Err(error) => {
            termination_log::of_bad_arguments(&error);
            error.exit();
        }
    };
    match dispatch(&cli) {
        Ok(outcome) => outcome.into(),
        // The next program closed the pipe, as in `bindproxy man | head`. This is not an error.
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            // If stderr is closed, the exit status still shows the failure.
            let _ = writeln!(io::stderr(), "{}", journal::as_error(&format!("bindproxy: {error:#}")));
            Outcome::Fault.into()
        }
    }
}

fn dispatch(cli: &Cli) -> anyhow::Result<Outcome> {
    // Do not lock stdout: while the proxy runs, another thread writes audit events to it.
    let mut out = io::stdout();
    match &cli.command {
        Command::Init(arguments) => cli::init::run(arguments, &mut out, &mut io::stderr()),
        Command::Cluster(command) => cli::cluster::run(command, &mut out, &mut io::stderr()),
        Command::Run(arguments) => run(cli, arguments),
        Command::Check(arguments) => {
            let overrides = (&arguments.member).into();
            let files = arguments.files.paths();
            if let Some(warning) = arguments.files.warning() {
                writeln!(io::stderr(), "warning: {warning}")?;
            }
            let outcome = cli::check(&files, arguments, &mut out, &mut io::stderr().lock())?;
            if outcome != Outcome::Done || !arguments.connect {
                return Ok(outcome);
            }
            connectivity::check(&config::load_with(&files, &overrides)?, &mut out)
        }
        Command::Reload(arguments) => cli::reload::run(arguments, &mut out),
        Command::Demo(arguments) => demo(cli, arguments),
        Command::Status(admin) => ask::run_verb(&Verb::Status, admin, &mut out),
        Command::Offenders(OffendersArgs { limit, locked, admin }) => {
            let verb = if *locked { Verb::Locked } else { Verb::Offenders { limit: *limit } };
            ask::run_verb(&verb, admin, &mut out)
        }
        Command::Sprays(admin) => ask::run_verb(&Verb::Sprays, admin, &mut out),
        Command::Report(ReportArgs { days, admin }) => ask::run_verb(&Verb::Report { days: *days }, admin, &mut out),
        Command::Explain(ExplainArgs { name, admin }) => {
            ask::run_verb(&Verb::Explain { name: joined_name(name) }, admin, &mut out)
        }
        Command::ExplainSearch(arguments) => {
            let ExplainSearchArgs { base, identity, filter, attributes, admin } = arguments.clone();
            ask::run_verb(&Verb::ExplainSearch { base, filter, attributes, identity }, &admin, &mut out)
        }
        Command::Flush(FlushArgs { name, all, admin }) => {
            let verb = if *all { Verb::FlushAll } else { Verb::Flush { name: joined_name(name) } };
            ask::run_verb(&verb, admin, &mut out)
        }
        Command::Bypass(BypassArgs { length, end, admin }) => {
            let length = if *end { Duration::ZERO } else { *length };
            ask::run_verb(&Verb::Bypass { length, expected: Vec::new() }, admin, &mut out)
        }
        Command::Probe(arguments) => {
            writeln!(out, "{}", bindproxy::cli::probe::probe(arguments)?)?;
            Ok(Outcome::Done)
        }
        Command::Completions { shell } => {
            cli::completions(*shell, &mut out);
            Ok(Outcome::Done)
        }
        Command::Man => {
            cli::man(&mut out)?;
            Ok(Outcome::Done)
        }
        Command::Schema { reference } => {
            let text = if *reference { bindproxy::config::reference_text() } else { bindproxy::config::schema_text() };
            write!(out, "{text}")?;
            Ok(Outcome::Done)
        }
    }
}

fn demo(cli: &Cli, arguments: &cli::DemoArgs) -> anyhow::Result<Outcome> {
    // The demo writes to stdout, and log messages would interrupt it.
    bindproxy_process::logging::init(cli.log_format, cli.log_level.unwrap_or(LogLevel::Error))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (out, colours) = (&mut io::stdout(), demo::colours_on_stdout());
    match &arguments.part {
        None => {
            let once = arguments.once || !io::stdin().is_terminal();
            let options = demo::Options { listen: arguments.listen, admin: arguments.admin_listen, once };
            runtime.block_on(demo::run(options, demo::stop_signal(), out, colours))?;
        }
        Some(cli::DemoPart::Directory { listen }) => {
            runtime.block_on(demo::serve_directory(*listen, demo::stop_signal(), out, colours))?;
        }
        Some(cli::DemoPart::Config) => out.write_all(demo::Addresses::USUAL.configuration().as_bytes())?,
        Some(cli::DemoPart::Login { server, password, times, tls, ca }) => {
            let tls = tls.then(|| cli::probe::ldaps(server, ca.as_deref())).transpose()?;
            runtime.block_on(demo::log_in(server, tls.as_ref(), password, *times, out, colours))?;
        }
    }
    Ok(Outcome::Done)
}

fn run(cli: &Cli, arguments: &cli::RunArgs) -> anyhow::Result<Outcome> {
    let ended = run_logging(cli, arguments);
    let told = match &ended {
        Ok((_, told)) => told.clone(),
        Err(error) => format!("bindproxy: {error:#}\n"),
    };
    if let Some(file) = arguments.termination_log.as_deref().filter(|_| !told.is_empty()) {
        termination_log::write(file, &told);
    }
    ended.map(|(outcome, _)| outcome)
}

/// Runs the proxy. Returns the outcome, and the error text that was written to stderr.
fn run_logging(cli: &Cli, arguments: &cli::RunArgs) -> anyhow::Result<(Outcome, String)> {
    let level = cli.log_level.unwrap_or(LogLevel::Info);
    let log = bindproxy_process::logging::init(cli.log_format, level)?;
    let log = cli.log_level.is_none().then_some(log);
    let workers = arguments.workers.map(|workers| usize::from(workers.get()));
    let files = arguments.files.paths();
    if let Some(warning) = arguments.files.warning() {
        tracing::warn!("{warning}");
    }
    match run::run(&files, &(&arguments.member).into(), workers, arguments.require_directory, log) {
        Ok(()) => Ok((Outcome::Done, String::new())),
        Err(RunError::Configuration(problems)) => {
            let mut told = Vec::new();
            cli::write_problems(&files, &problems, &mut told)?;
            let told = String::from_utf8_lossy(&told).into_owned();
            // If stderr is closed, the exit status and the termination log still show the error.
            let _ = io::stderr().lock().write_all(journal::as_error(&told).as_bytes());
            Ok((Outcome::BadConfiguration, told))
        }
        Err(error) => Err(error.into()),
    }
}

fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}
