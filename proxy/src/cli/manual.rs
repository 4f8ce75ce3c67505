//! Generates the manual page: one for the program, with a section for each command.

use std::io::{self, Write};

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

/// The sections that cannot be generated from the arguments, in roff: `.TP` starts a term, `\-` is a minus.
const CLOSING_SECTIONS: &str = r#".SH ENVIRONMENT
If an option is not given on the command line, its value is read from the environment variable listed with it.
.TP
\fBSSL_CERT_FILE\fR
File of CA certificates to use instead of the system's, for upstreams without \fItls.caFile\fR.
.SH SIGNALS
.TP
\fBSIGTERM\fR, \fBSIGINT\fR
\fBrun\fR stops accepting connections, completes requests in progress within \fIdrain.timeoutSeconds\fR, and exits.
.TP
\fBSIGHUP\fR
\fBrun\fR reloads the configuration. It also reloads when a configuration file changes, or a certificate or key that the configuration refers to. If the new configuration is invalid, the previous one stays active.
.SH EXIT STATUS
.TP
\fB0\fR
Success. For \fBrun\fR, the proxy was drained.
.TP
\fB1\fR
An error, such as an upstream that \fBcheck \-\-connect\fR cannot reach, a proxy that does not respond, or a cluster member that did not acknowledge a \fBflush\fR.
.TP
\fB2\fR
The configuration or the command line is invalid.
.SH FILES
.TP
\fI/etc/bindproxy/bindproxy.yaml\fR, \fI~/.config/bindproxy/bindproxy.yaml\fR, \fI./bindproxy.yaml\fR
The default configuration files, used if \fB\-\-config\fR is not given. The files that exist are merged, and later files take precedence. Commands that query a running proxy ignore \fI./bindproxy.yaml\fR if it is world-writable, or if it is not owned by the current user, root, or the user who ran \fBsudo\fR. \fBbindproxy schema\fR prints the JSON schema of the format.
"#;

/// Runs `man`: writes the manual page.
pub fn man(out: &mut impl Write) -> io::Result<()> {
    let mut command = Cli::command();
    command.build();
    let page = clap_mangen::Man::new(command.clone());
    page.render_title(out)?;
    page.render_name_section(out)?;
    page.render_synopsis_section(out)?;
    writeln!(out, ".SH OPTIONS")?;
    writeln!(out, "Before or after the command:")?;
    options(&command, |argument| argument.is_global_set(), out)?;
    writeln!(out, ".SH COMMANDS")?;
    commands(&command, "bindproxy", out)?;
    out.write_all(CLOSING_SECTIONS.as_bytes())
}

/// Writes a section for each command of `parent`, and for the commands of those that do nothing on their own.
fn commands(parent: &Command, prefix: &str, out: &mut impl Write) -> io::Result<()> {
    for command in parent.get_subcommands().filter(|command| command.get_name() != "help") {
        let name = format!("{prefix} {}", command.get_name());
        writeln!(out, ".SS \"{name}\"")?;
        writeln!(out, "{}", escaped(&command.get_about().map(ToString::to_string).unwrap_or_default()))?;
        options(command, |argument| !argument.is_global_set() && argument.get_id() != "help", out)?;
        if command.is_subcommand_required_set() {
            commands(command, &name, out)?;
        }
    }
    Ok(())
}

/// Writes an entry for each argument of `command` that `shown` selects.
fn options(command: &Command, shown: impl Fn(&Arg) -> bool, out: &mut impl Write) -> io::Result<()> {
    for argument in command.get_arguments().filter(|argument| shown(argument)) {
        let mut names: Vec<String> = Vec::new();
        names.extend(argument.get_short().map(|short| format!("\\fB\\-{short}\\fR")));
        names.extend(argument.get_long().map(|long| format!("\\fB\\-\\-{}\\fR", escaped(long))));
        let mut term = names.join(", ");
        if argument.get_action().takes_values() {
            for value in argument.get_value_names().into_iter().flatten() {
                term.push_str(&format!(" \\fI{}\\fR", escaped(value)));
            }
        }
        writeln!(out, ".TP\n{}", term.trim_start())?;
        writeln!(out, "{}", escaped(&argument.get_help().map(ToString::to_string).unwrap_or_default()))?;
        let values = argument.get_possible_values();
        let takes_values = argument.get_action().takes_values();
        if takes_values && !values.is_empty() {
            let names: Vec<&str> = values.iter().map(clap::builder::PossibleValue::get_name).collect();
            writeln!(out, ".br\nOne of {}.", escaped(&names.join(", ")))?;
        }
        if takes_values && let [default] = argument.get_default_values() {
            writeln!(out, ".br\nDefault: {}.", escaped(&default.to_string_lossy()))?;
        }
        if let Some(variable) = argument.get_env() {
            writeln!(out, ".br\nEnvironment: \\fB{}\\fR.", escaped(&variable.to_string_lossy()))?;
        }
    }
    Ok(())
}

/// Escapes text for roff: backslashes, minus signs, and a control character at the start.
fn escaped(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('-', "\\-");
    if text.starts_with(['.', '\'']) { format!("\\&{text}") } else { text }
}
