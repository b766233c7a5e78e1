//! The state that planning, applying and waiting share.

use std::collections::BTreeMap;

use driver_protocol::{Change, ChangeKind, Edit, Plan, Refusal};
use reconciler_core::{id::GroupId, plan::DeleteVolumes, time::Millis, tree::CollectTree as _};
use tui_session::{args::flags::ApplyFlags, context::Context, output::exit::Failure};

use super::deadline::Deadline;
use crate::plan;

/// A change in progress, with its flags and deadline.
pub struct ChangeRequest<'c> {
    pub context: &'c Context,
    pub flags: &'c ApplyFlags,
    pub deadline: Deadline,
    /// The declared volumes that the change deletes.
    pub delete_volumes: &'c DeleteVolumes,
    /// True for a step of another command, which prints neither a plan nor a summary of success.
    pub is_step: bool,
    /// True if only a plan that deletes data, costs money or meets a guardrail needs a confirmation.
    pub asks_only_if_costly: bool,
}

impl<'c> ChangeRequest<'c> {
    /// Starts the `--timeout` clock.
    pub fn new(context: &'c Context, flags: &'c ApplyFlags) -> Self {
        Self {
            context,
            flags,
            deadline: Deadline::of(flags.timeout),
            delete_volumes: &DeleteVolumes::None,
            is_step: false,
            asks_only_if_costly: false,
        }
    }

    /// `edit` with the options of this request.
    pub fn change(&self, edit: &Edit) -> Change {
        Change {
            delete_volumes: self.delete_volumes.clone(),
            override_maintenance: self.flags.override_maintenance.clone(),
            stop_graces: self.stop_graces(edit),
            ..edit.clone().into()
        }
    }

    /// The file's grace periods, for an edit that stops nodes without applying the file.
    fn stop_graces(&self, edit: &Edit) -> BTreeMap<GroupId, Millis> {
        let stops = matches!(
            edit,
            Edit::Down
                | Edit::Stop { .. }
                | Edit::Restart { .. }
                | Edit::RollingRestart { .. }
                | Edit::Counts { .. }
        );
        if !stops {
            return BTreeMap::new();
        }
        let groups = self.context.loaded.shape.groups();
        groups.map(|group| (group.group.clone(), group.policy.stop_grace)).collect_tree()
    }

    /// True if [`Self::asks_only_if_costly`] lets `plan` pass.
    pub(crate) fn needs_no_question(&self, plan: &Plan) -> bool {
        let deletes = plan.deletes_volumes() || plan.deletes_history;
        self.asks_only_if_costly && !deletes && plan.demand.is_none() && !self.costs_money(plan)
    }

    /// A provider may rent machines without knowing their price.
    fn costs_money(&self, plan: &Plan) -> bool {
        let Context { loaded, catalogue, .. } = self.context;
        let rents = |name| {
            let provider = loaded.providers.get(&loaded.shape.group(name)?.spec.provider)?;
            Some(catalogue.get(&provider.kind)?.rents_machines(&provider.options))
        };
        let rented = plan.groups.iter().filter(|group| rents(&group.group) == Some(true));
        let mut changes = rented.flat_map(|group| &group.changes);
        plan.cost.is_some_and(|cost| cost.per_hour_peak > cost.per_hour)
            || changes.any(|change| {
                !matches!(change.kind, ChangeKind::Destroy | ChangeKind::Stop | ChangeKind::Held)
            })
    }

    /// `words` with the flags that a suggested command needs as well.
    pub(crate) fn words(&self, words: &str) -> String {
        // `--logs` implies `--detach`, and cannot be combined with it.
        let detaches =
            self.flags.detach && !self.is_step && !words.split(' ').any(|word| word == "--logs");
        let words = format!("{words}{}", if detaches { " --detach" } else { "" });
        let Some(reason) = &self.flags.override_maintenance else { return words };
        let reason = tui_text::command_hint::quoted(std::path::Path::new(reason));
        format!("{words} --override-maintenance={reason}")
    }

    /// Refuses `plan` like the driver would, before the user is asked or the run is locked.
    pub(crate) fn check_window(&self, plan: &Plan) -> Result<(), Failure> {
        let outside =
            plan.outside_window.as_ref().filter(|_| self.flags.override_maintenance.is_none());
        outside.map_or(Ok(()), |outside| Err(Refusal::from(outside).into()))
    }

    /// Adds to the refusal of a file that its driver still applies it later.
    pub(crate) fn with_deferral(&self, mut failure: Failure, edit: &Edit) -> Failure {
        let is_local =
            self.context.remote.is_none() && tui_session::remote_command::current().is_none();
        if matches!(edit, Edit::File { .. })
            && is_local
            && self.context.is_driven().unwrap_or(false)
        {
            let cancel = self.context.command("maintenance cancel");
            failure.details.push(format!(
                "A driver that follows the file applies the edit when a window opens, unless you run `{cancel}`."
            ));
        }
        failure
    }

    /// Plans `edit` within the deadline.
    pub async fn planned(&self, edit: &Edit) -> Result<Plan, Failure> {
        let change = self.change(edit);
        let planned = plan::dry_run(self.context, &change);
        self.deadline.wait(&self.context.waiting_for("a plan"), planned).await?
    }
}
