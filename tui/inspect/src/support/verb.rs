//! The subcommands of `levelhead support`.

use std::path::{Path, PathBuf};

use checkpoint::local::Receipt;
use clap::{Args, Subcommand};
use serde_json::json;
use tui_session::{
    args::flags::FileFlag,
    output::{
        exit::{Exit, Failure, Outcome},
        new_file::NewFile,
        print,
        table::table,
    },
};

use super::{
    bundle::{Bundle, MANIFEST},
    collect, receipt,
    run::Run,
};

#[derive(Debug, Subcommand)]
pub enum SupportVerb {
    /// Show what a bundle would contain, without writing it.
    Preview {
        /// Print this file of the bundle instead of the list, such as `cluster.toml`.
        name: Option<String>,
        #[command(flatten)]
        content: Content,
    },
    /// Write a bundle to a new file.
    Create {
        /// The archive to write, such as `bundle.tar.gz`.
        #[arg(value_name = "FILE")]
        bundle: PathBuf,
        #[command(flatten)]
        content: Content,
    },
    /// Delete a bundle, if it is exactly the file that was written.
    Delete {
        /// The archive that `support create` wrote.
        #[arg(value_name = "FILE")]
        bundle: PathBuf,
        #[command(flatten)]
        file: FileFlag,
    },
}

#[derive(Debug, Args)]
pub struct Content {
    /// Include the last lines that the nodes wrote. They may contain your users' data.
    #[arg(long)]
    node_output: bool,
    #[command(flatten)]
    file: FileFlag,
}

impl SupportVerb {
    pub async fn run(self, run: &Run<'_>) -> Outcome {
        match self {
            Self::Preview { name, content } => {
                let bundle = collect::bundle(run, content.node_output).await;
                match name {
                    Some(name) => show_file(run, &bundle, &name)?,
                    None if run.global.json => print::json(&bundle)?,
                    None => summary(&bundle).into_iter().for_each(print::line),
                }
            }
            Self::Create { bundle: path, content } => {
                // Refuse a bad name before the slow part.
                drop(NewFile::create(&path)?);
                create(run, &collect::bundle(run, content.node_output).await, &path)?;
            }
            Self::Delete { bundle: path, .. } => {
                let deleted = receipt::delete(&run.paths, &path)?;
                if run.global.json {
                    print::json(&json!({"file": path.to_string_lossy(), "deleted": deleted}))?;
                } else if deleted {
                    print::line(format!("deleted {}", path.display()));
                } else {
                    print::line(format!("{} is already gone", path.display()));
                }
            }
        }
        Ok(Exit::Done)
    }
}

/// The lines of `support preview`.
pub async fn preview(run: &Run<'_>) -> Vec<String> {
    summary(&collect::bundle(run, false).await)
}

fn show_file(run: &Run<'_>, bundle: &Bundle, name: &str) -> Result<(), Failure> {
    let file = bundle.files.iter().find(|file| file.name == name).map(|file| file.text.clone());
    let Some(text) = file.or_else(|| (name == MANIFEST).then(|| bundle.manifest())) else {
        let failure = Failure::new(Exit::Invalid, format!("the bundle has no file `{name}`"));
        return Err(failure.hint("`levelhead support preview` lists its files"));
    };
    if run.global.json {
        return print::json(&json!({"name": name, "text": text}));
    }
    text.lines().for_each(print::line);
    Ok(())
}

fn summary(bundle: &Bundle) -> Vec<String> {
    let rows = bundle.files.iter().map(|file| {
        let cut = file.cut.as_ref().map(|cut| format!(" ({cut})")).unwrap_or_default();
        vec![file.name.clone(), file.bytes.to_string(), format!("{}{cut}", file.about)]
    });
    let mut lines = table("FILE >BYTES CONTENTS", rows);
    lines.extend([String::new(), "Left out:".to_owned()]);
    lines.extend(bundle.left_out.iter().map(|it| format!("  {}: {}", it.what, it.why)));
    lines
}

fn create(run: &Run<'_>, bundle: &Bundle, path: &Path) -> Result<(), Failure> {
    let archive =
        bundle.archive().map_err(|error| Failure::internal("cannot pack the bundle", &error))?;
    let mut file = NewFile::create(path)?;
    file.append(&archive)?;
    let receipt = receipt::of(path, &file.metadata()?, &archive);
    // A full or read-only state directory is a reason to want a bundle, so it must not prevent one.
    let saved = receipt::save(&receipt, &run.paths);
    file.finish().inspect_err(|_| receipt::discard(&receipt, &run.paths))?;
    if let Err(failure) = &saved {
        let why = &failure.message;
        print::note(format!("warning: `support delete` will not know this bundle: {why}"));
    }
    let Receipt { bytes, sha256, .. } = &receipt;
    if run.global.json {
        return print::json(&json!({
            "file": path.to_string_lossy(),
            "bytes": bytes,
            "sha256": sha256,
            "recorded": saved.is_ok(),
            "manifest": bundle,
        }));
    }
    summary(bundle).into_iter().for_each(print::line);
    print::line(format!("\nwrote {} ({bytes} bytes)", path.display()));
    print::note("Nothing was uploaded. Redaction can miss a secret: read it before you share it.");
    Ok(())
}
