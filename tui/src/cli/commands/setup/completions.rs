//! `levelhead completions`: a completion script for a shell, which asks for live names.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};
use clap_complete::Shell;

use crate::cli::{args::commands::Cli, output::print};

/// Prints the script.
pub(crate) fn run(shell: Shell) {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut without_hidden(&Cli::command()), "levelhead", &mut script);
    let options_with_value: Vec<String> = options_with_value(&Cli::command()).into_iter().collect();
    script.extend_from_slice(
        live(shell).replace("@VALUED@", &options_with_value.join(" | ")).as_bytes(),
    );
    print::raw(&script);
}

/// The options that take a value: the word behind one is neither a verb nor a name.
fn options_with_value(command: &Command) -> BTreeSet<String> {
    let args = command.get_arguments().filter(|arg| arg.get_action().takes_values());
    let names = args.filter(|arg| !arg.is_hide_set()).flat_map(|arg| {
        [arg.get_long().map(|long| format!("--{long}")), arg.get_short().map(|c| format!("-{c}"))]
    });
    names.flatten().chain(command.get_subcommands().flat_map(options_with_value)).collect()
}

/// The command without what its help hides: a shell offers what a person is told of.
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

/// What asks the run for its names; shells without it complete verbs and options alone.
fn live(shell: Shell) -> &'static str {
    let own = [
        (Shell::Bash, include_str!("live.bash")),
        (Shell::Zsh, include_str!("live.zsh")),
        (Shell::Fish, include_str!("live.fish")),
    ];
    own.into_iter().find(|(of, _)| *of == shell).map_or("", |(_, script)| script)
}
