//! Keeps one checkout from deleting the data of another.
//!
//! Two folders share data if their files have the same `uuid`, or adopt the same volume. A run on a
//! server, in etcd or behind `--attach` is meant to be shared.

use std::path::{Path, PathBuf};

use checkpoint::read_journal;
use driver_config::stand_in;
use driver_protocol::Plan;
use reconciler_core::{desired::Origin, id::ResourceId, resource::ResourceRecord};
use tui_session::{
    context::Context,
    known_runs::KnownRun,
    output::exit::{Exit, Failure},
    remote_command,
};
use tui_text::command_hint::quoted;

use crate::{change::request::ChangeRequest, volumes::Deletion};

pub fn is_local(context: &Context) -> bool {
    context.remote.is_none() && !context.is_in_etcd() && remote_command::current().is_none()
}

/// The existing folder that has used a run last, or else first, unless that is the folder of `context`.
/// The first one counts because a second checkout usually runs `up` before it cleans up.
fn user_of(origin: &Origin, context: &Context) -> Option<PathBuf> {
    let own = context.base_dir().canonicalize().ok();
    let files = origin.earlier_paths.iter().chain(&origin.path);
    let folders: Vec<_> =
        files.filter_map(|file| Path::new(file).parent()?.canonicalize().ok()).collect();
    folders
        .last()
        .into_iter()
        .chain(folders.first())
        .find(|folder| Some(*folder) != own.as_ref())
        .cloned()
}

/// Another folder that uses the run of `context`.
pub fn of_run(context: &Context) -> Option<PathBuf> {
    if !is_local(context) {
        return None;
    }
    let mut origin = context.config.applied()?.origin().clone();
    if origin.found_by_path {
        // Without a `uuid`, another file reaches this run only through the same `--state-dir`.
        let reaches = |file: &String| {
            context.global.state_dir.is_some() && stand_in::read(file.as_ref()).is_ok()
        };
        origin.earlier_paths.retain(reaches);
        origin.path = origin.path.filter(reaches);
    }
    user_of(&origin, context)
}

/// The volumes with data in the journal in `dir`. An unreadable journal has none.
pub fn volumes(dir: &Path) -> Vec<ResourceRecord> {
    let found = read_journal(dir).and_then(|mut journal| journal.recovered_with_resources());
    let mut records = found.map(|(_, records)| records).unwrap_or_default();
    records.retain(ResourceRecord::holds_data);
    records
}

/// Those with a `name` of their own, and their places.
pub fn named_volumes(dir: &Path) -> Vec<(ResourceId, String)> {
    let mut named = Vec::new();
    for record in volumes(dir) {
        if record.spec.as_volume().is_some_and(|volume| volume.name.is_some()) {
            named.extend(record.location().map(|place| (record.id.clone(), place.to_owned())));
        }
    }
    named
}

/// The volumes of this run that a run in another folder has too.
pub(crate) fn shared_volumes(context: &Context) -> Vec<(ResourceId, PathBuf)> {
    let mut shared = Vec::new();
    let own = named_volumes(context.paths.dir());
    if own.is_empty() {
        return shared;
    }
    for run in KnownRun::all(None).iter().filter(|run| run.shape.uuid != context.loaded.shape.uuid)
    {
        let Some(folder) = user_of(run.shape.origin(), context) else { continue };
        for (_, theirs) in named_volumes(&run.dir) {
            let same = own.iter().filter(|(_, place)| *place == theirs);
            shared.extend(same.map(|(id, _)| (id.clone(), folder.clone())));
        }
    }
    shared
}

/// The state of a volume that Compose has made, for the project of one folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adoption {
    /// Its run uses that volume.
    Adopted,
    /// Its run has its data in a volume of its own.
    Declined,
    OfOtherFolder,
    /// No run has decided yet.
    Open,
}

/// The journal records an adoption, so that a later `docker compose up` does not change the file that is
/// converted for `file`. `volume` is Compose's name for it, which is `PROJECT_KEY`.
pub fn adoption(file: &Path, volume: &str) -> Adoption {
    let file = driver_config::absolute_path(file);
    let mut found = Adoption::Open;
    for run in KnownRun::all(None) {
        let is_used = named_volumes(&run.dir).iter().any(|(_, place)| place == volume);
        let mut unnamed = volumes(&run.dir);
        unnamed.retain(|record| {
            record.spec.as_volume().is_some_and(|spec| spec.name.is_none())
                && volume.ends_with(&format!("_{}", record.id.name))
        });
        if !run.is_from(&file) {
            let other =
                run.shape.origin().path.as_deref().and_then(|path| Path::new(path).parent());
            // Compose may have made it in a folder whose run has a volume of its own.
            let is_beside =
                !unnamed.is_empty() && volume.starts_with(&format!("{}_", run.shape.run));
            if (is_used || is_beside)
                && other.is_some_and(|other| other.exists() && Some(other) != file.parent())
            {
                found = Adoption::OfOtherFolder;
            }
        } else if is_used {
            return Adoption::Adopted;
        } else if !unnamed.is_empty() {
            return Adoption::Declined;
        }
    }
    found
}

/// False if [`check`] passes for every plan.
pub(crate) fn shares_data(context: &Context) -> bool {
    is_local(context) && (of_run(context).is_some() || !shared_volumes(context).is_empty())
}

/// Refuses a plan that deletes such data, unless `--typed` confirms it. `words` are those of the command.
pub(crate) fn check(
    request: &ChangeRequest<'_>,
    plan: &Plan,
    deletion: &Deletion,
    words: Option<&str>,
) -> Result<(), Failure> {
    let context = request.context;
    let word =
        plan.demand.as_ref().map_or(context.loaded.shape.run.as_str(), |demand| &demand.name);
    let deletes = plan.deletes_volumes() || !deletion.is_empty();
    if !deletes || !is_local(context) || request.flags.typed.as_deref() == Some(word) {
        return Ok(());
    }
    let is_deleted = |id: &ResourceId| {
        plan.resources.iter().any(|change| change.id == *id && change.is_deletion())
    };
    let (folder, advice) = if let Some(folder) = of_run(context) {
        (
            folder,
            "Both folders use one run. Without `uuid` and --state-dir, each has its own."
                .to_owned(),
        )
    } else if let Some((id, folder)) =
        shared_volumes(context).into_iter().find(|(id, _)| is_deleted(id))
    {
        (folder, format!("Both folders use {id}. Without its `name`, each folder gets its own."))
    } else {
        return Ok(());
    };
    let message = format!(
        "this would delete data that the folder {} uses; nothing was changed",
        quoted(&folder)
    );
    let hint = match words {
        Some(words) => format!("to delete it for both folders: `levelhead {words} --typed {word}`"),
        None => format!("to delete it for both folders, add --typed {word}"),
    };
    Err(Failure { details: vec![advice], ..Failure::new(Exit::Refused, message) }.hint(hint))
}
