//! `kubectl bindproxy`: queries the pods of a BindProxy through the API server.

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use bindproxy_client::{Form, Verb, in_terms_of_spec, joined_name};
use bindproxy_terminal as terminal;
use clap::{Args, Parser, Subcommand, ValueEnum};
use kube::ResourceExt as _;

mod bind_proxy;
mod bundle;
mod cluster;
mod inject;
mod kubeconfig;
mod pull_secrets;
mod redact;
mod week;

use bind_proxy::BindProxy;
use cluster::{Cluster, ClusterArgs};

/// Queries the pods of a BindProxy to diagnose login and configuration problems.
#[derive(Debug, Parser)]
#[command(name = "kubectl-bindproxy", bin_name = "kubectl bindproxy", version, arg_required_else_help = true)]
struct Cli {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show a summary of each BindProxy, and any conditions that are false.
    Status {
        /// Name of the BindProxy [default: all in the namespace].
        name: Option<String>,
    },
    /// Print the certificate of the CA that applications must trust, if the operator issues the server certificate.
    Ca {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
    },
    /// Explain why a user cannot log in, and which devices send old passwords.
    Explain {
        /// Login, email address, part of a name, bind name, or a short hash from the log.
        #[arg(required = true)]
        who: Vec<String>,
        #[command(flatten)]
        target: ProxyArg,
    },
    /// Show whether the result of a search would be cached, and by which rule.
    ExplainSearch {
        /// Search base.
        #[arg(long, short, value_name = "DN")]
        base: String,
        /// Name that the client binds as [default: anonymous].
        #[arg(long, short = 'D', value_name = "NAME")]
        identity: Option<String>,
        /// Search filter.
        filter: String,
        /// Requested attributes [default: all].
        attributes: Vec<String>,
        #[command(flatten)]
        target: ProxyArg,
    },
    /// List the devices that keep sending incorrect passwords.
    Offenders {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
        /// Number of entries to show, at most 1000.
        #[arg(long, value_name = "N", default_value_t = 20)]
        limit: u32,
        /// List the users who are currently locked out instead.
        #[arg(long, conflicts_with = "limit")]
        locked: bool,
    },
    /// Show password spraying attacks, and the accounts that use a sprayed password.
    Sprays {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
    },
    /// Clear the cached failures of one user, or of all users, in all pods.
    #[command(group = clap::ArgGroup::new("what").required(true).args(["who", "all"]))]
    Flush {
        /// Login, email address, full name, bind name, or a short hash from the log.
        who: Vec<String>,
        /// Clear the cached failures of all users.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        target: ProxyArg,
    },
    /// Forward every bind in all pods for a limited time, as in an emergency.
    Bypass {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
        /// Time until the protection returns, such as 30m, 1h, or 2d; at most 7d.
        #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = bindproxy_client::bypass_length)]
        length: Duration,
        /// End the bypass now.
        #[arg(long, conflicts_with = "length")]
        end: bool,
    },
    /// Show the problems of a BindProxy and how to fix them. Connects from a pod to each directory server.
    Check {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
    },
    /// Print a patch that adds the sidecar of a BindProxy to a workload, for `kubectl patch`.
    Inject {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
        #[command(flatten)]
        options: inject::InjectArgs,
        /// ServiceAccount of the workload, whose pull Secrets the patch keeps if the BindProxy has image.pullSecrets
        /// [default: that of the workload with the BindProxy's name].
        #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        service_account: Option<String>,
    },
    /// Summarize prevented lockouts and list the devices to fix, or collect data for a bug report.
    Report {
        /// Name of the BindProxy; required if the namespace has more than one.
        name: Option<String>,
        /// Number of days to cover.
        #[arg(long, value_name = "N", default_value_t = 7)]
        days: u32,
        /// Output format.
        #[arg(long, short, value_enum, value_name = "FORM", default_value_t)]
        output: Output,
        /// Write the conditions, pod status, and logs to this file for a bug report. User names are omitted.
        #[arg(long, value_name = "FILE", conflicts_with_all = ["days", "output"])]
        bundle: Option<PathBuf>,
    },
}

#[derive(Debug, Args)]
struct ProxyArg {
    /// Name of the BindProxy; required if the namespace has more than one.
    #[arg(long, value_name = "NAME")]
    proxy: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Output {
    #[default]
    Text,
    Csv,
    Json,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(Cli::parse()).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            // If stderr is closed, the exit status still shows the failure.
            let _ = writeln!(io::stderr(), "kubectl bindproxy: {}", terminal::lines(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}

/// Returns false if the answer is bad news, such as a directory server that cannot be reached.
async fn run(Cli { cluster, command }: Cli) -> anyhow::Result<bool> {
    let cluster = Cluster::connect(&cluster).await?;
    let (proxy, verb, form) = match command {
        Command::Status { name } => {
            let found = cluster.bind_proxies(name.as_deref()).await?;
            let is_good = found.iter().all(bind_proxy::is_ready);
            let mut with_weeks = Vec::with_capacity(found.len());
            for one in found {
                let week = if bind_proxy::is_ready(&one) { last_week(&cluster, &one).await } else { None };
                with_weeks.push((one, week));
            }
            return print(&terminal::lines(&bind_proxy::status(&with_weeks)), is_good);
        }
        Command::Ca { name } => {
            let authorities = bind_proxy::authorities(&cluster.bind_proxy(name.as_deref()).await?)?;
            return print(&terminal::lines(&authorities), true);
        }
        Command::Bypass { name, length, end } => {
            return bypass(&cluster, name.as_deref(), if end { Duration::ZERO } else { length }).await;
        }
        Command::Check { name } => return check(&cluster, name.as_deref()).await,
        Command::Inject { name, options, service_account } => {
            return print_patch(&cluster, name.as_deref(), &options, service_account).await;
        }
        Command::Report { name, bundle: Some(file), days: _, output: _ } => {
            let text = bundle::text(&cluster, name.as_deref()).await?;
            std::fs::write(&file, text).with_context(|| format!("--bundle {}", file.display()))?;
            return print(&format!("{}: read it before you send it\n", file.display()), true);
        }
        Command::Report { name, days, output, bundle: None } => {
            let form = match output {
                Output::Text => Form::Text,
                Output::Csv => Form::Csv,
                Output::Json => Form::Json,
            };
            (name, Verb::Report { days }, form)
        }
        Command::Offenders { name, limit: _, locked: true } => (name, Verb::Locked, Form::Text),
        Command::Offenders { name, limit, locked: false } => (name, Verb::Offenders { limit }, Form::Text),
        Command::Sprays { name } => (name, Verb::Sprays, Form::Text),
        Command::Explain { who, target } => (target.proxy, Verb::Explain { name: joined_name(&who) }, Form::Text),
        Command::ExplainSearch { base, identity, filter, attributes, target } => {
            (target.proxy, Verb::ExplainSearch { base, filter, attributes, identity }, Form::Text)
        }
        Command::Flush { who, all, target } => {
            (target.proxy, if all { Verb::FlushAll } else { Verb::Flush { name: joined_name(&who) } }, Form::Text)
        }
    };
    let pods = cluster.pods(proxy.as_deref()).await?;
    let answer = cluster.ask_any(&pods, &verb, form).await?;
    print(&answer.text, answer.is_good)
}

/// Returns `None` if no pod answers, or if the pods have no reports yet.
async fn last_week(cluster: &Cluster, bind_proxy: &BindProxy) -> Option<String> {
    let pods = cluster.pods(bind_proxy.metadata.name.as_deref()).await.ok()?;
    let answer = cluster.ask_any(&pods, &Verb::Report { days: 7 }, Form::Json).await.ok()?;
    week::summary(&answer.text)
}

async fn bypass(cluster: &Cluster, name: Option<&str>, length: Duration) -> anyhow::Result<bool> {
    let pods = cluster.pods(name).await?;
    // Expect an answer from every ready pod, because the queried pod no longer knows about a peer that has long been
    // unreachable.
    let expected = pods.iter().filter(|pod| cluster::is_ready(pod)).map(|pod| pod.name_any()).collect();
    let answer = cluster.ask_any(&pods, &Verb::Bypass { length, expected }, Form::Text).await?;
    print(&in_terms_of_spec(&answer.text), answer.is_good)
}

/// Prints the conditions, and what a pod finds when it connects to each server.
async fn check(cluster: &Cluster, name: Option<&str>) -> anyhow::Result<bool> {
    let bind_proxy = cluster.bind_proxy(name).await?;
    let conditions = bind_proxy::conditions(&bind_proxy);
    let is_good = print(&terminal::lines(&conditions.text), conditions.is_good)?;
    let pods = cluster.pods(bind_proxy.metadata.name.as_deref()).await?;
    let answer = cluster.ask_any(&pods, &Verb::Check, Form::Text).await?;
    Ok(print(&in_terms_of_spec(&answer.text), answer.is_good)? && is_good)
}

async fn print_patch(
    cluster: &Cluster,
    name: Option<&str>,
    options: &inject::InjectArgs,
    service_account: Option<String>,
) -> anyhow::Result<bool> {
    let bind_proxy = cluster.bind_proxy(name).await?;
    let inherited = if inject::sidecar(&bind_proxy)?.image_pull_secrets.is_empty() {
        pull_secrets::Inherited::default()
    } else {
        let name = bind_proxy.metadata.name.as_deref().unwrap_or_default();
        pull_secrets::inherited(cluster, service_account, options.kind, name).await
    };
    for warning in &inherited.warnings {
        let _ = writeln!(io::stderr(), "kubectl bindproxy: warning: {}", terminal::lines(warning));
    }
    let patch = inject::patch(&bind_proxy, options, &inherited.names)?;
    print(&format!("{patch:#}\n"), true)
}

/// Returns `is_good`.
fn print(text: &str, is_good: bool) -> anyhow::Result<bool> {
    match io::stdout().lock().write_all(text.as_bytes()) {
        // The program that reads the output closed the pipe, as in `kubectl bindproxy offenders | head`.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(is_good),
        written => Ok(written.map(|()| is_good)?),
    }
}
