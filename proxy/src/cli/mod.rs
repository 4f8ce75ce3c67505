//! Defines the command line, and implements the commands `check` and `completions`.

use std::ffi::OsString;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use bindproxy_process::logging::LogFormat;
use clap::{Args, CommandFactory as _, Parser, Subcommand, ValueEnum};

use crate::config::{self, LogLevel, Overrides, overrides};

pub mod ask;
pub mod cluster;
mod config_files;
pub mod connectivity;
mod error;
pub mod init;
mod manual;
mod output;
mod ownership;
pub mod probe;
mod quote;
pub mod reload;
mod service_user;
mod standalone;
pub mod termination_log;

pub use config_files::ConfigFiles;
pub use manual::man;

/// LDAP proxy that prevents account lockouts caused by old passwords.
#[derive(Clone, Debug, Parser)]
#[command(name = "bindproxy", version, arg_required_else_help = true)]
pub struct Cli {
    /// Log format on stderr [default: text on a terminal, otherwise json].
    #[arg(long, global = true, value_enum, env = "BINDPROXY_LOG_FORMAT", value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,
    /// Minimum severity to log; overrides logging.level in the configuration.
    #[arg(long, global = true, value_enum, env = "BINDPROXY_LOG_LEVEL", value_name = "LEVEL")]
    pub log_level: Option<LogLevel>,
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Inspect a directory, and write a configuration that protects its accounts.
    Init(init::InitArgs),
    /// Add, update, or remove a host of this proxy's cluster, or rotate its keys.
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// Run the proxy until SIGTERM or SIGINT; SIGHUP reloads the configuration.
    Run(RunArgs),
    /// Validate a configuration, and print its hash or a list of problems.
    Check(CheckArgs),
    /// Reload the configuration of a running proxy; exits with 1 if it is not applied.
    Reload(ReloadArgs),
    /// Demonstrate the effect of an old password with and without the proxy, using a built-in directory.
    Demo(DemoArgs),
    /// Show a running proxy's upstreams, relays, connections, and cache.
    Status(AdminArgs),
    /// List the devices that keep sending incorrect passwords to any cluster member.
    Offenders(OffendersArgs),
    /// Show password spraying attacks, and the accounts that use a sprayed password.
    Sprays(AdminArgs),
    /// Summarize recent failed binds and prevented lockouts, and list the devices to fix.
    Report(ReportArgs),
    /// Explain why a user cannot log in, which device is the cause, and how to fix it.
    Explain(ExplainArgs),
    /// Show whether the result of a search would be cached, and by which rule.
    ExplainSearch(ExplainSearchArgs),
    /// Clear the cached failures and searches of one user, or of all users, on every cluster member.
    Flush(FlushArgs),
    /// Forward every bind on every cluster member for a limited time, as in an emergency.
    Bypass(BypassArgs),
    /// Read the rootDSE of a directory, directly or through a proxy; exits with 0 if it responds.
    Probe(ProbeArgs),
    /// Print a shell completion script.
    Completions {
        /// The shell.
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Print the manual page.
    Man,
    /// Print the JSON schema of the configuration file.
    Schema {
        /// Print a reference of all options as Markdown instead.
        #[arg(long)]
        reference: bool,
    },
}

/// Arguments of `run`.
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// The configuration.
    #[command(flatten)]
    pub files: ConfigFiles,
    /// Number of threads that serve clients [default: one per core].
    #[arg(long, env = "BINDPROXY_WORKERS", value_name = "N")]
    pub workers: Option<NonZeroU16>,
    /// Set to false to apply a change to the directory servers even if none of them responds.
    #[arg(long, env = "BINDPROXY_REQUIRE_DIRECTORY", value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    pub require_directory: bool,
    /// File that receives the error message on exit status 1 or 2, such as /dev/termination-log on Kubernetes.
    #[arg(long, env = TERMINATION_LOG_VARIABLE, value_name = "FILE")]
    pub termination_log: Option<PathBuf>,
    /// Settings of this member.
    #[command(flatten)]
    pub member: MemberArgs,
}

/// The environment variable of `--termination-log`. It is also used if the command line cannot be parsed.
pub const TERMINATION_LOG_VARIABLE: &str = "BINDPROXY_TERMINATION_LOG";

/// Settings that differ between members with the same configuration file.
#[derive(Clone, Debug, Args)]
pub struct MemberArgs {
    /// Name of this cluster member; overrides cluster.nodeName.
    #[arg(long, env = overrides::NODE_NAME_VARIABLE, value_name = "NAME")]
    pub node_name: Option<String>,
    /// DNS name that resolves to the addresses of all members, with an optional port; overrides cluster.discovery.
    #[arg(long, env = overrides::PEERS_DNS_VARIABLE, value_name = "NAME")]
    pub peers_dns: Option<String>,
    /// Host name of a Service that forwards the cluster port to any member; used in addition to cluster.discovery.
    #[arg(long, env = overrides::PEERS_SERVICE_VARIABLE, value_name = "HOST", value_parser = host_name)]
    pub peers_service: Option<String>,
}

fn host_name(text: &str) -> Result<String, &'static str> {
    let is_valid = text.parse::<std::net::IpAddr>().is_ok() || rustls::pki_types::DnsName::try_from(text).is_ok();
    is_valid.then(|| text.to_owned()).ok_or("specify a host name without a port; the port of cluster.address is used")
}

impl From<&MemberArgs> for Overrides {
    fn from(arguments: &MemberArgs) -> Self {
        let MemberArgs { node_name, peers_dns, peers_service } = arguments.clone();
        Self { node_name, peers_dns, peers_service }
    }
}

/// Arguments of `check`.
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    /// The configuration.
    #[command(flatten)]
    pub files: ConfigFiles,
    /// Also connect to each upstream and print ok, or FAIL with a suggested fix; exits with 1 on any failure.
    #[arg(long)]
    pub connect: bool,
    /// Also print the merged configuration, with the file that each value came from.
    #[arg(long, conflicts_with = "connect")]
    pub show: bool,
    /// Settings of this member.
    #[command(flatten)]
    pub member: MemberArgs,
}

/// Arguments of `demo`.
#[derive(Clone, Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct DemoArgs {
    #[command(subcommand)]
    pub part: Option<DemoPart>,
    /// Exit after the demonstration instead of keeping the proxy running; implied if standard input is not a terminal.
    #[arg(long, env = "BINDPROXY_ONCE", value_parser = clap::builder::FalseyValueParser::new())]
    pub once: bool,
    /// Address of the demo's LDAP proxy. A second listener and the status page use free loopback ports.
    #[arg(long, env = "BINDPROXY_LISTEN", value_name = "ADDRESS", default_value = "127.0.0.1:3389")]
    pub listen: SocketAddr,
    /// Address of the demo's metrics and API.
    #[arg(long, env = "BINDPROXY_ADMIN_LISTEN", value_name = "ADDRESS", default_value = "127.0.0.1:9390")]
    pub admin_listen: SocketAddr,
}

/// A part of the demo on its own, for trying bindproxy in a cluster.
#[derive(Clone, Debug, Subcommand)]
pub enum DemoPart {
    /// Run only the demo's directory, in which alice has the password "spring", and print the logins that reach it.
    Directory {
        /// Address to listen on for LDAP.
        #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:10389")]
        listen: SocketAddr,
    },
    /// Print the configuration of the demo's proxy. It works unchanged with `demo directory`.
    Config,
    /// Log in as the demo user alice, and print the responses.
    Login {
        /// The proxy, or the demo's directory.
        #[arg(value_name = "HOST:PORT")]
        server: String,
        /// Password to send. The current password is "spring", and the old one is "winter".
        #[arg(long)]
        password: String,
        /// Number of logins, each on a new connection.
        #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
        times: u32,
        /// Use LDAPS.
        #[arg(long)]
        tls: bool,
        /// Certificate of the CA that signed the server's certificate [default: the system's CA certificates].
        #[arg(long, value_name = "FILE", requires = "tls")]
        ca: Option<PathBuf>,
    },
}

/// The connection to a running proxy's admin port.
#[derive(Clone, Debug, Args)]
pub struct AdminArgs {
    /// Configuration file to read admin.address and admin.tokenFile from [default without --admin: the files that
    /// `run` finds].
    #[arg(long, short, value_name = "FILE")]
    pub config: Vec<PathBuf>,
    /// URL of the proxy's admin port [default: admin.address from --config, otherwise 127.0.0.1:9390].
    #[arg(long, env = "BINDPROXY_ADMIN", value_name = "URL")]
    pub admin: Option<String>,
    /// File that contains the bearer token [default: admin.tokenFile from --config].
    #[arg(long, env = "BINDPROXY_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Output format.
    #[arg(long, short, env = "BINDPROXY_OUTPUT", value_enum, value_name = "FORM", default_value_t)]
    pub output: Output,
}

/// Arguments of `reload`.
#[derive(Clone, Debug, Args)]
pub struct ReloadArgs {
    /// Apply a change to the directory servers even if none of them responds, and close all connections to a removed
    /// server at once.
    #[arg(long)]
    pub force: bool,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `offenders`.
#[derive(Clone, Debug, Args)]
pub struct OffendersArgs {
    /// Number of entries to show, at most 1000.
    #[arg(long, value_name = "N", default_value_t = 20)]
    pub limit: u32,
    /// List the users who are currently locked out instead.
    #[arg(long, conflicts_with = "limit")]
    pub locked: bool,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `report`.
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    /// Number of days to cover, including today.
    #[arg(long, value_name = "N", default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..=31))]
    pub days: u32,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `explain`.
#[derive(Clone, Debug, Args)]
pub struct ExplainArgs {
    /// Login, email address, part of a name, bind name, or the short hash of a bind name from the log.
    #[arg(value_name = "WHO", required = true)]
    pub name: Vec<String>,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `explain-search`.
#[derive(Clone, Debug, Args)]
pub struct ExplainSearchArgs {
    /// Search base.
    #[arg(long, short, value_name = "DN")]
    pub base: String,
    /// Name that the client binds as [default: anonymous].
    #[arg(long, short = 'D', value_name = "NAME")]
    pub identity: Option<String>,
    /// Search filter.
    pub filter: String,
    /// Requested attributes [default: all].
    pub attributes: Vec<String>,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `flush`.
#[derive(Clone, Debug, Args)]
#[command(group = clap::ArgGroup::new("what").required(true).args(["name", "all"]))]
pub struct FlushArgs {
    /// Login, email address, full name, bind name, or the short hash of a bind name from the log.
    #[arg(value_name = "WHO")]
    pub name: Vec<String>,
    /// Clear the cached failures of all users.
    #[arg(long)]
    pub all: bool,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `bypass`.
#[derive(Clone, Debug, Args)]
pub struct BypassArgs {
    /// Time until the protection returns, such as 30m, 1h, or 2d; at most 7d.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = bindproxy_client::bypass_length)]
    pub length: Duration,
    /// End the bypass now.
    #[arg(long, conflicts_with = "length")]
    pub end: bool,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `probe`.
#[derive(Clone, Debug, Args)]
pub struct ProbeArgs {
    /// Server to query [default port: 389, or 636 with --tls].
    #[arg(long, value_name = "HOST:PORT")]
    pub ldap: String,
    /// Use LDAPS.
    #[arg(long, conflicts_with = "starttls")]
    pub tls: bool,
    /// Use StartTLS.
    #[arg(long)]
    pub starttls: bool,
    /// Certificate of the CA that signed the server's certificate [default: the system's CA certificates].
    #[arg(long, value_name = "FILE")]
    pub ca: Option<PathBuf>,
    /// Timeout in seconds.
    #[arg(long, value_name = "N", default_value = "5")]
    pub timeout_seconds: NonZeroU16,
}

/// The output format of a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable tables.
    #[default]
    Text,
    /// JSON as returned by the API.
    Json,
    /// The device list of `report`, for spreadsheets.
    Csv,
}

/// The result of a command, as an exit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// 0: success. For `run`, the proxy was drained.
    Done,
    /// 1: an error, such as a proxy that does not answer or a member that did not acknowledge a flush.
    Fault,
    /// 2: an invalid configuration. clap uses the same status for an invalid command line.
    BadConfiguration,
}

impl From<Outcome> for ExitCode {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Done => ExitCode::SUCCESS,
            Outcome::Fault => ExitCode::from(1),
            Outcome::BadConfiguration => ExitCode::from(2),
        }
    }
}

/// Runs `check`: prints the hash of a valid configuration to `out`, and problems and warnings to `err`. With `show`, `out`
/// gets the configuration itself too, and the rest as comments.
pub fn check(
    files: &[PathBuf],
    arguments: &CheckArgs,
    out: &mut impl Write,
    err: &mut impl Write,
) -> io::Result<Outcome> {
    let CheckArgs { files: _, connect, show, ref member } = *arguments;
    match config::load_with(files, &member.into()) {
        Ok(loaded) => {
            // With `--connect`, an unwritable audit file is reported among the findings instead.
            let audit_file = if connect { None } else { config::unwritable_audit_file(&loaded.config) };
            for warning in loaded.warnings.iter().chain(&audit_file) {
                writeln!(err, "warning: {warning}")?;
            }
            let unreadable = service_user::unreadable(files, config::named_files(&loaded.config));
            if !unreadable.is_empty() {
                writeln!(err, "{}", unreadable.join("\n"))?;
                return Ok(Outcome::BadConfiguration);
            }
            let comment = if show { "# " } else { "" };
            writeln!(out, "{comment}{}: good", config::names(files))?;
            writeln!(out, "{comment}effective configuration hash: {}", loaded.hash)?;
            if show {
                config::show(&loaded.config, &loaded.layers, &loaded.overrides, out)?;
            }
            Ok(Outcome::Done)
        }
        Err(problems) => {
            write_problems(files, &problems, err)?;
            Ok(Outcome::BadConfiguration)
        }
    }
}

/// Writes each problem on a line of its own, then their number.
pub fn write_problems(files: &[PathBuf], problems: &config::Problems, err: &mut impl Write) -> io::Result<()> {
    writeln!(err, "{problems}")?;
    let count = problems.0.len();
    writeln!(err, "{}: {count} {}", config::names(files), if count == 1 { "problem" } else { "problems" })
}

/// Runs `completions`: prints the completion script of a shell.
pub fn completions(shell: clap_complete::Shell, out: &mut impl Write) {
    clap_complete::generate(shell, &mut Cli::command(), "bindproxy", out);
}

/// Parses a command line that starts with the program's name. `--help` and `--version` are returned as errors.
pub fn parse(arguments: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(arguments)
}
