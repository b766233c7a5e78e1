//! Names the files of the containers that a plan replaces.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{ContainerFiles, Replaced, Warning, Written};
use executor_util::task::spawn_blocking;
use executor_volume::archive::item::Kind;
use futures_util::{StreamExt as _, stream};
use reconciler_model::drift::DriftKind;

use super::{
    layer::Layer,
    selection::{Place, Selection, size, stop_if},
};
use crate::{Storage, volume::wait};

/// The time for all containers, since a plan waits.
const TIMEOUT: Duration = Duration::from_secs(15);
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
    reports.buffered(CONCURRENCY).collect().await
}

async fn of_node(storage: Arc<Storage>, node: Replaced, limit: Instant) -> Warning {
    let warning = Warning::new(node.slot.clone(), node.lease.id.clone(), DriftKind::Unhealthy);
    let task = spawn_blocking(move || measure(&storage, &node, limit));
    let measured = async { tokio::time::timeout_at(limit.into(), task).await?? };
    let files = measured.await.unwrap_or_else(|error: io::Error| {
        tracing::warn!(%error, slot = %warning.slot, "cannot list the files of a container");
        ContainerFiles { is_partial: true, ..ContainerFiles::default() }
    });
    Warning { written: Some(Written::InContainer(files)), ..warning }
}

fn measure(storage: &Storage, node: &Replaced, limit: Instant) -> io::Result<ContainerFiles> {
    let engine = &storage.engine;
    let mut found = ContainerFiles::default();
    let Some(layer) = wait(Layer::of(engine, node.lease.id.as_str(), &node.volumes, limit))? else {
        return Ok(found);
    };
    let selection = Selection::of(engine, &layer, limit)?;
    let until = limit.min(Instant::now() + MEASURE_TIMEOUT);
    let mut read_bytes = 0;
    selection.read(&mut |item, _| {
        if item.kind == Kind::Directory {
            return Ok(stop_if(false));
        }
        let place = selection.place(&item.path);
        let files = match place {
            Place::Volume(volume) if volume != item.path => &mut found.for_volumes,
            Place::Folder(_) => &mut found.folders,
            // A volume cannot take the place of a file.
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
    Ok(found)
}
