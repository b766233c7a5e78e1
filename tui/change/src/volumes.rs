//! Slot data on the command line: `--volumes` deletes it, and without that flag a command says what
//! it kept.
//!
//! The driver never deletes data. With `--volumes` the command lists the data with the plan, binds
//! the list into the plan's hash, and deletes exactly that list after the nodes are gone.

use std::{collections::BTreeSet, fs, io};

use driver_protocol::{Edit, Plan};
use executor_plugin::{
    DataStore, ProviderEnv, ProviderOptions, ReleaseContent, SlotData, secret::Secrets,
};
use reconciler_core::id::{GroupId, LogicalNodeId, PlanHash, ProviderName};
use serde_json::{Value, json};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        plan_text, print,
    },
};

/// The data of one provider.
struct Listed {
    store: Box<dyn DataStore>,
    data: Vec<SlotData>,
}

/// The data that a change deletes. Empty without `--volumes`.
#[derive(Default)]
pub(crate) struct Deletion(Option<Vec<Listed>>);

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
                Failure::new(Exit::Unavailable, text).hint("fix that and run the command again")
            })?);
        }
        Ok(Self(Some(all)))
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
        if self.0.is_some() {
            let ids: Vec<_> = self.data().map(|data| &data.id).collect();
            plan.hash = PlanHash::of(json!([plan.hash, "volumes", ids]).to_string().as_bytes());
            plan.empty &= self.is_empty();
        }
        plan
    }

    /// The lines of a plan that was bound, with the data before the summary.
    pub(crate) fn lines(&self, plan: &Plan) -> Vec<String> {
        let deletes =
            self.locations().into_iter().map(|(slot, at)| format!("delete data of {slot}: {at}"));
        plan_text::lines_with(plan, deletes.collect())
    }

    /// Prints a plan that was bound, with the command that applies it.
    pub(crate) fn show(&self, context: &Context, plan: &Plan, next: &str) -> Outcome {
        if context.global.json {
            let env = |(slot, location)| json!({ "slot": slot, "location": location });
            let mut document = json!(plan);
            document["delete_data"] = self.locations().into_iter().map(env).collect::<Value>();
            print::json(&document)?;
        } else {
            self.lines(plan).iter().for_each(print::line);
            if !plan.empty {
                print::line(format!("next: {next}"));
            }
        }
        Ok(Exit::Done)
    }

    /// Deletes the data if the change succeeded. Then reports the data that no node uses any more.
    pub(crate) async fn finish(&self, context: &Context, edit: &Edit, outcome: Exit) -> Outcome {
        if let Some(all) = &self.0 {
            self.delete(all, outcome).await?;
        }
        if matches!(outcome, Exit::Done | Exit::Partial) && context.remote.is_none() {
            report_kept(context, edit).await;
        }
        Ok(outcome)
    }

    async fn delete(&self, all: &[Listed], outcome: Exit) -> Result<(), Failure> {
        // tidy: reads a released type that has no other field for it, to word a note
        let mut failed = Vec::new();
        for Listed { store, data } in all.iter().filter(|listed| !listed.data.is_empty()) {
            // Another group may be on hold although these nodes are gone.
            let is_gone = |now: Vec<SlotData>| {
                !now.iter().any(|one| one.in_use && data.iter().any(|it| it.id == one.id))
            };
            let may_delete = outcome == Exit::Done
                || (outcome == Exit::Partial && store.list().await.is_ok_and(is_gone));
            if !may_delete {
                print::note("the data was not deleted, because the change did not finish");
                return Ok(());
            }
            failed.extend(store.delete(data).await.err().map(|error| error.to_string()));
        }
        if !failed.is_empty() {
            let text = format!("cannot delete all data: {}", failed.join("; "));
            return Err(
                Failure::new(Exit::Partial, text).hint("fix that and run the command again")
            );
        }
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
        Ok(())
    }

    fn data(&self) -> impl Iterator<Item = &SlotData> {
        self.0.iter().flatten().flat_map(|listed| &listed.data)
    }

    /// Slots and locations, each once: two providers on one engine list the same volumes.
    fn locations(&self) -> BTreeSet<(&LogicalNodeId, &str)> {
        self.data().map(|data| (&data.slot, data.location.as_str())).collect()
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
async fn report_kept(context: &Context, edit: &Edit) {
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
    for (name, kind, options) in providers(context) {
        let Some(factory) = context.catalogue.get(&kind) else { continue };
        let (state_dir, base_dir) = (context.paths.provider(&name), context.base_dir());
        let env = ProviderEnv { state_dir, base_dir, secrets: Secrets::default() };
        let listed = match factory.data_store(&options, &env, context.loaded.shape.uuid) {
            Ok(Some(store)) => store.list().await.map(|mut data| {
                data.retain(&wanted);
                Listed { store, data }
            }),
            Ok(None) => continue,
            Err(error) => Err(io::Error::other(error)),
        };
        all.push((name, listed));
    }
    all
}

/// Name, kind and options of each provider that may have data.
///
/// The data directories of a process provider are still found after it was taken out of the file.
fn providers(context: &Context) -> Vec<(ProviderName, String, ProviderOptions)> {
    let declared = &context.loaded.providers;
    let dirs = fs::read_dir(context.paths.providers()).into_iter().flatten().flatten();
    let names = dirs.filter_map(|dir| dir.file_name().to_str()?.parse().ok());
    let former: BTreeSet<ProviderName> =
        names.filter(|name| !declared.contains_key(name)).collect();
    // A built-in provider is named after its kind.
    let kind_of = |name: &ProviderName| {
        if name.as_str() == "docker" { name.to_string() } else { "process".to_owned() }
    };
    let former =
        former.into_iter().map(|name| (name.clone(), kind_of(&name), ProviderOptions::new()));
    let declared =
        declared.iter().map(|(name, it)| (name.clone(), it.kind.clone(), it.options.clone()));
    declared.chain(former).collect()
}
