//! `levelhead config`: shows the user's settings and where each comes from.

use std::path::Path;

use clap::Subcommand;
use tui_session::{
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
    settings::{self, Origin, SettingsFile},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigVerb {
    /// Print the path of the settings file, whether or not it exists.
    Path {
        #[command(flatten)]
        from: SettingsFile,
    },
    /// Print every setting with its value and source.
    Show {
        #[command(flatten)]
        from: SettingsFile,
    },
}

pub(crate) fn run(verb: &ConfigVerb, as_json: bool) -> Outcome {
    match verb {
        ConfigVerb::Path { from } => path(from.origin().path(), as_json),
        ConfigVerb::Show { from } => show(&from.origin(), as_json),
    }
}

fn path(path: Option<&Path>, as_json: bool) -> Outcome {
    let Some(path) = path else {
        let failure = Failure::new(Exit::Invalid, "cannot determine the path of the settings file");
        return Err(failure.hint("set XDG_CONFIG_HOME or HOME, or name a file with --config"));
    };
    if as_json {
        print::json(&serde_json::json!({"path": path, "exists": path.exists()}))?;
    } else {
        print::line(path.display().to_string());
    }
    Ok(Exit::Done)
}

fn show(origin: &Origin, as_json: bool) -> Outcome {
    let read = settings::read(origin)?;
    let remaps = read.keys.remaps();
    let source = |scope: &str, action: &str| {
        let at = remaps.iter().position(|it| it.scope == scope && it.action == action)?;
        let (path, line) = origin.path().zip(read.lines.get(at))?;
        Some(format!("{}:{line}", path.display()))
    };
    let mut before = "";
    for (scope, action, keys, _) in read.keys.listed() {
        let from = source(scope, action).unwrap_or_else(|| "default".to_owned());
        let keys: Vec<String> = keys.iter().map(ToString::to_string).collect();
        if as_json {
            let line = serde_json::json!({"setting": format!("keys.{scope}.{action}"), "value": keys, "from": from});
            print::json(&line)?;
            continue;
        }
        if scope != before {
            print::line(format!("[keys.{scope}]"));
            before = scope;
        }
        let keys: Vec<String> = keys.iter().map(|key| toml_text(key)).collect();
        let value = match keys.as_slice() {
            [one] => one.clone(),
            several => format!("[{}]", several.join(", ")),
        };
        print::line(format!("{:<31} # {from}", format!("{action} = {value}")));
    }
    Ok(Exit::Done)
}

/// Quotes `text` as a TOML string.
fn toml_text(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}
