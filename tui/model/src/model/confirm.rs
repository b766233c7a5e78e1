//! Plan confirmation. The more destructive a plan is, the more the user must type to apply it.

use driver_protocol::{
    Change, ChangeKind, Edit, Plan, PlanGroupView, ResourceChangeView, RunView, released,
};
use reconciler_core::{
    id::{PlanHash, RunName},
    plan::ResourceChangeKind,
    time::Millis,
};
use tui_kit::style::time::Moment;

use super::action;
use crate::connection::{Ask, Request};

/// How long a prompt must be visible before it accepts a confirmation, to ignore type-ahead.
pub(crate) const READ_DELAY: Millis = Millis::new(150);

/// The input required to apply a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Confirmation {
    /// The plan is empty.
    Nothing,
    /// The plan destroys nothing: `a`, or Enter on the Apply button.
    Press,
    /// The plan destroys only nodes that are not ready, or stops or restarts one node: `y`.
    Yes,
    /// The plan disrupts nodes or empties a group: this name must be typed.
    Name(String),
}

impl Confirmation {
    /// Chooses the confirmation for `plan`. A disruptive plan needs the group's name, or the run's
    /// name if it affects several groups.
    pub fn of(plan: &Plan, run: &RunName) -> Self {
        if plan.empty {
            return Self::Nothing;
        }
        // A guardrail can only make the confirmation stricter.
        if let Some(demand) = plan.demand.as_ref().filter(|demand| demand.confirm == "name") {
            return Self::Name(demand.name.clone());
        }
        if plan.deletes_volumes() {
            return Self::Name(run.as_str().to_owned());
        }
        if stops_one_node(plan) {
            return Self::Yes;
        }
        let mut disruptive = plan.groups.iter().filter(|group| is_disruptive(group));
        match (disruptive.next(), disruptive.next()) {
            (Some(only), None) => Self::Name(only.group.as_str().to_owned()),
            (Some(_), Some(_)) => Self::Name(run.as_str().to_owned()),
            (None, _) if plan.replace > 0 => Self::Name(run.as_str().to_owned()),
            (None, _) if plan.resources.iter().any(is_removal) => {
                Self::Name(run.as_str().to_owned())
            }
            (None, _) if plan.destroy > 0 || plan.demand.is_some() => Self::Yes,
            (None, _) => Self::Press,
        }
    }
}

/// True if the plan only stops or restarts a single node, which keeps its lease and its data.
fn stops_one_node(plan: &Plan) -> bool {
    let mut changes = plan.groups.iter().flat_map(|group| &group.changes);
    let first = changes.next().map(|change| change.kind);
    matches!(first, Some(ChangeKind::Stop | ChangeKind::Restart))
        && changes.next().is_none()
        && plan.resources.is_empty()
}

const fn is_removal(change: &ResourceChangeView) -> bool {
    matches!(change.action, ResourceChangeKind::Remove | ResourceChangeKind::Replace)
}

fn is_disruptive(group: &PlanGroupView) -> bool {
    let empties = group.to == 0 && group.from > 0;
    empties
        || group.changes.iter().any(|change| match change.kind {
            ChangeKind::Replace | ChangeKind::Stop | ChangeKind::Restart => true,
            ChangeKind::Destroy => change.ready,
            ChangeKind::Create
            | ChangeKind::Repair
            | ChangeKind::Start
            | ChangeKind::Waits
            | ChangeKind::Held => false,
        })
}

/// The focused button of a prompt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Button {
    Cancel,
    Apply,
}

impl Button {
    #[must_use]
    pub const fn other(self) -> Self {
        match self {
            Self::Cancel => Self::Apply,
            Self::Apply => Self::Cancel,
        }
    }
}

/// The key that was pressed to confirm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Press {
    /// `a`.
    Apply,
    /// `y`.
    Yes,
    /// Enter.
    Enter,
}

/// The reason a key press did not confirm the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The key was pressed before the plan could be read.
    Early,
    /// The desired state has changed since the plan was made.
    Stale,
    /// The plan requires a stronger confirmation.
    Insufficient,
}

/// A displayed plan that awaits confirmation.
#[derive(Clone, Debug)]
pub struct Prompt {
    pub plan: Box<Plan>,
    pub confirmation: Confirmation,
    pub button: Button,
    pub typed: String,
    /// The reason for overriding the maintenance windows.
    pub override_reason: Option<String>,
    edit: Edit,
    painted: Option<Millis>,
}

impl Prompt {
    /// Creates the prompt for `plan`, which was made for `edit`.
    pub fn new(plan: Box<Plan>, edit: Edit, run: &RunName) -> Self {
        // An edited file must be saved even if it changes no node.
        let only_saves =
            plan.empty && matches!(edit, Edit::File { .. }) && !super::external::is_deploy(&edit);
        let confirmation =
            if only_saves { Confirmation::Press } else { Confirmation::of(&plan, run) };
        Self {
            plan,
            confirmation,
            button: Button::Cancel,
            typed: String::new(),
            override_reason: None,
            edit,
            painted: None,
        }
    }

    pub const fn edit(&self) -> &Edit {
        &self.edit
    }

    /// True if the user must type a name to confirm.
    pub const fn wants_name(&self) -> bool {
        matches!(self.confirmation, Confirmation::Name(_))
    }

    /// Records when the prompt was first drawn.
    pub fn painted(&mut self, at: Millis) {
        self.painted.get_or_insert(at);
    }

    /// True if the prompt was visible at `at`.
    pub fn was_visible(&self, at: Moment) -> bool {
        self.painted.is_some_and(|painted| at.mono >= painted)
    }

    /// The confirmation text to send to the driver, if a guardrail requires one.
    fn typed_for_guardrails(&self) -> Option<String> {
        let demand = self.plan.demand.as_ref()?;
        let named = demand.confirm == "name";
        Some(if named { self.typed.clone() } else { "yes".to_owned() })
    }

    /// Confirms the plan if `press` is sufficient and no other change has superseded it in the `live` run.
    pub fn confirm(
        &self,
        press: Press,
        id: u64,
        at: Moment,
        live: Option<&RunView>,
    ) -> Result<Confirmed, Rejection> {
        if !self
            .painted
            .is_some_and(|painted| self.was_visible(at) && at.since(painted) >= READ_DELAY)
        {
            return Err(Rejection::Early);
        }
        if live.is_none_or(|run| self.plan.is_superseded_in(run)) {
            return Err(Rejection::Stale);
        }
        let on_button = press == Press::Enter && self.button == Button::Apply;
        let enough = match &self.confirmation {
            Confirmation::Nothing => false,
            Confirmation::Press => press == Press::Apply || on_button,
            Confirmation::Yes => press == Press::Yes,
            Confirmation::Name(name) => press == Press::Enter && self.typed == *name,
        };
        if !enough {
            return Err(Rejection::Insufficient);
        }
        let override_maintenance = self.override_reason.clone();
        let change = Change { override_maintenance, ..self.edit.clone().into() };
        let (edit, typed) = (action::released(&self.edit), self.typed_for_guardrails());
        Ok(Confirmed { id, change, edit, hash: self.plan.hash, typed })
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
