//! `levelhead env`: changes and shows the variables that a run on a server owns.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _, Read as _},
    path::PathBuf,
};

use clap::Subcommand;
use driver_protocol::Edit;
use reconciler_core::{desired::is_variable_name, hazard::Allowed, redact::MARK};
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};
use serde_json::json;
use tui_change::change::entry;
use tui_server::{Assignment, RunningCommand, VariablesRequest};
use tui_session::{
    args::{flags::ChangeFlags, inputs::AllowFlag},
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        new_file::NewFile,
        print,
        table::table,
    },
    target::Target,
};

/// The most bytes of a value.
const VALUE_MAX: usize = 64 << 10;
const CTRL_C: u8 = 3;

#[derive(Debug, Subcommand)]
pub(crate) enum EnvVerb {
    /// Set variables, and replace the nodes that use them.
    Set {
        /// With a name alone, the value is read from stdin and is a secret.
        #[arg(value_name = "NAME[=VALUE]", required = true)]
        assignments: Vec<String>,
        #[command(flatten)]
        allow: AllowFlag,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// Remove variables, and replace the nodes that had them.
    Unset {
        /// The variables to remove.
        #[arg(value_name = "NAME", required = true)]
        variables: Vec<String>,
        #[command(flatten)]
        allow: AllowFlag,
        #[command(flatten)]
        change: ChangeFlags,
    },
    /// List the variables, without the values of secrets.
    List,
    /// Write all variables, with their secrets, to a new env file.
    Export {
        /// The file to create.
        #[arg(value_name = "PATH")]
        target: PathBuf,
    },
}

fn server() -> Result<&'static RunningCommand, Failure> {
    tui_server::running().ok_or_else(|| {
        let text = "only a deployed run with `[driver] host` owns its variables";
        Failure::new(Exit::Refused, text).hint("edit the env file, and run `levelhead up`")
    })
}

pub(crate) async fn run(target: &Target<'_>, verb: EnvVerb) -> Outcome {
    let server = server()?;
    match verb {
        EnvVerb::Set { assignments, allow, change } => {
            // The command is repeated in hints, which must not show a secret.
            let shown = assignments.iter().map(|word| {
                word.split_once('=').map_or(word.clone(), |(name, _)| format!("{name}=VALUE"))
            });
            let words = shown.collect::<Vec<_>>().join(" ");
            let request = VariablesRequest::Assign(parse(&assignments)?);
            apply(&target.open()?, &request, ["env set", &words], allow.0, &change).await
        }
        EnvVerb::Unset { variables, allow, change } => {
            variables
                .iter()
                .enumerate()
                .try_for_each(|(position, name)| check_name(position, name))?;
            let all = variables.iter().map(|name| (name.clone(), Assignment::Unset)).collect();
            let request = VariablesRequest::Assign(all);
            apply(&target.open()?, &request, ["env unset", &variables.join(" ")], allow.0, &change)
                .await
        }
        EnvVerb::List => list(server, target.global.json),
        EnvVerb::Export { target: path } => {
            let warning = server
                .export_variables(|text| Ok(NewFile::write_whole(&path, text.as_bytes())?))?;
            if let Some(warning) = warning {
                print::note(format!("{warning}. The file has the earlier values as comments."));
            }
            print::note(format!(
                "wrote {}; it has secrets, so keep it out of the project",
                path.display()
            ));
            if target.global.json {
                print::json(&json!({ "schema": 1, "path": path.to_string_lossy() }))?;
            }
            Ok(Exit::Done)
        }
    }
}

pub(super) async fn apply(
    context: &Context,
    request: &VariablesRequest,
    [verb, arguments]: [&str; 2],
    allowed: Allowed,
    flags: &ChangeFlags,
) -> Outcome {
    let words = format!("{verb} {arguments}");
    loop {
        let mut change = tui_server::prepare_variables(server()?, request)?;
        change.notes.iter().for_each(print::note);
        let names = Vec::from_iter(change.names).join(" ");
        change.edit.note.message = Some(format!("{verb} {names}"));
        change.edit.note.allowed = allowed;

        let edit = Edit::Variables(Box::new(change.edit));
        let outcome = entry::run(context, edit, words.trim_end(), &flags.how, &flags.flags).await?;

        // After somebody else's change, a repeated undo would take that one back.
        if outcome != Exit::Stale || matches!(request, VariablesRequest::Undo) {
            return Ok(outcome);
        }
    }
}

/// The error does not quote the word, which may be a secret that was typed in the wrong place.
fn check_name(position: usize, name: &str) -> Result<(), Failure> {
    if is_variable_name(name) {
        return Ok(());
    }
    let text = format!("argument {} does not name a variable", position + 1);
    Err(Failure::new(Exit::Usage, text)
        .hint("use letters, digits and `_`, as in `env set NAME=VALUE` or `env unset NAME`"))
}

fn parse(words: &[String]) -> Result<BTreeMap<String, Assignment>, Failure> {
    if words.iter().filter(|word| !word.contains('=')).count() > 1 {
        let text = "only one value can be read from stdin";
        return Err(
            Failure::new(Exit::Usage, text).hint("write NAME=VALUE, without spaces around `=`")
        );
    }
    let mut all = BTreeMap::new();
    for (position, word) in words.iter().enumerate() {
        let given = word.split_once('=');
        let name = given.map_or(word.as_str(), |(name, _)| name);
        check_name(position, name)?;
        let invalid = |why: &str| Failure::new(Exit::Invalid, format!("cannot set {name} ({why})"));
        let value = match given {
            Some((_, value)) => value.to_owned(),
            None => read_value(name).map_err(|error| invalid(&error.to_string()))?,
        };
        if given.is_none() && value.ends_with(char::from(CTRL_C)) {
            return Err(Failure::new(Exit::Interrupted, "interrupted; nothing was changed"));
        }
        if value.len() > VALUE_MAX || value.contains('\0') {
            return Err(
                invalid("its value is not text of at most 64 KiB").hint("pass such data in a file")
            );
        }
        if value.is_empty() && given.is_none() {
            return Err(
                invalid("stdin is empty").hint(format!("for an empty value, write {name}="))
            );
        }
        all.insert(
            name.to_owned(),
            if given.is_some() { Assignment::Value(value) } else { Assignment::Secret(value) },
        );
    }
    Ok(all)
}

/// Reads all of a pipe, or one line of a terminal without showing it. The last line ending is dropped.
fn read_value(name: &str) -> io::Result<String> {
    let stdin = io::stdin();
    let mut value = String::new();
    if stdin.is_terminal() {
        let before = tcgetattr(&stdin)?;
        let mut silent = before.clone();
        // Ctrl-C ends the line. As a signal, it would leave the terminal silent.
        silent.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
        silent.special_codes[SpecialCodeIndex::VEOL] = CTRL_C;
        tcsetattr(&stdin, OptionalActions::Now, &silent)?;
        print::note(format!("Type the value of {name}; it is not shown:"));
        let mut line = vec![0; VALUE_MAX];
        let read = stdin.lock().read(&mut line);
        tcsetattr(&stdin, OptionalActions::Now, &before)?;
        line.truncate(read?);
        value = String::from_utf8(line).map_err(io::Error::other)?;
    } else {
        stdin.take(2 * VALUE_MAX as u64).read_to_string(&mut value)?;
    }
    let line = value.strip_suffix('\n').map(|line| line.strip_suffix('\r').unwrap_or(line));
    Ok(line.unwrap_or(&value).to_owned())
}

fn list(server: &RunningCommand, is_json: bool) -> Outcome {
    let all = server.variables()?;
    let shadowed = server.shadowed_variables()?;
    server.unused_variables()?.iter().for_each(print::note);
    if is_json {
        let rows = all.iter().map(|row| {
            let value = (!row.is_secret).then_some(&row.value);
            json!({
                "name": row.name,
                "value": value,
                "secret": row.is_secret,
                "file": row.file,
                "shadowed_in": shadowed.get(&row.name).map_or(&[][..], Vec::as_slice),
            })
        });
        print::json(&json!({ "schema": 1, "variables": rows.collect::<Vec<_>>() }))?;
        return Ok(Exit::Done);
    }
    let rows = all.iter().map(|row| {
        let value = if row.is_secret { MARK } else { &row.value };
        let by_hand =
            if shadowed.contains_key(&row.name) { "env set, shadowed" } else { "env set" };
        let cells = [&row.name, row.file.as_deref().unwrap_or(by_hand), value];
        cells.map(|cell| escape::line(cell).to_string()).to_vec()
    });
    table("NAME FROM VALUE", rows).iter().for_each(print::line);
    Ok(Exit::Done)
}
