//! Confirmation. Enter confirms what the screen shows, once it has been there long enough to be
//! read. A name is typed only for a guardrail, or if data or a group's last node goes.

use driver_protocol::{Change, Edit, Plan, released};
use reconciler_core::{
    id::{PlanHash, RunName},
    time::Millis,
};
use tui_kit::style::{layout::is_too_small, time::Moment};

use super::{
    Model, action,
    popup::{PlanStage, Popup},
    release::ReleaseStage,
};
use crate::connection::{Ask, Request};

/// How long a question must be visible before it accepts an answer, to ignore type-ahead.
const READ_DELAY: Millis = Millis::new(150);

/// The input required to apply a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Confirmation {
    /// The plan is empty.
    Nothing,
    Enter,
    /// This name must be typed first.
    Name(String),
}

impl Confirmation {
    /// Chooses the confirmation for `plan`. The name is that of the volume or group that goes, or
    /// that of the run if several do.
    pub fn of(plan: &Plan, run: &RunName) -> Self {
        if plan.empty {
            return Self::Nothing;
        }
        if let Some(demand) = plan.demand.as_ref().filter(|demand| demand.confirm == "name") {
            return Self::Name(demand.name.clone());
        }

        let deleted = plan.resources.iter().filter(|change| change.is_deletion());
        let emptied = plan.groups.iter().filter(|group| group.to == 0 && group.from > 0);
        let mut names = deleted
            .map(|volume| volume.id.name.to_string())
            .chain(emptied.map(|group| group.group.to_string()));
        match (names.next(), names.next()) {
            (None, _) => Self::Enter,
            (Some(only), None) => Self::Name(only),
            (Some(_), Some(_)) => Self::Name(run.as_str().to_owned()),
        }
    }
}

/// The identity of a change that the screen asks about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// A plan in the footer.
    Count(PlanHash),
    /// A plan or the release of a hold, in a popup.
    Popup(PlanHash),
    /// A backup, or a write to the file.
    Unplanned,
}

impl Model {
    fn question(&self) -> Option<Question> {
        match (&self.popup, &self.plan) {
            (Some(Popup::Plan { .. }), Some(PlanStage::Prompt(prompt))) => {
                Some(Question::Popup(prompt.plan.hash))
            }
            (Some(Popup::Release { stage, .. }), _) => {
                let ReleaseStage::Prompt(view) = stage.as_ref() else { return None };
                Some(Question::Popup(view.hash))
            }
            (Some(Popup::WriteBack | Popup::BackUp(_)), _) => Some(Question::Unplanned),
            (None, Some(PlanStage::Prompt(prompt))) if self.entry.is_none() => {
                let is_shown = self.draft_plan().is_some() && !self.is_stale(prompt);
                is_shown.then_some(Question::Count(prompt.plan.hash))
            }
            (_, _) => None,
        }
    }

    /// Records that a frame was drawn at `now`.
    #[doc(hidden)]
    pub fn note_frame(&mut self, now: Moment) {
        let question = self.question().filter(|_| !is_too_small(self.screen));
        if self.drawn.map(|(drawn, _)| drawn) != question {
            self.drawn = question.map(|question| (question, now.mono));
        }
    }

    /// True if the user cannot have read the open question by the time `at`.
    #[doc(hidden)]
    pub fn is_question_unread(&self, at: Moment) -> bool {
        let Some(question) = self.question() else { return false };
        let Some((drawn, since)) = self.drawn else { return true };

        drawn != question || at.since(since) < READ_DELAY || is_too_small(self.screen)
    }

    /// The plan of the counts as they are edited now.
    #[doc(hidden)]
    pub fn draft_plan(&self) -> Option<&PlanStage> {
        if self.draft.is_empty() || self.last_edit != Some(self.draft.edit()) {
            return None;
        }
        self.plan.as_ref()
    }

    /// True if the run has had another change than the plan knows of.
    #[doc(hidden)]
    pub fn is_stale(&self, prompt: &Prompt) -> bool {
        self.live.as_ref().is_none_or(|run| prompt.plan.is_superseded_in(run))
    }

    /// True if one line says all that matters about the plan of the draft.
    #[doc(hidden)]
    pub fn fits_footer(&self, prompt: &Prompt) -> bool {
        let plan = &prompt.plan;
        let has_warning = plan.demand.is_some()
            || plan.outside_window.is_some()
            || plan.cost.is_some_and(|cost| cost.unpriced > 0);

        prompt.confirmation == Confirmation::Enter
            && self.draft.iter().count() == 1
            && plan.resources.is_empty()
            && !has_warning
            && !self.is_unsupervised()
    }
}

/// A displayed plan that awaits confirmation.
#[derive(Clone, Debug)]
pub struct Prompt {
    pub plan: Box<Plan>,
    pub confirmation: Confirmation,
    pub typed: String,
    /// The reason for overriding the maintenance windows.
    pub override_reason: Option<String>,
    edit: Edit,
}

impl Prompt {
    /// Creates the prompt for `plan`, which was made for `edit`.
    pub fn new(plan: Box<Plan>, edit: Edit, run: &RunName) -> Self {
        // An edited file must be saved even if it changes no node.
        let only_saves =
            plan.empty && matches!(edit, Edit::File { .. }) && !super::external::is_deploy(&edit);
        let confirmation =
            if only_saves { Confirmation::Enter } else { Confirmation::of(&plan, run) };
        Self { plan, confirmation, typed: String::new(), override_reason: None, edit }
    }

    pub const fn edit(&self) -> &Edit {
        &self.edit
    }

    /// True if the user must type a name to confirm.
    pub const fn wants_name(&self) -> bool {
        matches!(self.confirmation, Confirmation::Name(_))
    }

    /// The confirmation text to send to the driver, if a guardrail requires one.
    fn typed_for_guardrails(&self) -> Option<String> {
        let demand = self.plan.demand.as_ref()?;
        let named = demand.confirm == "name";
        Some(if named { self.typed.clone() } else { "yes".to_owned() })
    }

    /// Confirms the plan, unless it is empty or its name has not been typed.
    pub fn confirm(&self, id: u64) -> Option<Confirmed> {
        match &self.confirmation {
            Confirmation::Nothing => return None,
            Confirmation::Name(name) if self.typed != *name => return None,
            Confirmation::Enter | Confirmation::Name(_) => {}
        }

        let override_maintenance = self.override_reason.clone();
        let change = Change { override_maintenance, ..self.edit.clone().into() };
        let (edit, typed) = (action::released(&self.edit), self.typed_for_guardrails());
        Some(Confirmed { id, change, edit, hash: self.plan.hash, typed })
    }
}

/// A confirmed plan. It can only be made from a plan that was displayed, and is the console's only
/// means of applying one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Confirmed {
    id: u64,
    change: Change,
    /// The edit of `change`, for [`Self::edit`] to refer to.
    edit: released::Edit,
    hash: PlanHash,
    typed: Option<String>,
}

impl Confirmed {
    /// The request id.
    pub const fn id(&self) -> u64 {
        self.id
    }

    /// The edit that was planned.
    pub const fn edit(&self) -> &released::Edit {
        &self.edit
    }

    /// The hash of the displayed plan.
    pub const fn hash(&self) -> PlanHash {
        self.hash
    }

    /// The change, and the confirmation text if a guardrail requires one.
    #[doc(hidden)]
    pub fn into_change(self) -> (Change, Option<String>) {
        (self.change, self.typed)
    }

    /// Converts this into the request for the driver.
    pub fn into_request(self) -> Request {
        let Self { id, change, edit, hash, mut typed } = self;
        // The released request has no field for the override.
        if let Some(reason) = change.override_maintenance {
            typed = Some(format!("{}\n{reason}", typed.unwrap_or_default()));
        }
        Request { id, ask: Ask::Apply { edit, hash, typed } }
    }
}
