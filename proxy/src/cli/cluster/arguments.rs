//! The command line of `cluster`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::cli::AdminArgs;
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
    /// Stop expecting a member that is gone for good.
    Remove(RemoveArgs),
    /// Perform one step of replacing the hashing key; `join --update` copies it to the other members.
    RotateKey(RotateArgs),
    /// Perform one step of replacing the cluster certificate and its CA; `join --update` copies it to the other members.
    RotateCertificate(RotateArgs),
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
    /// Replace the files of an existing member, and reload its proxy.
    #[arg(long)]
    pub update: bool,
    /// With --update, also replace what was changed on this host.
    #[arg(long, requires = "update")]
    pub overwrite: bool,
    /// With --update, the configuration files of this host's proxy, if it has several [default: DIR/bindproxy.yaml].
    #[arg(long, short, value_name = "FILE", requires = "update")]
    pub config: Vec<PathBuf>,
}

/// Arguments of `cluster remove`.
#[derive(Clone, Debug, Args)]
pub struct RemoveArgs {
    /// The member, as `bindproxy status` names it.
    pub name: String,
    /// Expect a removed member again.
    #[arg(long)]
    pub undo: bool,
    /// The proxy to ask.
    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Arguments of `cluster rotate-key` and `cluster rotate-certificate`.
#[derive(Clone, Debug, Args)]
pub struct RotateArgs {
    /// The step. Run them in this order, on the same host.
    #[arg(value_enum)]
    pub step: Step,
    /// The configuration.
    #[command(flatten)]
    pub files: ConfigFiles,
}

/// A step of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Step {
    /// Create the new secret, and accept it.
    Prepare,
    /// Use the new secret.
    Activate,
    /// Stop accepting the old secret.
    Finish,
}

impl Step {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Prepare => "prepare",
            Self::Activate => "activate",
            Self::Finish => "finish",
        }
    }

    pub(super) fn next(self) -> Self {
        match self {
            Self::Prepare => Self::Activate,
            Self::Activate => Self::Finish,
            Self::Finish => Self::Prepare,
        }
    }
}
