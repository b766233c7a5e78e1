//! `levelhead completions`: prints a completion script that also completes live names.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};
use clap_complete::Shell;
use reconciler_core::tree::CollectTree as _;
use tui_session::output::print;

use crate::args::commands::Cli;

pub(crate) fn run(shell: Shell) {
    let mut script = Vec::new();
    let mut command = without_hidden(&Cli::command()).disable_help_subcommand(false);
    clap_complete::generate(shell, &mut command, "levelhead", &mut script);
    let options_with_value: Vec<String> = options_with_value(&Cli::command()).into_iter().collect();
    script.extend_from_slice(
        live(shell).replace("@VALUED@", &options_with_value.join(" | ")).as_bytes(),
    );
    print::raw(&script);
}

/// The options that take a value. The script must not mistake that value for a verb or a name.
fn options_with_value(command: &Command) -> BTreeSet<String> {
    let args = command.get_arguments().filter(|arg| arg.get_action().takes_values());
    let names = args.filter(|arg| !arg.is_hide_set()).flat_map(|arg| {
        [arg.get_long().map(|long| format!("--{long}")), arg.get_short().map(|c| format!("-{c}"))]
    });
    names.flatten().chain(command.get_subcommands().flat_map(options_with_value)).collect_tree()
}

/// A copy of `command` without hidden verbs and flags, which `clap_complete` would offer.
fn without_hidden(command: &Command) -> Command {
    let verbs = command.get_subcommands().filter(|verb| !verb.is_hide_set()).map(without_hidden);
    let args = command.get_arguments().filter(|arg| !arg.is_hide_set()).cloned();
    let mut out = Command::new(command.get_name().to_owned()).args(args).subcommands(verbs);
    out = out.disable_help_subcommand(true);
    if let Some(about) = command.get_about() {
        out = out.about(about.clone());
    }
    match command.get_version() {
        Some(version) => out.version(version.to_owned()),
        None => out,
    }
}

/// The part of the script that completes live names. Other shells complete only verbs and flags.
fn live(shell: Shell) -> &'static str {
    let own = [
        (Shell::Bash, include_str!("live.bash")),
        (Shell::Zsh, include_str!("live.zsh")),
        (Shell::Fish, include_str!("live.fish")),
    ];
    own.into_iter().find(|(of, _)| *of == shell).map_or("", |(_, script)| script)
}
