//! Writes a shell command of a project for a cluster file.

use driver_config::parse::command_line;
use driver_project::{shell::variables, template::Template};

use crate::document::Value;

/// The variables that a node has without being given them.
const PROVIDED: [&str; 10] =
    ["PATH", "HOME", "LANG", "TZ", "TMPDIR", "USER", "LOGNAME", "PWD", "PORT", "PS"];

/// The command as a plain string if it needs no shell, or else as an argument of `sh -c`.
pub(crate) fn written(line: &str) -> Value {
    wrapped(line, escaped(line))
}

/// The entries of `boot.env` that give a command the variables that it names.
pub(crate) fn passed_variables(line: &str) -> Vec<(String, Value)> {
    let names = variables(line)
        .into_iter()
        .filter(|name| !PROVIDED.contains(name) && !name.starts_with("LEVELHEAD_"));
    names.map(|name| (name.to_owned(), Value::passed_through())).collect()
}

pub(crate) fn foreman_env() -> Vec<(String, Value)> {
    vec![
        ("PORT".to_owned(), Value::text("{port}")),
        ("PS".to_owned(), Value::text("{group}.{index}")),
    ]
}

/// The argument for the development servers of Django and Flask, which do not read PORT.
pub(crate) fn port_argument(line: &str) -> Option<&'static str> {
    let has =
        |name: &str| line.split_whitespace().any(|word| word.rsplit('/').next() == Some(name));
    if !is_plain(line)
        || (has("runserver")
            && line.split("runserver").skip(1).any(|rest| rest.contains(char::is_numeric)))
    {
        None
    } else if has("runserver") {
        Some(" {port}")
    } else {
        (has("flask") && has("run")).then_some(" --port {port}")
    }
}

pub(crate) fn escaped(text: &str) -> String {
    Template::literal(text).written_without_placeholders()
}

pub(crate) fn wrapped(line: &str, written: String) -> Value {
    if is_plain(line) {
        return Value::text(written);
    }
    Value::List(vec![Value::text("sh"), Value::text("-c"), Value::text(written)])
}

fn is_plain(line: &str) -> bool {
    // A shell would expand these too, although the config file takes them as they are.
    !line.contains(['$', '?', '[', '!']) && command_line::split(line, false).is_ok()
}

/// True if the main process is a shell, or starts one, which would not pass a signal on.
pub(crate) fn is_wrapped(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let program = words.next().unwrap_or_default().rsplit('/').next().unwrap_or_default();
    let is_shell = ["sh", "bash", "dash", "zsh"].contains(&program)
        && words.next().is_some_and(|flag| flag.starts_with('-') && flag.contains('c'));
    program != "exec"
        && (!is_plain(line) || is_shell || ["npm", "npx", "pnpm", "yarn"].contains(&program))
}
