//! The state that planning, applying and waiting share.

use driver_protocol::{Change, Edit, Plan, Refusal};
use reconciler_core::plan::DeleteVolumes;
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
        }
    }

    /// `edit` with the options of this request.
    pub fn change(&self, edit: &Edit) -> Change {
        Change {
            delete_volumes: self.delete_volumes.clone(),
            override_maintenance: self.flags.override_maintenance.clone(),
            ..edit.clone().into()
        }
    }

    /// `words` with the flags that a suggested command needs as well.
    pub(crate) fn words(&self, words: &str) -> String {
        // `--logs` implies `--detach`, and cannot be combined with it.
        let detaches = self.flags.detach && !words.split(' ').any(|word| word == "--logs");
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
        let is_local = self.context.remote.is_none() && tui_session::visit::current().is_none();
        if matches!(edit, Edit::File { .. })
            && is_local
            && self.context.is_driven().unwrap_or(false)
        {
            let cancel = self.context.command("maintenance cancel");
            failure.details.push(format!(
                "The driver applies an edit of its file when a window opens, unless you run `{cancel}`."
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
