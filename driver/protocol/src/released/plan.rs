//! The released form of a plan.
//!
//! [`PlanView`] cannot gain a field, yet it has accessors for the newer fields of [`Plan`]. The
//! conversion therefore keeps those in a header line of [`BoundView::observed`].

use std::collections::BTreeMap;

use reconciler_core::{
    id::{Generation, GroupId, PlanHash, PlanSerial},
    plan::StoredPlanError,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    Accepted, Basis, BoundView, Covered, DemandView, DriftView, OutsideWindow, Plan, PlanCostView,
    PlanGroupView, ResourceChangeView, StepView,
    legacy::plan_header,
    plan::{awaited::count_awaited, config_change::ConfigChange, model::deserialize_bound},
};

/// A plan: the changes, the steps that make them, and the hash that confirms them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanView {
    /// The version of this format.
    pub schema: u32,
    /// The hash that confirms the plan. It covers the plan's inputs and steps.
    pub hash: PlanHash,
    /// The number of plans confirmed so far.
    pub serial: PlanSerial,
    /// The generation that the plan starts from.
    pub base: Generation,
    /// The generation that the plan leads to.
    pub target: Generation,
    /// Every group that exists before or after the plan.
    pub groups: Vec<PlanGroupView>,
    /// The inputs that the plan is bound to.
    #[serde(flatten, serialize_with = "write_fields", deserialize_with = "read_fields")]
    pub bound: Box<BoundView>,
    /// The steps in a stable topological order.
    pub steps: Vec<StepView>,
    /// Nodes to create.
    pub create: u32,
    /// Nodes to replace.
    pub replace: u32,
    /// Nodes to repair.
    pub repair: u32,
    /// Nodes to destroy.
    pub destroy: u32,
    /// Workloads to stop.
    #[serde(default)]
    pub stop: u32,
    /// Stopped workloads to start.
    #[serde(default)]
    pub start: u32,
    /// Workloads to restart.
    #[serde(default)]
    pub restart: u32,
    /// Unchanged nodes.
    pub unchanged: u32,
    /// Nodes that wait for a timer, for their turn, or for other nodes.
    pub waits: u32,
    /// Nodes that are blocked by a hold.
    pub held: u32,
    /// True if the plan changes nothing.
    pub empty: bool,
    /// True if the plan is based on the journal alone, without inspecting the nodes. Such a plan
    /// cannot be applied.
    #[serde(default)]
    pub offline: bool,
    /// The differences between the observed state and the target, in a stable order.
    #[serde(default)]
    pub drift: Vec<DriftView>,
    /// The confirmation that guardrails require in addition to the hash, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub demand: Option<DemandView>,
    /// The id of the image that each group's new nodes run, where it is known.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<GroupId, String>,
}

/// The result of applying a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedView {
    /// The new live generation.
    pub generation: Generation,
    /// The plan that was applied, if it differs from the one that the user saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<Box<PlanView>>,
}

impl From<Accepted> for AcceptedView {
    fn from(Accepted { generation, plan }: Accepted) -> Self {
        Self { generation, plan: plan.map(|plan| Box::new((*plan).into())) }
    }
}

impl PlanView {
    /// Checks that a saved plan still matches its hash and that its steps form an acyclic graph.
    ///
    /// The hash does not cover the changes listed per slot. Use [`PlanView::is_shown_as`] to
    /// compare those with a fresh plan.
    ///
    /// # Errors
    ///
    /// Fails if the plan was modified after it was made, or if its steps are inconsistent.
    pub fn check(&self) -> Result<(), StoredPlanError> {
        let plan = Plan::try_from(self.clone());
        plan.map_err(|_unreadable| StoredPlanError::Member("observed"))?.check()
    }

    /// True if this saved plan describes the same changes as `made`, a fresh plan with the same
    /// hash.
    ///
    /// Drift is ignored, because it varies over time, but changed config keys are compared. The
    /// wording of earlier releases is accepted.
    pub fn is_shown_as(&self, made: &Self) -> bool {
        let plans = Plan::try_from(self.clone()).ok().zip(Plan::try_from(made.clone()).ok());
        plans.is_some_and(|(saved, made)| saved.is_shown_as(&made))
    }

    /// Returns the inputs that the plan's hash depends on.
    pub fn basis(&self) -> Basis {
        self.clone().with_extras(self.shown_extras()).basis()
    }

    /// The number of nodes in [`Self::repair`] that the plan only waits for.
    pub fn awaited(&self) -> u32 {
        count_awaited(&self.groups)
    }

    /// One line for each key that the plan changes in `group`, or outside the groups for `None`.
    ///
    /// A line reads `~ boot.env.VERSION: "1" -> "2" (forces replacement)`, and starts with `+` or
    /// `-` for an added or removed key. Credentials are redacted and long values are cut. A change
    /// of `count` is not included: see [`PlanGroupView`].
    pub fn config_changes(&self, group: Option<&GroupId>) -> Vec<String> {
        ConfigChange::lines(&self.shown_extras().config_changes, group)
    }

    /// The changes to volumes, networks and services. Unchanged ones are left out.
    pub fn resources(&self) -> Vec<ResourceChangeView> {
        self.shown_extras().resources
    }

    /// The hourly price and the spend, if the run has prices or a budget.
    pub fn cost(&self) -> Option<PlanCostView> {
        self.shown_extras().cost
    }

    /// Set if the plan needs a maintenance window that was not open when it was made.
    pub fn outside_window(&self) -> Option<OutsideWindow> {
        self.shown_extras().outside_window
    }

    /// A sentence to show if the plan lowers `[retention]` for the journal.
    pub fn history_note(&self) -> Option<&'static str> {
        self.shown_extras().deletes_history.then_some(Plan::HISTORY_NOTE)
    }

    /// True if the plan deletes a volume, or if that is unknown because the plan is damaged.
    pub fn deletes_volumes(&self) -> bool {
        let Ok(extras) = Extras::of(&self.bound) else { return true };
        extras.resources.iter().any(ResourceChangeView::is_deletion)
    }

    /// Sentences to show with the changes of `group`.
    pub fn notes(&self, group: &GroupId) -> Vec<String> {
        self.shown_extras().notes.remove(group).unwrap_or_default()
    }

    /// The newer fields, for the accessors that cannot fail. A damaged plan has none to show, and
    /// can be neither checked, serialized nor converted.
    fn shown_extras(&self) -> Extras {
        Extras::of(&self.bound).unwrap_or_default()
    }

    fn with_extras(mut self, extras: Extras) -> Plan {
        let state = plan_header::split(&self.bound.observed).1.to_owned();
        self.bound.observed = state;
        Plan {
            schema: self.schema,
            hash: self.hash,
            serial: self.serial,
            base: self.base,
            target: self.target,
            groups: self.groups,
            bound: self.bound,
            steps: self.steps,
            create: self.create,
            replace: self.replace,
            repair: self.repair,
            destroy: self.destroy,
            stop: self.stop,
            start: self.start,
            restart: self.restart,
            unchanged: self.unchanged,
            waits: self.waits,
            held: self.held,
            empty: self.empty,
            offline: self.offline,
            drift: self.drift,
            demand: self.demand,
            images: self.images,
            config_changes: extras.config_changes,
            resources: extras.resources,
            notes: extras.notes,
            cost: extras.cost,
            outside_window: extras.outside_window,
            deletes_history: extras.deletes_history,
            not_checked: extras.not_checked,
            after_success: extras.after_success,
            returns_to: extras.returns_to,
            covers: extras.covers,
        }
    }
}

impl TryFrom<PlanView> for Plan {
    type Error = serde_json::Error;

    fn try_from(view: PlanView) -> Result<Self, Self::Error> {
        let extras = Extras::of(&view.bound)?;
        Ok(view.with_extras(extras))
    }
}

impl From<Plan> for PlanView {
    fn from(mut plan: Plan) -> Self {
        let extras = Extras {
            config_changes: plan.config_changes,
            resources: plan.resources,
            notes: plan.notes,
            cost: plan.cost,
            outside_window: plan.outside_window,
            deletes_history: plan.deletes_history,
            not_checked: plan.not_checked,
            after_success: plan.after_success,
            returns_to: plan.returns_to,
            covers: plan.covers,
        };
        extras.store_in(&mut plan.bound);
        Self {
            schema: plan.schema,
            hash: plan.hash,
            serial: plan.serial,
            base: plan.base,
            target: plan.target,
            groups: plan.groups,
            bound: plan.bound,
            steps: plan.steps,
            create: plan.create,
            replace: plan.replace,
            repair: plan.repair,
            destroy: plan.destroy,
            stop: plan.stop,
            start: plan.start,
            restart: plan.restart,
            unchanged: plan.unchanged,
            waits: plan.waits,
            held: plan.held,
            empty: plan.empty,
            offline: plan.offline,
            drift: plan.drift,
            demand: plan.demand,
            images: plan.images,
        }
    }
}

/// The fields of [`Plan`] that [`PlanView`] cannot gain.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Extras {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    config_changes: Vec<ConfigChange>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    resources: Vec<ResourceChangeView>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    notes: BTreeMap<GroupId, Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cost: Option<PlanCostView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    outside_window: Option<OutsideWindow>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deletes_history: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_checked: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    after_success: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    returns_to: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    covers: Option<Covered>,
}

impl Extras {
    fn of(bound: &BoundView) -> Result<Self, serde_json::Error> {
        let (header, _) = plan_header::split(&bound.observed);
        header.map_or_else(|| Ok(Self::default()), serde_json::from_str)
    }

    fn store_in(&self, bound: &mut BoundView) {
        if *self != Self::default() {
            bound.observed = plan_header::join(&serde_json::json!(self), &bound.observed);
        }
    }
}

/// The JSON fields that [`PlanView::bound`] is written as.
#[derive(Serialize, Deserialize)]
struct Fields {
    #[serde(deserialize_with = "deserialize_bound")]
    bound: Box<BoundView>,
    #[serde(flatten)]
    extras: Extras,
}

fn write_fields<S: Serializer>(bound: &BoundView, out: S) -> Result<S::Ok, S::Error> {
    let extras = Extras::of(bound).map_err(serde::ser::Error::custom)?;
    let observed = plan_header::split(&bound.observed).1.to_owned();
    Fields { bound: Box::new(BoundView { observed, ..bound.clone() }), extras }.serialize(out)
}

fn read_fields<'de, D: Deserializer<'de>>(input: D) -> Result<Box<BoundView>, D::Error> {
    let Fields { mut bound, extras } = Fields::deserialize(input)?;
    extras.store_in(&mut bound);
    Ok(bound)
}
