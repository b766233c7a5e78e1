//! Writes a shell command of a project for a cluster file.

use driver_config::parse::command_line;
use driver_project::{
    RELEASE, WEB,
    meaning::{base_name, is_one_of, is_usable},
    shell::variables,
    template::Template,
};

use crate::document::Value;

/// The variables that a node has without being given them.
const PROVIDED: &str = "PATH HOME LANG TZ TMPDIR USER LOGNAME PWD PORT PS";

/// The command as a plain string if it needs no shell, or else as an argument of `sh -c`.
pub(crate) fn written(line: &str) -> Value {
    wrapped(line, &escaped(line))
}

/// The entries of `boot.env` that give a command the variables that it names.
pub(crate) fn passed_variables(line: &str) -> Vec<(String, Value)> {
    let names = variables(line).into_iter().filter(|it| is_usable(it) && !is_one_of(it, PROVIDED));
    names.map(|name| (name.to_owned(), Value::with("optional", true))).collect()
}

pub(crate) fn foreman_env() -> Vec<(String, Value)> {
    vec![("PORT".to_owned(), "{port}".into()), ("PS".to_owned(), "{group}.{index}".into())]
}

/// The argument for the development servers of Django and Flask, which do not read PORT.
pub(crate) fn port_argument(line: &str) -> &'static str {
    let has =
        |name: &str| is_plain(line) && line.split_whitespace().any(|it| base_name(it) == name);
    match line.split_once("runserver") {
        Some((_, rest)) if has("runserver") && !rest.contains(char::is_numeric) => " {port}",
        None if has("flask") && has("run") => " --port {port}",
        Some(_) | None => "",
    }
}

pub(crate) fn escaped(text: &str) -> String {
    Template::literal(text).written_without_placeholders()
}

pub(crate) fn wrapped(line: &str, written: &str) -> Value {
    if is_plain(line) { written.into() } else { Value::list(["sh", "-c", written]) }
}

fn is_plain(line: &str) -> bool {
    // A shell would expand these too, although the config file takes them as they are.
    !line.contains(['$', '?', '[', '!']) && command_line::split(line, false).is_ok()
}

/// The value of `boot.stop_target`. A worker's pool finishes its tasks only if the parent alone gets
/// the signal. A main process that is a shell, or starts one, would not pass that signal on.
pub(crate) fn stop_target(name: &str, line: &str) -> Option<&'static str> {
    let mut words = line.split_whitespace();
    let program = base_name(words.next().unwrap_or_default());
    let is_shell = is_one_of(program, "sh bash dash zsh")
        && words.next().is_some_and(|flag| flag.starts_with('-') && flag.contains('c'));
    let is_direct = is_plain(line) && !is_shell && !is_one_of(program, "npm npx pnpm yarn");
    (name != WEB && name != RELEASE && (is_direct || program == "exec")).then_some("main")
}
