//! Finds the context whose key bindings apply.

use tui_kit::{keymap::Context, style::layout::Tab};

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
                | Popup::Unloaded { .. }
                | Popup::Invalid { .. },
            ) => Context::Reading,
            Some(Popup::Operations(_)) => Context::Choice,
            Some(Popup::WriteBack | Popup::BackUp(_)) => Context::Asked,
            Some(Popup::Release { stage, .. }) => match stage.as_ref() {
                ReleaseStage::Prompt(_) => Context::Prompt,
                ReleaseStage::Inspecting { .. }
                | ReleaseStage::Waiting { .. }
                | ReleaseStage::Refused(_)
                | ReleaseStage::Unknown(_) => Context::Answer,
            },
            Some(Popup::Quit) => Context::Quit,
            Some(Popup::Plan { .. }) => match &self.plan {
                Some(PlanStage::Prompt(prompt)) if prompt.wants_name() => Context::Typed,
                Some(PlanStage::Prompt(_)) => Context::Prompt,
                Some(_) | None => Context::Answer,
            },
            None if self.entry.is_some() => Context::Entry,
            None => self.pane_context(),
        }
    }

    /// Returns the context of the open tab or the logs, whether or not a popup covers it.
    #[doc(hidden)]
    pub const fn pane_context(&self) -> Context {
        match self.tab {
            _ if self.logs.focused => Context::Logs,
            Tab::Nodes => Context::Nodes,
            Tab::Events => Context::Events,
            Tab::Problems => Context::Problems,
            Tab::Services | Tab::Hosts | Tab::Volumes | Tab::Jobs | Tab::Releases => Context::Table,
        }
    }
}
