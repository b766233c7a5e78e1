//! Slot data on the command line: `--volumes` deletes it, and without that flag a command says what
//! it kept.
//!
//! With `--volumes` the command lists the data with the plan, and binds the list into the plan's hash. Once
//! the change is accepted, it asks the driver to delete exactly that list after the nodes are gone.

use std::{collections::BTreeSet, io, time::Duration};

use driver_controller::StartMode;
use driver_protocol::{
    Edit, Plan,
    data_task::{DataOrder, DataRequest},
};
use executor_plugin::{ReleaseContent, SlotData};
use reconciler_core::{
    id::{GroupId, LogicalNodeId, PlanHash, ProviderName},
    run_record::{DataAction, DataOutcome, SlotDataSet},
    tree::CollectTree as _,
};
use serde_json::{Value, json};
use tui_session::{
    attach::Session,
    context::Context,
    output::{
        deploy_text,
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
    signals::StopSignals,
};

use crate::data_task;

const AGAIN: &str = "fix that and run the command again";

/// The data of one provider.
struct Listed {
    provider: ProviderName,
    data: Vec<SlotData>,
}

/// The data that a change deletes. Empty without `--volumes`.
#[derive(Default)]
pub(crate) struct Deletion {
    of_slots: Option<Vec<Listed>>,
    /// The code, images and secrets on the driver's server.
    on_server: Vec<String>,
}

impl Deletion {
    /// Lists the data of the slots that `edit` removes, including what earlier commands kept of
    /// them.
    pub(crate) async fn of(context: &Context, edit: &Edit) -> Result<Self, Failure> {
        if context.remote.is_some() {
            let failure = Failure::new(Exit::Usage, "--volumes cannot be used with --attach");
            return Err(failure.hint("run the command on the driver's machine, without --attach"));
        }
        let mut all = Vec::new();
        for (name, listed) in list(context, |data| deletes(edit, data)).await {
            all.push(listed.map_err(|error| {
                let text = format!("cannot list the data of provider `{name}`: {error}");
                Failure::new(Exit::Unavailable, text).hint(AGAIN)
            })?);
        }
        let on_server = match tui_server::running() {
            Some(server) if *edit == Edit::Down => server.purgeable(),
            Some(_) | None => Vec::new(),
        };
        Ok(Self { of_slots: Some(all), on_server })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.data().next().is_none()
    }

    /// True if `group` has data, and no node uses any of it.
    pub(crate) fn has_only_unused_data_of(&self, group: &GroupId) -> bool {
        let mut of_group = self.data().filter(|data| data.slot.group == *group).peekable();
        of_group.peek().is_some() && of_group.all(|data| !data.in_use)
    }

    /// `plan` as it is shown and confirmed: its hash also covers the data.
    pub(crate) fn bind(&self, mut plan: Plan) -> Plan {
        if self.of_slots.is_some() {
            let ids: Vec<_> = self.data().map(|data| &data.id).collect();
            plan.hash = PlanHash::of(json!([plan.hash, "volumes", ids]).to_string().as_bytes());
            plan.empty &= self.is_empty() && self.on_server.is_empty();
        }
        plan
    }

    /// The lines of a plan that was bound, with the data before the summary.
    pub(crate) fn lines(&self, plan: &Plan) -> Vec<String> {
        let deletes =
            self.locations().into_iter().map(|(slot, at)| format!("delete data of {slot}: {at}"));
        let on_server =
            self.on_server.iter().map(|what| format!("delete on the driver's server: {what}"));
        plan_text::lines_with(plan, deletes.chain(on_server).collect())
    }

    /// Prints a plan that was bound, with the command that applies it.
    pub(crate) fn show(&self, context: &Context, plan: &Plan, next: &str) -> Outcome {
        if context.global.json {
            let env = |(slot, location)| json!({ "slot": slot, "location": location });
            let mut document = json!(plan);
            document["delete_data"] = self.locations().into_iter().map(env).collect::<Value>();
            if !self.on_server.is_empty() {
                document["delete_on_server"] = json!(self.on_server);
            }
            print::json(&document)?;
        } else {
            print::note(deploy_text::heading(context));
            self.lines(plan).iter().for_each(print::line);
            if !plan.empty {
                print::line(format!("next: {next}"));
            }
        }
        Ok(Exit::Done)
    }

    fn action(&self) -> DataAction {
        let mut sets = Vec::new();
        for Listed { provider, data } in self.of_slots.iter().flatten() {
            sets.extend(data.iter().map(|data| SlotDataSet {
                provider: provider.clone(),
                id: data.id.clone(),
                location: data.location.clone(),
                slot: data.slot.clone(),
                is_shared: data.releases.is_some(),
            }));
        }
        DataAction::DeleteSlotData(sets)
    }

    /// Has the deletion journaled; see [`data_task::begin`].
    pub(crate) async fn begin(
        &self,
        session: &mut Session,
        typed: Option<String>,
    ) -> Result<Option<u64>, Failure> {
        let request = DataRequest { action: self.action(), override_maintenance: None };
        data_task::begin(session, request, typed).await.map_err(|mut failure| {
            failure.details.push("The change was accepted, but the slot data is kept.".to_owned());
            failure
        })
    }

    /// Waits for the deletion once the change has its `outcome`. If nodes are left, their data stays.
    pub(crate) async fn finish(
        &self,
        context: &Context,
        session: &mut Session,
        task: Option<u64>,
        outcome: &Outcome,
        stops: &mut StopSignals,
    ) -> Result<(), Failure> {
        let ended = match (task, outcome) {
            (Some(number), _) => {
                data_task::follow(context, session, DataOrder::Cancel(number), stops).await?.outcome
            }
            // The provider refuses data that a node on hold still uses.
            (None, Ok(Exit::Done | Exit::Partial)) => {
                let report = data_task::run_here(context, self.action(), stops).await;
                DataOutcome::Done(report.map_err(|failure| failure.hint(AGAIN))?)
            }
            (None, _) => DataOutcome::Cancelled,
        };
        match ended {
            DataOutcome::Done(_) => self.report_deleted(),
            DataOutcome::Cancelled if matches!(outcome, Ok(Exit::Done)) => {
                let text = "the data was not deleted, because its slots are in use again";
                return Err(Failure::new(Exit::Partial, text).hint("levelhead status"));
            }
            DataOutcome::Cancelled => {
                print::note("the data was not deleted, because the change did not finish");
            }
            DataOutcome::Failed(kind, why) => {
                return Err(data_task::failure(kind, why.as_str()).hint(AGAIN));
            }
        }
        Ok(())
    }

    fn report_deleted(&self) {
        // tidy: reads a released type that has no other field for it, to word a note
        let (links, others): (Vec<_>, Vec<_>) =
            self.locations().into_iter().partition(|(_, location)| location.starts_with("link "));
        for (_, link) in links {
            print::note(format!("deleted the {link}"));
        }
        match others.len() {
            0 => {}
            1 => print::note("deleted the slot data in 1 directory or volume"),
            count => {
                print::note(format!("deleted the slot data in {count} directories or volumes"));
            }
        }
    }

    fn data(&self) -> impl Iterator<Item = &SlotData> {
        self.of_slots.iter().flatten().flat_map(|listed| &listed.data)
    }

    /// Slots and locations, each once: two providers on one engine list the same volumes.
    fn locations(&self) -> BTreeSet<(&LogicalNodeId, &str)> {
        self.data().map(|data| (&data.slot, data.location.as_str())).collect_tree()
    }
}

/// True if `edit` with `--volumes` deletes `data`.
fn deletes(edit: &Edit, data: &SlotData) -> bool {
    if data.releases.is_some() { *edit == Edit::Down } else { removes(edit, &data.slot) }
}

/// True if `edit` asks for `slot` not to exist.
fn removes(edit: &Edit, slot: &LogicalNodeId) -> bool {
    match edit {
        Edit::Down => true,
        Edit::Remove { groups } => groups.contains(&slot.group),
        Edit::Counts { counts } => counts.get(&slot.group).is_some_and(|n| slot.index >= *n),
        Edit::None
        | Edit::File { .. }
        | Edit::Pause { .. }
        | Edit::Resume { .. }
        | Edit::Rollback { .. }
        | Edit::Restore { .. }
        | Edit::Recover { .. }
        | Edit::Stop { .. }
        | Edit::Start { .. }
        | Edit::Restart { .. }
        | Edit::RollingRestart { .. }
        | Edit::Variables(_)
        | Edit::Run { .. }
        | Edit::ClearExpiry { .. }
        | Edit::CancelDeferred
        | Edit::Hosts { .. }
        | Edit::Orphans { .. }
        | Edit::MoveVolume(_)
        | Edit::Migrate { .. } => false,
    }
}

/// Says where the data is that `edit` leaves without a node.
pub(crate) async fn report_kept(context: &Context, edit: &Edit, outcome: Exit) {
    if !matches!(outcome, Exit::Done | Exit::Partial) || context.remote.is_some() {
        return;
    }
    let is_removed = |slot: &LogicalNodeId| {
        removes(edit, slot)
            || matches!(edit, Edit::File { shape, .. } if shape.wanted(slot).is_none())
    };
    let updates = matches!(
        edit,
        Edit::File { .. }
            | Edit::Resume { .. }
            | Edit::Rollback { .. }
            | Edit::Restore { .. }
            | Edit::RollingRestart { .. }
            | Edit::Variables(_)
    );
    if !updates && !matches!(edit, Edit::Down | Edit::Remove { .. } | Edit::Counts { .. }) {
        return;
    }
    let is_kept = |data: &SlotData| match data.releases {
        Some(found) => *edit == Edit::Down && found == ReleaseContent::WrittenFiles,
        None => !data.in_use && (is_removed(&data.slot) || (updates && data.set_aside)),
    };
    let mut kept = BTreeSet::new();
    for (name, listed) in list(context, is_kept).await {
        match listed {
            Ok(Listed { data, .. }) => {
                kept.extend(
                    data.into_iter().map(|data| (data.slot, data.set_aside, data.location)),
                );
            }
            Err(error) => tracing::warn!(provider = %name, %error, "cannot list the kept data"),
        }
    }
    for (slot, set_aside, location) in &kept {
        let aside = if *set_aside { " (set aside by an update)" } else { "" };
        print::note(format!("kept data of {slot}{aside}: {location}"));
    }
    if !kept.is_empty() && matches!(edit, Edit::Down) {
        print::note(format!("to delete it: {}", context.command("down --volumes")));
    }
}

/// The data that is `wanted`, by provider.
async fn list(
    context: &Context,
    wanted: impl Fn(&SlotData) -> bool,
) -> Vec<(ProviderName, io::Result<Listed>)> {
    let mut all = Vec::new();
    let options = context.options(StartMode::Waiting, Duration::ZERO);
    for (name, found) in driver_data::list_slot_data(&options).await {
        let listed = found.map(|mut data| {
            data.retain(&wanted);
            Listed { provider: name.clone(), data }
        });
        all.push((name, listed));
    }
    all
}
