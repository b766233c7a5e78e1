//! Names the files of the containers that a plan replaces.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{ContainerFiles, KeptPath, Replaced, Warning, Written, WrittenFiles};
use executor_util::task::spawn_blocking;
use executor_volume::archive::item::Kind;
use futures_util::{StreamExt as _, stream};

use super::{
    layer::Layer,
    selection::{Place, Selection, size, stop_if},
};
use crate::{Storage, volume::wait};

/// The time for all containers, since a plan waits.
const TIMEOUT: Duration = Duration::from_mins(1);
/// The time to measure the files of one. The engine runs no command in it meanwhile.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(3);
/// This many bytes are read even after that time. A busy engine can use it up before it sends any.
const MEASURED_BYTES_MIN: u64 = 1 << 20;
/// The bytes that the engine sends for a file, besides its content.
const HEADER_BYTES: u64 = 512;
const CONCURRENCY: usize = 4;

pub async fn of_nodes(storage: &Arc<Storage>, nodes: Vec<Replaced>) -> Vec<Warning> {
    let limit = Instant::now() + TIMEOUT;
    let reports = stream::iter(nodes).map(|node| of_node(Arc::clone(storage), node, limit));
    reports.buffered(CONCURRENCY).flat_map(stream::iter).collect().await
}

async fn of_node(storage: Arc<Storage>, node: Replaced, limit: Instant) -> Vec<Warning> {
    let asked = node.clone();
    let task = spawn_blocking(move || measure(&storage, &asked, limit));
    let measured = async { tokio::time::timeout_at(limit.into(), task).await?? };

    match measured.await {
        Ok((files, databases)) => {
            vec![
                node.report(Written::InContainer(files)),
                node.report(Written::Databases(databases)),
            ]
        }
        Err::<_, io::Error>(error) => {
            tracing::warn!(%error, slot = %node.request.slot, "cannot list the files of a container");
            vec![node.report(Written::Unknown)]
        }
    }
}

/// Returns the container's files, and the databases among them that get no volume.
fn measure(
    storage: &Storage,
    node: &Replaced,
    limit: Instant,
) -> io::Result<(ContainerFiles, WrittenFiles)> {
    let engine = &storage.engine;
    let mut found = ContainerFiles::default();
    let mut databases = WrittenFiles::default();
    let Some(lease) = &node.lease else { return Ok((found, databases)) };
    let Some(layer) = wait(Layer::of(engine, lease.id.as_str(), &node.volumes, limit))? else {
        return Ok((found, databases));
    };

    let selection = Selection::of(engine, &layer, limit)?;
    let until = limit.min(Instant::now() + MEASURE_TIMEOUT);
    let mut read_bytes = 0;
    selection.read(&mut |item, content| {
        if item.kind == Kind::Directory {
            return Ok(stop_if(false));
        }
        let place = selection.place(&item.path);
        // A volume for a folder cannot take the place of a file.
        let is_kept = node.volumes.iter().any(|kept| match kept {
            KeptPath::Folder(_) => kept.contains(&item.path) && kept.path() != item.path,
            KeptPath::File(_) => kept.contains(&item.path),
        });
        if !is_kept && node.gives_up(&item.path) {
            read_bytes += HEADER_BYTES + size(item);
            return Ok(stop_if(Instant::now() > until && read_bytes > MEASURED_BYTES_MIN));
        }
        if !is_kept && WrittenFiles::is_database(content)? {
            let name = WrittenFiles::database_of(&item.path).to_string_lossy();
            databases.insert(name.into_owned(), size(item));
        }

        let files = match place {
            _ if is_kept => &mut found.for_volumes,
            Place::Folder(_) => &mut found.folders,
            Place::Volume(_) | Place::File(_) => &mut found.beside_code,
        };
        files.insert(place.name(), size(item));
        read_bytes += HEADER_BYTES + size(item);
        let is_late = Instant::now() > until && read_bytes > MEASURED_BYTES_MIN;
        // The engine sends the next size only after this content.
        let is_cut = is_late || size(item) > ContainerFiles::KEPT_BYTES_MAX;
        found.is_partial |= is_cut;
        Ok(stop_if(is_cut))
    })?;
    Ok((found, databases))
}
