//! Saves the files of a container before it is removed. If that fails, the container stays.

use std::{
    fs::{self, File},
    io::{self, BufWriter},
    path::Path,
    sync::Arc,
};

use executor_docker_engine::error::{EngineError, Problem};
use executor_plugin::{ContainerFiles, EffectContext, WrittenFiles};
use executor_util::{atomic_file::if_found, task::spawn_blocking};
use executor_volume::archive::item::Kind;

use super::{
    archives::{Archive, Archives},
    layer::Layer,
    seed,
    selection::{Place, Selection, engine_error, size, stop_if},
};
use crate::Storage;

/// The archive that is being written. The next save replaces one that was interrupted.
const PARTIAL: &str = "partial";
/// The space that a save leaves free, since the journal may be on the same disk.
const FREE_BYTES_MIN: u64 = 64 << 20;
/// The engine cannot skip a file, so this bounds the search for smaller ones that still fit.
const SKIPPED_BYTES_MAX: u64 = 4 << 30;

pub async fn before_removal(
    storage: &Arc<Storage>,
    ctx: &EffectContext,
    container: &str,
) -> Result<(), Problem> {
    let mut mounts = seed::wanted_mounts(storage);
    mounts.retain(|mount| mount.group == ctx.slot.group);
    let paths: Vec<_> = mounts.iter().map(|mount| mount.kept.clone()).collect();
    let Some(layer) = Layer::of(&storage.engine, container, &paths, ctx.deadline).await? else {
        return Ok(());
    };
    if layer.runs() {
        storage.engine.kill(container, ctx.deadline).await?;
    }
    let shared = Arc::clone(storage);
    let effect = ctx.clone();
    let saved = spawn_blocking(move || {
        match save(&shared, &effect, &layer) {
            Err(error) if engine_error(&error).is_some_and(is_final) => {
                tracing::warn!(%error, slot = %effect.slot, "cannot read the files of a container");
            }
            saved => saved?,
        }
        mounts.iter().try_for_each(|mount| seed::after_save(&shared, &effect, &mount.volume))
    });
    saved.await.unwrap_or_else(|crash| Err(crash.into())).map_err(|error| {
        Problem::Unavailable(format!(
            "cannot save the files that the container wrote, so it stays: {error}; fix that, or \
             give them up with `docker rm {container:.12}`"
        ))
    })
}

/// True if no retry can help: the container is gone, or a proxy forbids reading its files.
fn is_final(error: &EngineError) -> bool {
    error.is_absence() || matches!(error, EngineError::Refused { status: 403 | 405 | 501, .. })
}

fn save(storage: &Storage, ctx: &EffectContext, layer: &Layer) -> io::Result<()> {
    let selection = Selection::of(&storage.engine, layer, ctx.deadline)?;
    if selection.is_empty() {
        return Ok(());
    }
    let archives = Archives::new(&storage.env.state_dir);
    let _lock = archives.lock(&ctx.slot)?;
    let started = layer.started().unwrap_or_default().replace(':', "");
    let mut archive = Archive::new(format!("{started}-{:.12}.tar", layer.container));
    if archives.index(&ctx.slot)?.archives.iter().any(|known| known.name == archive.name) {
        return Ok(());
    }
    let dir = archives.dir(&ctx.slot);
    let written = write(&selection, &dir, &mut archive);
    if_found(fs::remove_file(dir.join(PARTIAL)))?;
    let skipped = written?;
    if archive.remaining == 0 && skipped.is_empty() {
        return Ok(());
    }
    tracing::info!(slot = %ctx.slot, kept = %archive.files, %skipped, "saved written files");
    archives.update(&ctx.slot, |index| {
        index.deleted.add(skipped);
        if archive.remaining > 0 {
            index.add(archive);
        }
    })?;
    storage.warnings_stale.notify_one();
    Ok(())
}

/// Writes `archive` into `dir`, unless it has no files. Returns those that exceed the limit.
fn write(selection: &Selection<'_>, dir: &Path, archive: &mut Archive) -> io::Result<WrittenFiles> {
    let partial = dir.join(PARTIAL);
    let mut tar = tar::Builder::new(BufWriter::new(File::create(&partial)?));
    let mut skipped = WrittenFiles::default();
    selection.read(&mut |item, data| {
        let place = selection.place(&item.path);
        let counted = if matches!(place, Place::Volume(_)) { 0 } else { size(item) };
        if archive.counted + counted > ContainerFiles::KEPT_BYTES_MAX {
            skipped.insert(place.name(), counted);
            return Ok(stop_if(skipped.bytes() > SKIPPED_BYTES_MAX));
        }
        if item.kind != Kind::Directory {
            check_space(dir, size(item))?;
            archive.files.insert(place.name(), size(item));
            archive.counted += counted;
            archive.remaining += 1;
        }
        item.below(Path::new("/"))?.append(&mut tar, Path::new(""), data)?;
        Ok(stop_if(false))
    })?;
    if archive.remaining > 0 {
        tar.into_inner()?.into_inner()?.sync_all()?;
        fs::rename(partial, dir.join(&archive.name))?;
    }
    Ok(skipped)
}

fn check_space(dir: &Path, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(dir)?;
    if disk.f_bavail.saturating_mul(disk.f_frsize) < bytes.saturating_add(FREE_BYTES_MIN) {
        return Err(io::Error::other(format!("the disk of {} is too full", dir.display())));
    }
    Ok(())
}
