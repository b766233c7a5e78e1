//! Decides what the console does when it finds no driver.
//!
//! | The run | A driver starts | The console shows the plan of |
//! |---|---|---|
//! | New, with a cluster file, and all on this machine | At once, and applies the file | |
//! | Up, and all on this machine | At once, for the stored shape | The file, if it was edited |
//! | Any other | With a confirmed plan | The file if it is not applied, or else the stored shape |

use std::time::Duration;

use driver_client::Offline;
use driver_config::{Confirm, stand_in};
use driver_controller::{StartMode, system_clock};
use driver_protocol::Edit;
use reconciler_core::{desired::ClusterShape, id::ProviderName, observed::NodeRecord};
use tui_project::lookup;
use tui_release::Intent;
use tui_session::{
    attach::Session,
    context::Context,
    output::{exit::Failure, print},
};

use super::{edits, link::Link};

const IGNORES_SAVES: &str =
    "the console reloads nothing when you save; `levelhead dev --console` does";

#[derive(Default)]
pub(crate) struct Opening {
    /// The console's own driver, if it may start one unasked.
    pub(crate) session: Option<Session>,
    pub(crate) offer: Option<Offer>,
}

/// An edit whose plan the console shows when it opens.
pub(crate) struct Offer {
    pub(crate) edit: Edit,
    /// The lines that `up` prints before its plan.
    pub(crate) remarks: Vec<String>,
}

impl Offer {
    /// False if the plan would do nothing. A refusal is worth showing.
    pub(crate) async fn has_news(&self, link: &Link) -> bool {
        let Ok(plan) = link.propose(self.edit.clone().into()).await else { return true };

        // The plan of a job that is running is not empty, but only waits.
        if self.edit == Edit::None { !plan.steps.is_empty() } else { !plan.empty }
    }
}

/// Opens a run that has no driver, for a console that may change it.
pub(crate) async fn open(context: &Context, pace: Duration) -> Result<Opening, Failure> {
    context.check_driver_belongs_here()?;
    context.migrate_journal()?;
    tui_change::provider::check(context).await?;

    let offline = Offline::open(&context.paths)?;
    let file = &context.loaded.shape;
    let snapshot = offline.published(&file.run, file.uuid, system_clock()());
    let live = snapshot.shape();

    // This plans the Procfile or the Compose file as it is now, as `up` would.
    let reread = if edits::is_here(context) { reread(context) } else { None };
    let context = reread.as_ref().unwrap_or(context);

    // Nobody wrote a Procfile for Levelhead, so opening a viewer beside one does not ask to run it.
    let is_auto = context.loaded.confirm == Confirm::Auto && !stand_in::is_used(&context.file);
    if live.is_blank() && is_auto && is_local(context, &providers_of(&context.loaded.shape, &[])) {
        let session = Session::of_viewer(context, StartMode::Driving, pace)?;
        return Ok(Opening { session: Some(session), offer: None });
    }

    let is_up = !live.is_blank() && !live.origin().down;
    let used = providers_of(live, offline.records());
    let supervises = is_up && is_local(context, &used) && context.has_same_startup(&used);

    let is_applied = is_up && context.config.is_unchanged();
    let offer = if !is_applied && edits::is_here(context) {
        offer_of_file(context)
    } else if is_up && !supervises {
        Some(Offer { edit: Edit::None, remarks: Vec::new() })
    } else {
        None
    };

    let session =
        supervises.then(|| Session::of_viewer(context, StartMode::Driving, pace)).transpose()?;
    Ok(Opening { session, offer })
}

/// Converts a project without a cluster file again. Returns `None` for any other run.
fn reread(context: &Context) -> Option<Context> {
    if !stand_in::is_used(&context.file) {
        return None;
    }

    let reread = lookup::preview(&context.file).and_then(|()| context.reloaded());
    reread.inspect_err(|failure| print::note(format!("warning: {}", failure.message))).ok()
}

/// The providers on which a driver of `shape` may act.
fn providers_of(shape: &ClusterShape, records: &[NodeRecord]) -> Vec<ProviderName> {
    let mut used = Vec::new();
    for group in shape.groups() {
        used.extend_from_slice(shape.placement().providers_of(&group.group, &group.spec));
    }
    let volumes = shape.resources().values().filter_map(|resource| resource.as_volume());
    used.extend(volumes.map(|volume| volume.provider.clone()));

    let attempts = records.iter().flat_map(NodeRecord::attempts);
    used.extend(attempts.filter(|node| node.may_own()).map(|node| node.spec.provider.clone()));
    used
}

/// True if this is the user's machine, and it has the journal and the nodes of `providers`.
fn is_local(context: &Context, providers: &[ProviderName]) -> bool {
    let local = context.options(StartMode::Waiting, Duration::ZERO).machine_local();
    let is_all_local = providers.iter().all(|name| local.contains(name));
    is_all_local && edits::is_here(context) && !context.is_in_etcd()
}

/// The edit of `up`, unless it needs a build. That can take minutes, so it waits for a key.
fn offer_of_file(context: &Context) -> Option<Offer> {
    if !context.config.resolved.as_ref()?.builds.is_empty() {
        return None;
    }

    match tui_release::file_edit(context, Intent::Deploy { message: None }) {
        Ok(edit) => {
            let mut remarks = tui_release::source_remarks(context);
            remarks.extend(stand_in::is_used(&context.file).then(|| IGNORES_SAVES.to_owned()));
            Some(Offer { edit, remarks })
        }
        // The run can still be looked at, and the key that loads the file reports this again.
        Err(failure) => {
            print::note(format!("warning: cannot plan the file: {}", failure.message));
            None
        }
    }
}
