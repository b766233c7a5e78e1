//! The top of the command line, and the verbs that need no run. Doc comments here are help text;
//! descriptions and examples are in `tui/text/src/help.txt`.

use std::{ffi::OsString, path::PathBuf};

use clap::{Parser, Subcommand};
use tui_journal::JournalVerb;
use tui_project::{import::Import, init::Init};
use tui_session::args::{
    flags::{FileArg, FileFlag},
    global::Global,
};

use crate::{
    commands::setup::{config::ConfigVerb, file::FileVerb},
    verbs::{change::ChangeVerb, inspect::InspectVerb, manage::ManageVerb},
};

/// Run processes and containers declared in one TOML file, and keep them running.
#[derive(Debug, Parser)]
#[command(name = "levelhead", about, long_about = None)]
#[command(version = tui_session::version::Build::own().to_string())]
pub(crate) struct Cli {
    #[command(flatten)]
    file: FileFlag,
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    #[command(flatten)]
    Standalone(StandaloneVerb),
    /// Run a command in the Pod of a driver. A checkout uses this in place of SSH.
    #[command(hide = true)]
    InDriverPod(tui_exec::driver_pod::InDriverPod),
    #[command(flatten)]
    Run(RunVerb),
    /// Run a workload on a node and report its health to the driver.
    Agent {
        /// Execute the workload as the child of the agent with this process ID.
        #[arg(long, value_name = "PID", hide = true)]
        below: Option<u32>,
        /// The program to run, and its arguments.
        #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
        command: Vec<OsString>,
    },
}

/// Verbs that need neither a driver nor the async runtime.
impl Verb {
    /// True if it works on a project's cluster file.
    pub(crate) const fn reads_file(&self) -> bool {
        matches!(
            self,
            Self::Run(_)
                | Self::Standalone(StandaloneVerb::Validate { .. } | StandaloneVerb::Journal(_))
        )
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum StandaloneVerb {
    /// Write a cluster.toml: a demo, or one for your project.
    Init(Init),
    /// Convert a Compose file or a Procfile.
    Import(Import),
    /// Check the file for errors.
    Validate {
        #[command(flatten)]
        file: FileArg,
    },
    /// Print the resolved file or its schema, or upgrade it.
    #[command(subcommand)]
    File(FileVerb),
    /// Verify, back up, restore or read the run's state database.
    #[command(subcommand)]
    Journal(JournalVerb),
    /// Show user settings and console key bindings.
    #[command(subcommand)]
    Config(ConfigVerb),
    /// Print a shell completion script.
    Completions {
        /// The shell to print the script for.
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write all man pages to a directory.
    Man {
        /// Write one page per command into this directory.
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Serve a folder of static files, as the command of a group.
    ServeFiles(tui_daemon::serve_files::ServeFiles),
    /// Print the version.
    Version,
    /// Do a driver's work in a node.
    #[command(hide = true, subcommand)]
    OnNode(tui_exec::on_node::OnNode),
    /// Pass connections on to an SSH tunnel.
    #[command(hide = true)]
    Relay(tui_daemon::relay::Relay),
    /// Run a driver's nodes on this machine. The driver starts this over SSH.
    #[command(hide = true)]
    ServeHost,
    /// Serve a checkout whose driver is on this machine. Its commands start this over SSH.
    #[command(hide = true)]
    ServeDriver {
        /// Run the command that is prepared in this directory.
        #[arg(long = "visit", value_name = "DIR")]
        command_dir: Option<PathBuf>,
    },

    /// Serve a tiny HTTP page, as an example workload.
    #[command(hide = true)]
    Node {
        /// Port to listen on at 127.0.0.1.
        #[arg(long)]
        port: u16,
    },
}

/// Verbs that operate on a run.
#[derive(Debug, Subcommand)]
pub(crate) enum RunVerb {
    #[command(flatten)]
    Change(ChangeVerb),
    #[command(flatten)]
    Inspect(InspectVerb),
    /// Run a command or open a shell in a node.
    Exec(tui_exec::Exec),
    /// Connect to the terminal of a node, such as for a debugger.
    Attach(tui_exec::attach::Attach),
    /// Copy files to or from a node.
    Cp(tui_exec::copy::Cp),
    /// Copy the results of jobs from the driver's server.
    Fetch(crate::commands::fetch::Fetch),
    #[command(flatten)]
    Manage(ManageVerb),
}

#[cfg(test)]
mod tests {
    use clap::{Command, CommandFactory as _};

    use super::Cli;

    fn collect_changing_verbs(
        command: &Command,
        name: &str,
        found: &mut Vec<(String, Vec<String>)>,
    ) {
        let named = |arg: &clap::Arg| arg.get_long().map(str::to_owned);
        let flags: Vec<String> = command.get_arguments().filter_map(named).collect();
        if flags.iter().any(|flag| flag == "detach") {
            found.push((name.to_owned(), flags));
        }
        for below in command.get_subcommands() {
            collect_changing_verbs(
                below,
                format!("{name} {}", below.get_name()).trim_start(),
                found,
            );
        }
    }

    #[test]
    fn every_change_is_shown_by_a_dry_run_and_confirmed_by_a_hash() {
        let mut found = Vec::new();
        collect_changing_verbs(&Cli::command(), "", &mut found);
        let names: Vec<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
        for verb in "up down start stop restart rm update run scale resume rollback".split(' ') {
            assert!(names.contains(&verb), "{verb} changes a run: {names:?}");
        }
        for (name, flags) in &found {
            assert!(flags.iter().any(|flag| flag == "confirm"), "{name}: {flags:?}");
            // The dry run of `apply` is `plan`.
            assert!(name == "apply" || flags.iter().any(|flag| flag == "dry-run"), "{name}");
        }
    }
}
