//! `levelhead file`: prints the resolved cluster file or its schema, or converts the file.

use std::path::Path;

use clap::Subcommand;
use driver_config::{Inputs, Source, UpgradeError};
use driver_sections::ProviderRegistry;
use tui_inspect::export;
use tui_session::{
    args::{flags::FileArg, global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

#[derive(Debug, Subcommand)]
pub(crate) enum FileVerb {
    /// Print the file with its overlays merged and its variables filled in.
    Render {
        #[command(flatten)]
        file: FileArg,
    },
    /// Print the JSON Schema of cluster files, for editors.
    Schema,
    /// Convert a version 1 file to version 2, replacing no node.
    Upgrade {
        #[command(flatten)]
        file: FileArg,
        /// Print the converted file instead of saving it.
        #[arg(long)]
        dry_run: bool,
    },
}

pub(crate) fn run(verb: &FileVerb, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let locate = |file| ConfigFile::locate(global, file, Purpose::Apply(ResetFlags::default()));
    match verb {
        FileVerb::Render { file } => {
            let file = file.file.as_path();
            let (located, source) = (locate(file), read(file)?);
            located.reused_inputs_note(global).iter().for_each(print::note);
            let text = driver_config::render(&source, &located.inputs, catalogue)?;
            show(file, &text, global)
        }
        FileVerb::Schema => {
            let schema = driver_config::json_schema(catalogue);
            if global.json {
                print::json(&schema)?;
            } else {
                print::raw(format!("{schema:#}\n").as_bytes());
            }
            Ok(Exit::Done)
        }
        FileVerb::Upgrade { file, dry_run } => {
            let (located, source) = (locate(&file.file), read(&file.file)?);
            upgrade(&source, &located.inputs, *dry_run, global, catalogue)
        }
    }
}

fn read(file: &Path) -> Result<Source, Failure> {
    tui_session::project_file::require(file)?;
    Ok(driver_config::read(file).map_err(driver_config::ConfigError::from)?)
}

fn show(file: &Path, text: &str, global: &Global) -> Outcome {
    if global.json {
        print::json(&serde_json::json!({"file": file, "text": text}))?;
    } else {
        print::raw(text.as_bytes());
    }
    Ok(Exit::Done)
}

fn upgrade(
    source: &Source,
    inputs: &Inputs,
    dry_run: bool,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Outcome {
    let (file, name) = (&source.path, source.path.display());
    let converted = driver_config::upgrade(source, inputs, catalogue).map_err(|error| {
        if let UpgradeError::Invalid(error) = error {
            return Failure::from(error);
        }
        let hint = "keep it in version 1, which stays supported and accepts all keys";
        Failure::new(Exit::Invalid, error.to_string()).hint(hint)
    })?;
    if dry_run {
        return show(file, converted.as_ref().unwrap_or(&source.text), global);
    }
    if let Some(text) = &converted {
        export::replace(file, text).map_err(|error| {
            Failure::new(Exit::Invalid, format!("cannot write {name}: {error}"))
        })?;
    }
    if global.json {
        print::json(&serde_json::json!({"file": file, "changed": converted.is_some()}))?;
    } else if converted.is_some() {
        print::line(format!("converted {name} to version 2; no node will be replaced"));
        print::note(
            "the added keys keep the defaults of version 1; remove one to get the new default",
        );
    } else {
        print::line(format!("{name} is already in version 2"));
    }
    Ok(Exit::Done)
}
