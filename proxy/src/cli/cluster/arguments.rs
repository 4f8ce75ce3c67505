//! The command line of `cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::cli::config_files::ConfigFiles;

/// The commands of `cluster`.
#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// Write an invitation with this proxy's configuration and secrets, and create the cluster if there is none.
    #[command(after_help = EXAMPLE)]
    Invite(InviteArgs),
    /// Install the files of an invitation on this host, check them, and print the remaining steps.
    #[command(after_help = EXAMPLE)]
    Join(JoinArgs),
}

const EXAMPLE: &str =
    "Example:\n  bindproxy cluster invite proxy2.example.org | ssh proxy2.example.org bindproxy cluster join";

/// Arguments of `cluster invite`.
#[derive(Clone, Debug, Args)]
pub struct InviteArgs {
    /// Host name or IP address of the new member, with an optional port [default port: that of the cluster, or 7946].
    #[arg(value_name = "HOST")]
    pub host: String,
    /// Name or IP address at which other members reach this host, with an optional port [default: the host name].
    #[arg(long, value_name = "NAME")]
    pub advertise: Option<String>,
    /// New file for the invitation, created with mode 0600 [default: standard output, unless it is a terminal].
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// The configuration.
    #[command(flatten)]
    pub files: ConfigFiles,
}

/// Arguments of `cluster join`.
#[derive(Clone, Debug, Args)]
pub struct JoinArgs {
    /// The invitation [default: standard input].
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Directory for the files. With /etc/bindproxy, they are prepared for the systemd service.
    #[arg(long, short, value_name = "DIR", default_value = "/etc/bindproxy")]
    pub output: PathBuf,
}
