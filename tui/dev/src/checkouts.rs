//! Keeps a working copy from writing to the data of another one.
//!
//! A second checkout has a copy of `.env`, and often the same names for its volumes. Its migrations would
//! then run on the first one's database, so each start checks where its volumes and addresses lead.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use crate::{addresses, database};
use checkpoint::read_journal;
use driver_config::delivered::SecretValues;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    id::GroupId,
    tree::CollectTree as _,
};
use tui_session::{
    context::Context,
    known_runs::KnownRun,
    output::exit::{Exit, Failure},
};
use tui_text::command_hint::quoted;

use tui_change::other_folder;

/// A run of another folder that still exists.
struct Other {
    folder: PathBuf,
    run: KnownRun,
}

/// Refuses to start if a node would use another checkout's data. `verb` is the user's.
pub fn check(context: &Context, verb: &str) -> Result<(), Failure> {
    if !other_folder::is_local(context) {
        return Ok(());
    }
    let others = others(context);
    let found = shared_run(context)
        .or_else(|| shared_volume(context, &others))
        .or_else(|| foreign_address(context, &others));
    let Some(Conflict { what, advice }) = found else { return Ok(()) };
    let failure = Failure::new(Exit::Refused, format!("{what}; nothing was changed"));
    let details = vec![format!("If the data is shared on purpose, add --force to `{verb}`.")];
    Err(Failure { details, ..failure }.hint(advice))
}

struct Conflict {
    what: String,
    advice: String,
}

fn folder_of(file: &str) -> Option<PathBuf> {
    Path::new(file).parent()?.canonicalize().ok()
}

fn others(context: &Context) -> Vec<Other> {
    let own = context.base_dir().canonicalize().ok();
    let mut others = Vec::new();
    for run in KnownRun::all(None) {
        let folder = run.shape.origin().path.as_deref().and_then(folder_of);
        if run.shape.uuid != context.loaded.shape.uuid && folder != own {
            others.extend(folder.map(|folder| Other { folder, run }));
        }
    }
    others
}

/// Two files with one `uuid` have the same volumes. They belong to the folder that was first.
fn shared_run(context: &Context) -> Option<Conflict> {
    other_folder::of_run(context)?;
    let live = context.config.applied()?;
    let origin = live.origin();
    let first = origin.earlier_paths.iter().chain(&origin.path).find_map(|file| folder_of(file))?;
    let has_data = !other_folder::volumes(context.paths.dir()).is_empty()
        || live.groups().any(|group| group.spec.boot.uses_data());
    if !has_data || context.base_dir().canonicalize().is_ok_and(|own| own == first) {
        return None;
    }
    Some(Conflict {
        what: format!("the folder {} uses the same run and the same data", quoted(&first)),
        advice: "remove `uuid` from the file, so that each folder has its own".to_owned(),
    })
}

fn shared_volume(context: &Context, others: &[Other]) -> Option<Conflict> {
    let shape = &context.loaded.shape;
    let own = other_folder::named_volumes(context.paths.dir());
    let created = |dir: &Path| dir.metadata().and_then(|found| found.created()).ok();
    let mounts = started(shape).flat_map(|group| group.spec.volume_mounts());
    for mount in mounts.filter(|mount| !mount.read_only) {
        let Some(name) = shape.volume(&mount.name).and_then(|volume| volume.name.as_deref()) else {
            continue;
        };
        let has_it = |volumes: &[(_, String)]| volumes.iter().any(|(_, place)| place == name);
        for other in
            others.iter().filter(|other| has_it(&other_folder::named_volumes(&other.run.dir)))
        {
            // If both have used it, the older run keeps it.
            if !has_it(&own) || created(&other.run.dir) < created(context.paths.dir()) {
                return Some(Conflict {
                    what: format!(
                        "the volume {name} has the data of the folder {}",
                        quoted(&other.folder)
                    ),
                    advice: format!(
                        "give the volume `{}` another `name` in this checkout, or none; for Compose, also try another COMPOSE_PROJECT_NAME in .env",
                        mount.name
                    ),
                });
            }
        }
    }
    None
}

fn started(shape: &ClusterShape) -> impl Iterator<Item = &RunNodeGroupSpec> {
    shape.groups().filter(|group| group.count > 0).map(AsRef::as_ref)
}

/// The ports of this machine that the settings of the processes name, each with its variable.
fn named_ports(context: &Context) -> BTreeMap<u16, String> {
    let shape = &context.loaded.shape;
    let processes: Vec<_> =
        started(shape).filter(|group| !database::is_container(&group.spec)).collect();
    let references = processes.iter().flat_map(|group| group.spec.boot.secret_env.values());
    let references = references.filter(|reference| reference.command().is_none()).cloned();
    let secrets = SecretValues::read(references, &context.base_dir());
    let mut ports = BTreeMap::new();
    for group in processes {
        let boot = &group.spec.boot;
        let mut variables = BTreeMap::new();
        let provider = context.loaded.providers.get(&group.spec.provider);
        if provider.is_some_and(|decl| decl.options.get("inherit_env").is_some_and(|on| on == true))
        {
            variables = driver_config::Inputs::from_environment().variables;
        }
        variables.extend(boot.env.clone());
        for (name, reference) in &boot.secret_env {
            variables
                .insert(name.clone(), secrets.value_of(reference).unwrap_or_default().to_owned());
        }
        for (name, value) in variables {
            for port in addresses::local_ports(&name, &value) {
                ports.insert(port, name.clone());
            }
        }
    }
    ports
}

/// The ports at which the nodes and services of `run` listen, each with its group.
fn ports_in_use(run: &KnownRun) -> Vec<(u16, GroupId)> {
    let found = read_journal(&run.dir).and_then(|mut journal| journal.recovered_with_resources());
    let Ok((recovered, resources)) = found else { return Vec::new() };
    let mut ports = Vec::new();
    for record in &recovered.records {
        let numbers =
            record.stage.endpoint().into_iter().flat_map(|endpoint| endpoint.ports.values());
        ports.extend(numbers.map(|port| (*port, record.slot.group.clone())));
    }
    for resource in &resources {
        let address =
            resource.location().and_then(|place| place.parse::<std::net::SocketAddr>().ok());
        if let (Some(service), Some(address)) = (resource.spec.as_service(), address) {
            ports.push((address.port(), service.group.clone()));
        }
    }
    ports
}

/// The ports that a variable such as `PORT_5432` has moved, each with its new number.
fn moved_ports(context: &Context) -> BTreeMap<u16, u16> {
    let Some(file) = &context.config.resolved else { return BTreeMap::new() };
    let text = context.config.source.as_ref().map_or("", |source| &source.text);
    let groups = context.loaded.shape.groups();
    let mut variables: BTreeMap<_, _> =
        groups.flat_map(|group| &group.spec.boot.env).collect_tree();
    variables.extend(&file.variables);
    let mut moved = BTreeMap::new();
    for (name, value) in
        variables.into_iter().filter(|(name, _)| text.contains(&format!("${{{name}:-")))
    {
        if let (Some(old), Ok(new)) = (addresses::moved_by(name), value.parse())
            && old != new
        {
            moved.insert(old, new);
        }
    }
    moved
}

fn foreign_address(context: &Context, others: &[Other]) -> Option<Conflict> {
    let shape = &context.loaded.shape;
    let named = named_ports(context);
    let moved = moved_ports(context);
    let own: BTreeSet<u16> = moved.values().copied().collect_tree();
    for (old, new) in moved.iter().filter(|(old, _)| !own.contains(old)) {
        if let Some(name) = named.get(old) {
            return Some(Conflict {
                what: format!(
                    "{name} leads to port {old}, but PORT_{old} has moved this checkout's server to {new}"
                ),
                advice: format!("use port {new} in {name}, in this checkout's .env"),
            });
        }
    }
    if named.is_empty() {
        return None;
    }
    // Another project may be called on purpose, but not one with the same database as this one.
    for other in others.iter().filter(|other| other.run.shape.wants_nodes()) {
        for (port, group) in ports_in_use(&other.run) {
            let is_twin = shape.group(&group).is_some_and(|own| database::holds_data(&own.spec));
            if let (Some(name), true) = (named.get(&port), is_twin) {
                return Some(Conflict {
                    what: format!(
                        "{name} leads to port {port}, which is `{group}` of the folder {}",
                        quoted(&other.folder)
                    ),
                    advice: format!(
                        "give this checkout's `{group}` another port, as with PORT_{port}={} in .env, and use that in {name}",
                        port.saturating_add(1)
                    ),
                });
            }
        }
    }
    None
}
