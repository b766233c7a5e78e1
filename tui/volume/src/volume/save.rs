//! `levelhead volume snapshot` and `levelhead volume backup`.

use std::path::PathBuf;

use clap::Args;
use executor_plugin::volume::{Manifest, NotKept};
use reconciler_core::desired::VolumeAccess;
use tui_session::{
    absolute_path::absolute,
    context::Context,
    output::{
        escape,
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use super::{
    known::failure,
    target::{Target, TargetArgs},
};

#[derive(Debug, Args)]
pub struct SnapshotArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The name of the snapshot, by default `snapshot-N`.
    name: Option<String>,
}

#[derive(Debug, Args)]
pub struct BackupArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The archive to create, such as `data.tar`. It must not exist.
    #[arg(value_name = "BACKUP")]
    path: PathBuf,
}

pub(super) async fn snapshot(context: &Context, args: SnapshotArgs) -> Outcome {
    let target = open(context, &args.of).await?;
    let path = target.store.new_snapshot(&target.volume, args.name.as_deref());
    save(context, &target, path.map_err(|error| failure(&error))?, true).await
}

pub(super) async fn backup(context: &Context, args: BackupArgs) -> Outcome {
    let (target, path) = (open(context, &args.of).await?, absolute(&args.path)?);
    // Both are checked again when the file is written, but no node should stop in vain.
    let problem = if path.symlink_metadata().is_ok() {
        Some("it exists, and a backup never replaces a file")
    } else {
        path.parent().filter(|dir| !dir.is_dir()).map(|_| "its directory does not exist")
    };
    if let Some(problem) = problem {
        let text = format!("cannot write {}: {problem}", path.display());
        return Err(
            Failure::new(Exit::Invalid, text).hint("name a new file in an existing directory")
        );
    }
    save(context, &target, path, false).await
}

async fn open(context: &Context, args: &TargetArgs) -> Result<Target, Failure> {
    let target = Target::open(context, args).await?;
    if args.slot.is_some() && target.volume.spec.access != VolumeAccess::PerSlot {
        let text = format!("volume `{}` is not per-slot", args.volume);
        return Err(Failure::new(Exit::Invalid, text).hint("remove --slot"));
    }
    Ok(target)
}

async fn save(context: &Context, target: &Target, path: PathBuf, is_snapshot: bool) -> Outcome {
    let job = move |it: Target| it.store.save(&it.volume, it.slot.as_ref(), &path);
    let saved = target.run(context, |user| user.writes, job).await?;
    let (volume, summary) = (&target.volume.name, describe(saved.manifest.as_ref()));
    if context.global.json {
        print::json(&saved)?;
    } else if is_snapshot {
        print::line(format!("verified snapshot `{}` of volume `{volume}`: {summary}", saved.name));
    } else {
        print::line(format!(
            "verified backup {} of volume `{volume}`: {summary}",
            saved.path.display()
        ));
    }
    note_losses(if is_snapshot { "the snapshot" } else { "the backup" }, &saved.not_kept);
    if saved.manifest.is_some_and(|manifest| !manifest.writers_stopped) {
        print::note(
            "warning: the files were copied while they could change, so they may be inconsistent; --stop prevents that",
        );
    }
    Ok(Exit::Done)
}

/// Warns about each property of files that `subject`, a copy or a restored volume, lacks.
pub(super) fn note_losses(subject: &str, not_kept: &[NotKept]) {
    let (unknown, known): (Vec<_>, Vec<_>) = not_kept.iter().partition(|it| it.count == 0);
    for NotKept { property, hidden, count, paths, .. } in known {
        let lacks = if *hidden { "may lack" } else { "lacks" };
        let more = count.saturating_sub(paths.len() as u64);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let paths = paths.join(", ");
        print::note(format!(
            "warning: {subject} {lacks} the {property}: {}{more}",
            escape::line(&paths)
        ));
    }
    if !unknown.is_empty() {
        let names: Vec<_> = unknown.iter().map(|it| it.property.to_string()).collect();
        print::note(format!(
            "warning: the provider does not show these, so {subject} lacks any that the volume has: {}",
            names.join(", ")
        ));
    }
}

/// The size of a copy, and whether its writers were stopped.
pub(super) fn describe(manifest: Option<&Manifest>) -> String {
    let Some(manifest) = manifest else { return "damaged".to_owned() };
    let writers = if manifest.writers_stopped { "stopped" } else { "running" };
    let files = if manifest.files == 1 { "file" } else { "files" };
    format!("{} {files}, {}, writers {writers}", manifest.files, size(manifest.bytes))
}

/// A number of bytes in short form, such as `1.5 MiB`.
pub use executor_plugin::byte_size as size;
