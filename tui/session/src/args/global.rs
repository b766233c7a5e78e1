//! Flags that every verb accepts.

use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
};

use clap::{Args, ValueEnum};
use tui_text::command_hint::CommandHints;

use super::{inputs::InputFlags, values::Attach};
use crate::{
    output::style::When,
    project_file,
    remote_command::{self, Typed},
};

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Directory for the run's state, by default under `~/.local/state/levelhead`.
    #[arg(long, global = true, value_name = "DIR", env = "LEVELHEAD_STATE_DIR")]
    pub state_dir: Option<PathBuf>,
    /// Print JSON on stdout, and errors as JSON on stderr.
    #[arg(long, global = true)]
    pub json: bool,
    /// Output format. `wide` adds columns to `status`.
    #[arg(short = 'o', long = "output", global = true, value_name = "FORMAT")]
    #[arg(default_value = "text")]
    pub output_format: OutputFormat,
    /// When to use colour. `auto` honours `NO_COLOR` and `CLICOLOR_FORCE`.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: When,
    #[command(flatten)]
    pub inputs: InputFlags,
    #[command(flatten)]
    pub driver: Attach,
}

#[derive(Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    Text,
    Wide,
    // The same as `--json`.
    #[value(hide = true)]
    Json,
    /// Only a verb with [`OutputFile`] accepts this.
    #[value(skip)]
    File(PathBuf),
}

// Replaces the global `--output` in a verb that can write to a file. The parser shares one value
// between both, so they have the same name and type.
#[derive(Debug, Args)]
pub struct OutputFile {
    /// Write to this new file, with mode 0600. `text` and `json` choose a format instead.
    #[arg(short = 'o', long = "output", value_name = "FILE", value_parser = format_or_file)]
    #[arg(value_hint = clap::ValueHint::FilePath)]
    output_format: Option<OutputFormat>,
}

impl OutputFile {
    pub fn path(&self) -> Option<&Path> {
        let Some(OutputFormat::File(path)) = &self.output_format else { return None };
        Some(path)
    }
}

fn format_or_file(text: &str) -> Result<OutputFormat, &'static str> {
    if text.is_empty() {
        return Err("expected the name of a new file");
    }
    Ok(OutputFormat::from_str(text, false).unwrap_or_else(|_file| OutputFormat::File(text.into())))
}

impl Global {
    /// Completes suggested commands with `file` and the flags that select its run.
    pub fn hints(&self, file: &Path) -> CommandHints {
        let typed =
            remote_command::current().map_or_else(|| self.typed(file), |it| it.typed.clone());
        let hints = remote_command::hints(&typed).attached(self.driver.flags());

        // A command for a remote driver converts nothing.
        match project_file::source(file) {
            Some(source) if self.driver.attach.is_none() => hints.converted_from(source),
            Some(_) | None => hints,
        }
    }

    /// The options that give another `levelhead` process these settings and `file`.
    pub fn to_options(&self, file: &Path) -> Vec<OsString> {
        // Every field is named, so that a new flag cannot be forgotten. The format belongs to one
        // verb, except for JSON, which also sets `json`.
        let Self { state_dir, json, output_format: _, color, inputs, driver } = self;
        let InputFlags { overlay, env_file } = inputs;
        let Attach { attach, ca, token_file, client_cert, client_key } = driver;
        let mut options = vec![option("--file", file)];
        for (flag, paths) in [
            ("--state-dir", state_dir.as_slice()),
            ("--overlay", overlay.as_slice()),
            ("--env-file", env_file.as_slice()),
            ("--ca", ca.as_slice()),
            ("--token-file", token_file.as_slice()),
            ("--client-cert", client_cert.as_slice()),
            ("--client-key", client_key.as_slice()),
        ] {
            options.extend(paths.iter().map(|path| option(flag, path)));
        }
        options.extend(attach.iter().flatten().map(|address| option("--attach", address)));
        options.extend(color.to_possible_value().map(|when| option("--color", when.get_name())));
        if *json {
            options.push("--json".into());
        }
        options
    }

    /// The arguments that select the run of `file`.
    pub fn typed(&self, file: &Path) -> Typed {
        // A pasted command gets the variable from the same shell.
        let inherited = std::env::var_os("LEVELHEAD_STATE_DIR").map(PathBuf::from);
        Typed {
            file: file.to_owned(),
            state_dir: self.state_dir.clone().filter(|dir| inherited.as_ref() != Some(dir)),
            overlays: self.inputs.overlay.clone(),
            env_files: self.inputs.env_file.clone(),
        }
    }
}

/// `FLAG=VALUE`. As one word, the value cannot be taken for a flag or a verb.
fn option(flag: &str, value: impl AsRef<OsStr>) -> OsString {
    [OsStr::new(flag), value.as_ref()].join(OsStr::new("="))
}
