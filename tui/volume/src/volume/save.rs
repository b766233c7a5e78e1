//! `levelhead volume snapshot` and `levelhead volume backup`.

use std::path::PathBuf;

use clap::Args;
use driver_data::{file_path, not_kept};
use executor_volume::{ArchivePlace, Manifest, NotKept, SavedCopy};
use reconciler_core::{
    desired::VolumeAccess,
    run_record::{DataAction, VolumeAction, VolumeWork},
};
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
    known,
    request::{self, Succeeded},
    source,
    target::{Target, TargetArgs},
};
use crate::data_task::failure_of;

#[derive(Debug, Args)]
pub struct SnapshotArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The name of the snapshot, by default `snapshot-N`.
    name: Option<String>,
    /// Delete the snapshot with that name or path, in place of making one.
    #[arg(long, requires = "name", conflicts_with_all = ["stop", "slot", "cancel"])]
    delete: bool,
}

#[derive(Debug, Args)]
pub struct BackupArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The archive to create, such as `data.tar`. It must not exist. Without it, the volume's scheduled
    /// backup runs now.
    #[arg(value_name = "BACKUP")]
    path: Option<PathBuf>,
}

pub(super) async fn snapshot(context: &Context, args: SnapshotArgs) -> Outcome {
    if args.of.cancel {
        return request::cancel(context, &args.of.volume, "snapshot").await;
    }
    let target = open(context, &args.of).await?;
    if args.delete {
        return Box::pin(delete(context, &target, &args.name.unwrap_or_default())).await;
    }

    let path = target.reader.new_snapshot(args.name.as_deref()).map_err(failure_of)?;
    let path = absolute(&path)?;
    save(context, &target, VolumeAction::Snapshot(file_path(&path)), path).await
}

async fn delete(context: &Context, target: &Target, name: &str) -> Outcome {
    let volume = &target.name;
    let mut snapshots = target.snapshots(context).await?;
    snapshots.retain(|saved| saved.name == name || saved.path.as_os_str() == name);
    let saved = match snapshots.as_slice() {
        [saved] => saved,
        [] => {
            let text = format!("volume `{volume}` has no snapshot `{name}`");
            return Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"));
        }
        several => {
            let text = format!("volume `{volume}` has {} snapshots `{name}`", several.len());
            let hint = "name one by the path that `levelhead volume list` shows";
            return Err(Failure::new(Exit::Invalid, text).hint(hint));
        }
    };
    if known::has_old_driver(context).await? {
        let failure = Failure::new(Exit::Refused, "the driver is too old to delete a snapshot");
        return Err(failure.hint("restart the driver with this version"));
    }

    let ArchivePlace { host, path } = target.place(context, &saved.path);
    let path = if host.is_some() { path } else { absolute(&path)? };
    let work = target.work(context, VolumeAction::Snapshot(file_path(&path)));
    let work = VolumeWork { file_host: host, deletes_snapshot: true, ..work };
    let Succeeded { exit, .. } =
        request::run(context, target, DataAction::Volume(Box::new(work))).await?;

    if context.global.json {
        print::json(&serde_json::json!({ "deleted": saved }))?;
    } else {
        print::line(format!("deleted snapshot `{}` of volume `{volume}`", saved.name));
    }
    Ok(exit)
}

/// An earlier snapshot or scheduled backup with files, for a copy that has none.
async fn earlier_with_files(context: &Context, target: &Target) -> Option<String> {
    // The copy has been made, whether or not the others can be listed.
    if let Ok(Some(listed)) = source::scheduled(context, target).await
        && let Some(path) = listed.with_files.into_iter().next()
    {
        return Some(path);
    }

    let snapshots = target.snapshots(context).await.ok()?;
    let has_files = |saved: &&SavedCopy| saved.manifest.as_ref().is_some_and(|own| own.files > 0);
    snapshots.iter().rfind(has_files).map(|saved| format!("snapshot `{}`", saved.name))
}

pub(super) async fn backup(context: &Context, args: BackupArgs) -> Outcome {
    if args.of.cancel {
        return request::cancel(context, &args.of.volume, "backup").await;
    }
    let target = open(context, &args.of).await?;
    let Some(path) = &args.path else { return scheduled(context, &target).await };
    let path = absolute(path)?;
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
    save(context, &target, VolumeAction::Backup(file_path(&path)), path).await
}

/// Runs the backup that the volume declares.
async fn scheduled(context: &Context, target: &Target) -> Outcome {
    let name = &target.name;
    let declared = context.loaded.shape.run_settings().backups.get(name);
    let problem = match declared {
        None => Some(format!("volume `{name}` has no scheduled backup, so name a file")),
        Some(backup) if target.slot.is_some() || (target.stop && !backup.stop) => Some(format!(
            "the scheduled backup runs as [volume.{name}.backup] declares it; name a file to use --stop or --slot"
        )),
        Some(_) => None,
    };
    if let Some(problem) = problem {
        let stop = if target.stop { " --stop" } else { "" };
        let hint = format!("levelhead volume backup {name} {name}.tar{stop}");
        return Err(Failure::new(Exit::Usage, problem).hint(hint));
    }
    let action = target.action(context, VolumeAction::ScheduledBackup);
    let Succeeded { report, exit } = request::run(context, target, action).await?;
    let archive = report.archive.unwrap_or_default();
    if context.global.json {
        print::json(&serde_json::json!({ "volume": name, "path": archive }))?;
    } else {
        print::line(format!("verified backup {archive} of volume `{name}`"));
    }
    Ok(exit)
}

async fn open(context: &Context, args: &TargetArgs) -> Result<Target, Failure> {
    let target = Target::open(context, args).await?;
    if args.slot.is_some() && target.reader.volume.spec.access != VolumeAccess::PerSlot {
        let text = format!("volume `{}` is not per-slot", args.volume);
        return Err(Failure::new(Exit::Invalid, text).hint("remove --slot"));
    }
    Ok(target)
}

async fn save(context: &Context, target: &Target, action: VolumeAction, path: PathBuf) -> Outcome {
    let is_snapshot = matches!(action, VolumeAction::Snapshot(_));
    let Succeeded { report, exit } =
        request::run(context, target, target.action(context, action)).await?;
    let mut saved = SavedCopy::read(path);
    if saved.manifest.is_none() {
        let text = format!(
            "the driver has written {}, but this command cannot read it",
            saved.path.display()
        );
        let hint = "name a directory that the driver and this command share";
        return Err(Failure::new(Exit::Unavailable, text).hint(hint));
    }
    saved.not_kept = not_kept(&report.not_kept);
    let volume = &target.name;
    let summary = describe(saved.manifest.as_ref());
    let is_empty = saved.manifest.as_ref().is_some_and(|manifest| manifest.files == 0);
    let earlier = if is_empty { earlier_with_files(context, target).await } else { None };
    let verb = if earlier.is_some() { "wrote" } else { "verified" };
    if context.global.json {
        print::json(&saved)?;
    } else if is_snapshot {
        print::line(format!("{verb} snapshot `{}` of volume `{volume}`: {summary}", saved.name));
    } else {
        let path = saved.path.display();
        print::line(format!("{verb} backup {path} of volume `{volume}`: {summary}"));
    }

    if let Some(earlier) = earlier {
        print::note(format!("warning: the volume has no files, but {earlier} has"));
    }
    note_losses(if is_snapshot { "the snapshot" } else { "the backup" }, &saved.not_kept);
    if report.skipped_before && !is_snapshot {
        print::note(
            "warning: the volume's `before` did not run, because it needs a ready node; the backup has only what was there already",
        );
    }
    Ok(exit)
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
    let writers = if manifest.writers_stopped {
        "stopped"
    } else if manifest.writers_paused {
        "paused"
    } else if manifest.unchanged {
        "idle"
    } else {
        "running"
    };
    let files = if manifest.files == 1 { "file" } else { "files" };
    let lost = if manifest.lacks_slots { ", without the slots that are lost" } else { "" };
    format!("{} {files}, {}, writers {writers}{lost}", manifest.files, size(manifest.bytes))
}

/// A number of bytes in short form, such as `1.5 MiB`.
pub use executor_util::disk::byte_size as size;
