//! Guards the data of a Compose project whose place a run takes.

use std::io;

use bollard::{Docker, query_parameters::ListVolumesOptions};
use executor_docker_engine::{
    Engine,
    container::{labels, listed::ListedContainer},
};
use executor_volume::Volume;
use serde_json::json;

use super::named::{engine_name, wait};

/// On a volume that Compose made, its key in the Compose file.
const COMPOSE_VOLUME: &str = "com.docker.compose.volume";
/// Only containers that Compose manages have this label.
const COMPOSE_HASH: &str = "com.docker.compose.config-hash";

/// Objects to a new, empty volume if the Compose project named like the `run` has one of that name.
pub(super) fn unadopted(engine: &Engine, volume: &Volume, run: &str) -> io::Result<Option<String>> {
    let filters = Some([("label".to_owned(), vec![COMPOSE_VOLUME.to_owned()])].into());
    let list = |client: Docker| async move {
        client.list_volumes(Some(ListVolumesOptions { filters })).await
    };
    let all = wait(engine.call(Engine::inspect_deadline(), list))?.volumes;
    let found = all.into_iter().flatten().find(|found| {
        let has =
            |label, name| found.labels.get(label).is_some_and(|theirs| is_import_of(name, theirs));
        has(labels::COMPOSE_PROJECT, run) && has(COMPOSE_VOLUME, volume.name.as_str())
    });
    Ok(found.map(|found| {
        let (ours, theirs) = (&volume.name, found.name);
        format!(
            "volume `{ours}` would start empty beside {theirs}, which Compose made for this project; \
             to keep that data, add `external = true` and `name = \"{theirs}\"` to [volume.{ours}], \
             or give it another `name` to start empty"
        )
    }))
}

/// True if `ours` is Compose's name `theirs`, or what an import makes of it.
fn is_import_of(ours: &str, theirs: &str) -> bool {
    let letters =
        |name: &str| name.to_ascii_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "");
    [ours, ours.trim_start_matches("app-")].map(letters).contains(&letters(theirs))
}

/// Objects while the project itself, or another run that adopted the volume, still uses it. Two
/// databases on the same files would corrupt them.
pub(super) fn other_user(engine: &Engine, volume: &Volume) -> io::Result<Option<String>> {
    let name = engine_name(volume.whole());
    let filter = json!({ "volume": [name] });
    let all = wait(engine.list_containers(&filter, Engine::inspect_deadline()))?;
    Ok(all.into_iter().find_map(|found| {
        let found = ListedContainer::of(found).ok().filter(|found| found.runs)?;
        let advice = match (found.labels.get(labels::RUN), found.labels.get(labels::COMPOSE_PROJECT)) {
            (Some(run), _) if *run != volume.run.to_string() => {
                "take that run down, or give this volume another `name`".to_owned()
            }
            // Another project may share it on purpose.
            (None, Some(project)) if found.labels.contains_key(COMPOSE_HASH) && is_of(engine, &name, project) => {
                format!("stop the project with `docker compose -p {project} down`, which keeps its volumes")
            }
            _ => return None,
        };
        Some(format!("container {} is still using {name}; {advice}", found.name))
    }))
}

/// False if the volume is known to belong to another Compose project.
fn is_of(engine: &Engine, volume: &str, project: &str) -> bool {
    let found = wait(engine.get(format!("/volumes/{volume}"), Engine::inspect_deadline()));
    found.unwrap_or_default()["Labels"][labels::COMPOSE_PROJECT]
        .as_str()
        .is_none_or(|owner| owner == project)
}
