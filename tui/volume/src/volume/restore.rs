//! `levelhead volume restore`.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use driver_controller::StartMode;
use driver_protocol::Edit;
use executor_plugin::volume::{HostPath, Manifest, NewArchive, VolumeError, create_private_dir};
use reconciler_core::{desired::Scheduled, id::ResourceName, resource::ResourceState};
use tui_session::{
    absolute_path::absolute,
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

use super::{
    elsewhere,
    known::{self, blocking},
    save::{describe, note_losses, size},
    target::{Target, TargetArgs},
};
use crate::change::prompt;

#[derive(Debug, Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub(super) of: TargetArgs,
    /// The name of one of the volume's snapshots, the path of a backup, or `HOST:PATH`.
    #[arg(value_name = "SNAPSHOT|BACKUP", required_unless_present = "latest")]
    source: Option<PathBuf>,
    /// Restore the newest scheduled backup.
    #[arg(long, conflicts_with = "source")]
    latest: bool,
    /// Restore a lost volume on this host, and start its nodes there.
    #[arg(long, value_name = "HOST", conflicts_with = "slot")]
    host: Option<String>,
}

pub(super) async fn run(context: &Context, args: RestoreArgs) -> Outcome {
    let name = &args.of.volume;
    let mut target = Target::open(context, &args.of).await?;
    let relocation = elsewhere::request(context, &target, args.host.as_deref())?;
    if let Some(request) = &relocation {
        target.volume.spec = target.volume.spec.on_host(&request.to);
    }
    check_leader(context, &target)?;
    let named = args.source.clone().map_or_else(|| latest(context, name), Ok)?;
    let fetched = fetch(context, &target, &named).await?;
    let source = match &fetched {
        Some(archive) => archive.temporary_path(),
        None => source(context, name, &named)?,
    };
    let shown = if fetched.is_some() { named } else { source.clone() };
    let asks = !args.of.yes && tui_session::visit::terminals() == (true, true);
    if asks || args.of.stop {
        // No node should stop, and nobody be asked, for an archive that cannot be restored.
        let (it, path) = (target.clone(), source.clone());
        let manifest =
            blocking(move || it.store.verify(&it.volume, it.slot.as_ref(), &path)).await?;
        if asks {
            confirm(&target, args.of.stop, &shown, &manifest).await?;
        }
    }
    let job = move |it: Target| it.store.restore(&it.volume, it.slot.as_ref(), &source);
    let mut restored = target.run(context, |_| true, job).await?;
    restored.from.name = shown.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    restored.from.path = shown;
    let mut exit = Exit::Done;
    if let Some(request) = &relocation {
        exit = elsewhere::switch(context, &target, request).await?;
    } else if let Ok(Some(driver)) = context.attached().await {
        // A driver inspects lost volumes before it plans, and so sees at once that this one is back.
        drop(driver.propose(Edit::None.into()).await);
    }
    if let Some(previous) = &restored.previous {
        note_losses(&format!("snapshot `{}`", previous.name), &previous.not_kept);
    }
    note_losses("the restored volume", &restored.not_kept);
    if context.global.json {
        print::json(&restored)?;
        return Ok(exit);
    }
    let manifest = restored.from.manifest.as_ref();
    let made = manifest.map(|manifest| style::time(manifest.created)).unwrap_or_default();
    print::line(format!("restored volume `{name}` to its state of {made}: {}", describe(manifest)));
    if let Some(previous) = &restored.previous {
        let what = relocation.as_ref().map_or_else(
            || "its earlier content".to_owned(),
            |request| format!("the old copy that host {} had", request.to),
        );
        print::line(format!("{what} is in snapshot `{}`", previous.name));
    }
    let record = known::volumes(context)?.remove(name).and_then(|known| known.record);
    if !context.is_driven()? && record.is_none_or(|record| record.state == ResourceState::Lost) {
        print::note(format!("next: {}", context.command("up -d")));
    }
    Ok(exit)
}

/// The path, or `HOST:PATH`, of the newest archive that the volume's schedule has written.
fn latest(context: &Context, volume: &ResourceName) -> Result<PathBuf, Failure> {
    let live = known::live(context)?;
    let firings = live.shape().firings(&Scheduled::Backup(volume.clone()));
    let Some(newest) = firings.and_then(|firings| firings.newest.as_ref()) else {
        let text = format!("the journal knows no scheduled backup of volume `{volume}`");
        return Err(Failure::new(Exit::Invalid, text).hint("name a backup in place of --latest"));
    };
    Ok(newest.archive.clone().into())
}

/// Fails if a leader on another machine could start a node on the volume during the restore. The
/// locks that prevent that hold back only this machine's driver, unless they are on an SSH host.
fn check_leader(context: &Context, target: &Target) -> Result<(), Failure> {
    let local = || context.options(StartMode::Waiting, Duration::ZERO).machine_local();
    if target.store.is_remote() || local().contains(&target.volume.spec.provider) {
        return Ok(());
    }
    context.check_may_lead().map_err(|failure| {
        if failure.exit != Exit::Refused {
            return failure;
        }
        failure.hint("run the restore on the leader's machine")
    })
}

/// Shows what the restore will do, and fails unless the user agrees.
async fn confirm(
    target: &Target,
    may_stop: bool,
    source: &Path,
    manifest: &Manifest,
) -> Result<(), Failure> {
    let it = target.clone();
    let (report, mut users) = blocking(move || {
        Ok((it.store.report(&it.volume)?, it.store.users(&it.volume, it.slot.as_ref())?))
    })
    .await?;
    users.retain(|user| user.running);
    let names = users.iter().map(|user| user.name.as_str()).collect::<Vec<_>>().join(", ");
    let (name, made) = (&target.volume.name, style::time(manifest.created));
    if users.iter().any(|user| !may_stop || !user.is_node) {
        let in_use = VolumeError::InUse(format!("volume `{name}` is in use by {names}"));
        return Err(known::failure(&in_use));
    }
    let slot = target.slot.as_ref().map(|slot| format!(" of {slot}")).unwrap_or_default();
    print::note(format!("Plan: restore volume `{name}`{slot} from {}", source.display()));
    print::note(format!(
        "  the archive: volume `{}` at {made}, {}",
        manifest.volume,
        describe(Some(manifest))
    ));
    if !users.is_empty() {
        print::note(format!("  stop {names} first, and start again afterwards"));
    }
    if report.exists {
        let bytes = report.size.filter(|_| target.slot.is_none());
        let bytes = bytes.map(|bytes| format!(" ({})", size(bytes))).unwrap_or_default();
        print::note(format!("  save the present content{bytes} as a snapshot `before-restore-N`"));
        print::note(format!("  replace the content of {}", report.location));
    } else {
        print::note(format!("  create {}", report.location));
    }
    if prompt::ask_yes("This replaces the volume's data. Continue? Type yes: ").await? {
        return Ok(());
    }
    let failure = Failure::new(Exit::Refused, "not confirmed; nothing was changed");
    Err(failure.hint("answer yes, or add --yes"))
}

/// Copies the archive to this machine if `source` is `HOST:PATH`. The copy has no name, so nothing is left of it.
async fn fetch(
    context: &Context,
    target: &Target,
    source: &Path,
) -> Result<Option<NewArchive>, Failure> {
    let pool = context.loaded.shape.placement().pools.get(&target.volume.spec.provider);
    let found = pool.iter().flat_map(|pool| pool.sites.keys()).find_map(|host| {
        let path = source.to_str()?.strip_prefix(host)?.strip_prefix(':')?;
        Some((host.clone(), PathBuf::from(path)))
    });
    let Some((host, path)) = found else { return Ok(None) };
    if source.exists() {
        return Ok(None);
    }
    print::note(format!("fetching the archive from {host}"));
    let dir = context.paths.dir().to_owned();
    let target = target.clone();
    blocking(move || {
        create_private_dir(&dir)?;
        let archive = NewArchive::create(&dir.join("fetched.tar"))?;
        let at = HostPath { run: target.volume.run, host: &host, path: &path };
        target.store.hosts()?.fetch_archive(at, archive.file())?;
        Ok(Some(archive))
    })
    .await
}

/// The newest snapshot with the given name, or else the file.
fn source(context: &Context, volume: &ResourceName, source: &Path) -> Result<PathBuf, Failure> {
    let snapshots = known::snapshots(context)?.remove(volume).unwrap_or_default();
    let named = snapshots.into_iter().filter(|one| source.as_os_str() == one.name.as_str());
    if let Some(snapshot) = named.max_by_key(|one| one.manifest.as_ref().map(|it| it.created)) {
        return Ok(snapshot.path);
    }
    if source.symlink_metadata().is_ok() {
        return absolute(source);
    }
    let source = source.display();
    let text = format!("`{source}` is neither a snapshot of volume `{volume}` nor a file");
    Err(Failure::new(Exit::Invalid, text).hint("levelhead volume list"))
}
