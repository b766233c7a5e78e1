//! Finds the context whose key bindings apply.

use tui_kit::keymap::Context;

use super::{
    Model,
    popup::{PlanStage, Popup},
    release::ReleaseStage,
};

impl Model {
    /// Returns the context that currently has focus.
    #[doc(hidden)]
    pub fn key_context(&self) -> Context {
        match &self.popup {
            Some(
                Popup::Help { .. }
                | Popup::Jobs { .. }
                | Popup::Detail { .. }
                | Popup::Pass { .. }
                | Popup::Trace { .. }
                | Popup::Report { .. }
                | Popup::Invalid { .. },
            ) => Context::Reading,
            Some(Popup::Operations(_)) => Context::Choice,
            Some(Popup::WriteBack | Popup::BackUp(_)) => Context::Asked,
            Some(Popup::Release { stage, .. }) => match stage.as_ref() {
                ReleaseStage::Prompt(_) => Context::Typed,
                ReleaseStage::Inspecting { .. }
                | ReleaseStage::Waiting { .. }
                | ReleaseStage::Refused(_)
                | ReleaseStage::Unknown(_) => Context::Answer,
            },
            Some(Popup::Quit) => Context::Quit,
            Some(Popup::Plan { stage, .. }) => match stage.as_ref() {
                PlanStage::Prompt(prompt) if prompt.wants_name() => Context::Typed,
                PlanStage::Prompt(_) => Context::Prompt,
                PlanStage::Requested { .. }
                | PlanStage::Waiting { .. }
                | PlanStage::Stale(_)
                | PlanStage::Refused(_)
                | PlanStage::Failed(_)
                | PlanStage::Unknown { .. } => Context::Answer,
            },
            None if self.entry.is_some() => Context::Entry,
            None => self.pane_context(),
        }
    }

    /// Returns the context of the focused pane, whether or not a popup covers it.
    #[doc(hidden)]
    pub const fn pane_context(&self) -> Context {
        if self.logs.focused {
            Context::Logs
        } else if self.table.is_some() {
            Context::Table
        } else {
            Context::Browse(self.pane)
        }
    }
}
