//! The types of a plan, and the checks on a saved one.

use std::collections::BTreeMap;

use reconciler_core::{
    canonical::Canon,
    desired::Demand,
    effect::CommandKind,
    id::{
        AttemptId, Fence, Generation, GroupId, IdempotencyKey, LogicalNodeId, PlanHash, PlanSerial,
        RevisionDigest, SessionId, Uuid,
    },
    plan::{Impact, PlanHeader, PlanStep, StepKey, StoredPlan, StoredPlanError},
    time::Millis,
};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{config_change::ConfigChange, inputs::Covered};
use crate::{
    DriftView, OutsideWindow, PlanCostView, Refusal, RefusalCode, RefusalKind, ResourceChangeView,
    RunView,
    legacy::{plan_header, plan_wording},
    refusal::refuse,
};

/// The kind of change that a plan makes to a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeKind {
    /// A node is created in an empty slot.
    Create,
    /// A node is replaced by one of another revision.
    Replace,
    /// A node that is still starting or has failed is brought to readiness.
    Repair,
    /// A node is destroyed.
    Destroy,
    /// A workload is stopped. Its node keeps its lease.
    Stop,
    /// The workload of a stopped node is started.
    Start,
    /// A workload is restarted.
    Restart,
    /// Nothing happens yet: the slot waits for a timer, for its turn, or for other nodes.
    Waits,
    /// Nothing can happen until the hold on the slot or its group is released.
    Held,
}

/// The change to one slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeView {
    /// The slot.
    pub slot: LogicalNodeId,
    /// The kind of change.
    pub kind: ChangeKind,
    /// True if the node is currently ready.
    pub ready: bool,
    /// The reason, in one line.
    pub why: String,
}

/// The effect of a plan's update on the availability of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImpactView {
    /// Why this update mode is used: `requested-rolling` or `requested-recreate`.
    pub reason: String,
    /// The number of nodes that are replaced.
    pub replaced: u32,
    /// The lowest number of ready nodes during the update.
    pub minimum_available: u32,
    /// The highest number of attempts that exist at once during the update.
    pub peak: u32,
    /// True if nodes are ready now, and none is at some point during the update.
    pub downtime: bool,
    /// A one-line description.
    pub summary: String,
}

/// One group within a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanGroupView {
    /// The group's name.
    pub group: GroupId,
    /// The node count before.
    pub from: u32,
    /// The node count after.
    pub to: u32,
    /// The changes to its slots, in slot order. Unchanged slots are left out.
    pub changes: Vec<ChangeView>,
    /// The number of unchanged nodes.
    pub unchanged: u32,
    /// The effect on availability, if nodes are replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impact: Option<ImpactView>,
}

/// One step of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepView {
    /// The step's key, unique within the plan.
    pub key: String,
    /// The slot.
    pub slot: LogicalNodeId,
    /// The action.
    pub action: String,
    /// The keys of the steps that must succeed first.
    pub after: Vec<String>,
    /// The attempt that the step acts on.
    pub attempt: Uuid,
    /// The precondition. No other effect may be in flight for the attempt.
    pub requires: String,
    /// The postcondition.
    pub brings: String,
    /// The time limit in milliseconds.
    pub timeout_ms: u64,
    /// The key by which a provider recognises a repeated request.
    pub idempotency_key: IdempotencyKey,
    /// The command that undoes the step, if there is one.
    pub inverse: Option<String>,
    /// The bootstrap session that the step applies to, if any.
    #[serde(default)]
    pub session: Option<SessionId>,
    /// The attempt's revision, which is a key of [`BoundView::specs`].
    pub revision: RevisionDigest,
    /// The wave in which the step may run. A wave has at most `parallelism` steps.
    pub wave: u32,
}

/// The inputs that a plan is bound to, apart from its generations and serial.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoundView {
    /// The run.
    pub run: Uuid,
    /// The last fence that was durable when the plan was made.
    pub fence: Fence,
    /// The maximum number of effects in flight.
    pub parallelism: u32,
    /// The digest of the desired shape.
    pub spec: PlanHash,
    /// The digest of the observed state.
    pub observation: PlanHash,
    /// The text behind that digest: one JSON line per attempt, per group with a hold or orphans,
    /// and per paused update, for the groups that the hash covers. In a `PlanView`, but not in JSON, a first line that starts with `#`
    /// holds newer fields, such as its resources. The digest does not cover that line.
    #[serde(default)]
    pub observed: String,
    /// The digest of the providers' capabilities and options.
    pub capability: PlanHash,
    /// The redacted node spec of each revision that the steps use.
    pub specs: BTreeMap<RevisionDigest, Value>,
}

/// The confirmation that guardrails require for a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemandView {
    /// `yes`, or `name` if a name must be typed.
    pub confirm: String,
    /// The name to type: the group's if only one group's guardrails require it, otherwise the
    /// run's.
    pub name: String,
    /// The reasons, as written in the config file.
    pub reasons: Vec<String>,
}

impl DemandView {
    /// The value for `--typed` that meets this demand.
    pub fn word(&self) -> &str {
        if self.confirm == Demand::Name.as_str() { &self.name } else { Demand::Yes.as_str() }
    }

    /// Checks that `typed` meets this demand.
    #[doc(hidden)]
    pub fn require(&self, typed: Option<&str>) -> Result<(), Refusal> {
        let by_name = self.confirm == Demand::Name.as_str();
        let demand = if by_name { Demand::Name } else { Demand::Yes };
        if demand.is_met(&self.name, typed) {
            return Ok(());
        }
        let what = match demand {
            Demand::Yes => "an explicit yes".to_owned(),
            Demand::Name => format!("typing the name `{}`", self.name),
        };
        let text = format!("a guardrail requires {what}: {}", self.reasons.join("; "));
        let hint = format!("confirm it interactively, or add --typed {}", self.word());
        let code = RefusalCode::ConfirmationRequired { typed: self.word().to_owned() };
        Err(refuse(RefusalKind::Forbidden, text).with_hint(hint).with_code(code))
    }
}

/// A plan: the changes, the steps that make them, and the hash that confirms them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The version of this format.
    pub schema: u32,
    /// The hash that confirms the plan. It covers the inputs and steps of the groups in `covers`.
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
    #[serde(deserialize_with = "deserialize_bound")]
    pub bound: Box<BoundView>,
    /// The changed keys, apart from those of resources.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub config_changes: Vec<ConfigChange>,
    /// The changes to volumes, networks and services. Unchanged ones are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<ResourceChangeView>,
    /// Sentences to show with a group.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<GroupId, Vec<String>>,
    /// The hourly price and the spend, if the run has prices or a budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cost: Option<PlanCostView>,
    /// Set if the plan needs a maintenance window that was not open when it was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_window: Option<OutsideWindow>,
    /// True if the plan lowers `[retention]` for the journal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletes_history: bool,
    /// The checks that were left out because the caller may only read, one phrase for each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
    /// The tables and keys of the file whose changes wait until the new nodes have succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after_success: Vec<String>,
    /// For a rollback without a number, the release that it goes back to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns_to: Option<u64>,
    /// The part of the run that the hash covers. `None` from an earlier release, for all of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covers: Option<Covered>,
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

/// The result of confirming a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The new live generation.
    pub generation: Generation,
    /// The plan that was applied, if it differs from the one that the user saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<Box<Plan>>,
}

/// Refuses the header line of a released plan, because the deletions in it would go unnoticed.
pub(crate) fn deserialize_bound<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<Box<BoundView>, D::Error> {
    let bound = Box::<BoundView>::deserialize(input)?;
    if plan_header::split(&bound.observed).0.is_some() {
        return Err(serde::de::Error::custom("`observed` holds fields that belong to the plan"));
    }
    Ok(bound)
}

impl Plan {
    pub(crate) const HISTORY_NOTE: &str = "History beyond the new [retention] is deleted, after a \
                                           backup to backups/ in the state directory.";

    /// One line for each key that the plan changes in `group`, or outside the groups for `None`.
    pub fn changed_keys(&self, group: Option<&GroupId>) -> Vec<String> {
        ConfigChange::lines(&self.config_changes, group)
    }

    /// Sentences to show with the changes of `group`.
    pub fn notes_of(&self, group: &GroupId) -> &[String] {
        self.notes.get(group).map_or(&[], Vec::as_slice)
    }

    /// A sentence to show if the plan lowers `[retention]` for the journal.
    pub fn history_note(&self) -> Option<&'static str> {
        self.deletes_history.then_some(Self::HISTORY_NOTE)
    }

    /// A sentence about the changes that wait for the new nodes.
    pub fn after_success_note(&self) -> Option<String> {
        let tables = self.after_success.join(", ");
        (!tables.is_empty())
            .then(|| format!("These change only when the new nodes have succeeded: {tables}"))
    }

    /// One line for each check that was left out.
    pub fn unchecked_notes(&self) -> impl Iterator<Item = String> {
        self.not_checked.iter().map(|check| format!("not checked with a read-only token: {check}"))
    }

    pub fn deletes_volumes(&self) -> bool {
        self.resources.iter().any(ResourceChangeView::is_deletion)
    }

    /// True if `run` has had another change than this plan knows of. A decision of `autoscale` is none.
    pub fn is_superseded_in(&self, run: &RunView) -> bool {
        match &self.covers {
            Some(covers) => covers.requested != run.requested.unwrap_or(run.generation),
            None => self.base != run.generation,
        }
    }

    /// Checks that a saved plan still matches its hash and that its steps form an acyclic graph.
    ///
    /// The hash does not cover the changes listed per slot. Use [`Self::is_shown_as`] to
    /// compare those with a fresh plan.
    ///
    /// # Errors
    ///
    /// Fails if the plan was modified after it was made, or if its steps are inconsistent.
    pub fn check(&self) -> Result<(), StoredPlanError> {
        let bound = &self.bound;
        let header = PlanHeader {
            run: bound.run,
            base: self.base,
            target: self.target,
            fence: bound.fence,
            serial: self.serial,
            parallelism: bound.parallelism,
            spec_digest: bound.spec,
            observation_digest: bound.observation,
            capability_digest: bound.capability,
        };
        let specs = bound.specs.iter().map(|(revision, spec)| Ok((*revision, canon(spec)?)));
        let steps = self.steps.iter().map(StepView::step);
        let impacts = self.groups.iter().filter_map(PlanGroupView::stored_impact);
        let plan = StoredPlan {
            header,
            specs: specs.collect::<Result<_, StoredPlanError>>()?,
            steps: steps.collect::<Result<_, _>>()?,
            impacts: impacts.collect::<Result<_, _>>()?,
        };
        let text = plan.canonical();
        let whole = PlanHash::of(text.as_bytes());
        let found = self.covers.as_ref().map_or(whole, |covers| covers.coverage().hash(&plan));
        if found != self.hash {
            return Err(StoredPlanError::Edited { expected: self.hash, found });
        }

        let read = StoredPlan::read(&text, whole)?;
        let waves = read.waves().map_err(StoredPlanError::Graph)?;
        if !self.steps.iter().map(|step| step.wave).eq(waves) {
            return Err(StoredPlanError::Member("wave"));
        }
        if PlanHash::of(bound.observed.as_bytes()) != bound.observation {
            return Err(StoredPlanError::Member("observed"));
        }
        self.check_sums()
    }

    /// Checks the totals against the groups.
    fn check_sums(&self) -> Result<(), StoredPlanError> {
        let sums = [
            ("create", ChangeKind::Create, self.create),
            ("replace", ChangeKind::Replace, self.replace),
            ("repair", ChangeKind::Repair, self.repair),
            ("destroy", ChangeKind::Destroy, self.destroy),
            ("stop", ChangeKind::Stop, self.stop),
            ("start", ChangeKind::Start, self.start),
            ("restart", ChangeKind::Restart, self.restart),
            ("waits", ChangeKind::Waits, self.waits),
            ("held", ChangeKind::Held, self.held),
        ];
        let changes = || self.groups.iter().flat_map(|group| &group.changes);
        let wrong = sums.iter().find(|(_, kind, total)| {
            changes().filter(|change| change.kind == *kind).count() != *total as usize
        });
        match wrong {
            Some((name, ..)) => Err(StoredPlanError::Member(name)),
            None => Ok(()),
        }
    }

    /// True if this saved plan describes the same changes as `made`, a fresh plan with the same
    /// hash.
    ///
    /// Drift is ignored, because it varies over time, but changed config keys are compared. The
    /// wording of earlier releases is accepted.
    pub fn is_shown_as(&self, made: &Self) -> bool {
        let mut saved = Self { drift: made.drift.clone(), ..self.clone() };
        // A plan that a read-only caller saved is applied by another, who makes every check.
        saved.not_checked.clone_from(&made.not_checked);
        saved.after_success.clone_from(&made.after_success);
        if saved.covers.is_none() {
            saved.covers.clone_from(&made.covers);
        }
        saved = saved.with_other_groups_of(made);
        plan_wording::update(&mut saved, made);
        saved == *made
    }

    /// This plan with everything that follows from the groups outside its hash taken from `made`,
    /// if they have changed in between.
    fn with_other_groups_of(self, made: &Self) -> Self {
        let is_other = |group: &&PlanGroupView| !made.covers_group(&group.group);
        let are_same = self.groups.iter().filter(is_other).eq(made.groups.iter().filter(is_other));
        if are_same && self.base == made.base && self.steps == made.steps {
            return self;
        }

        // The hash vouches for the covered steps, and `check` for the totals.
        let mut groups = self.groups;
        groups.retain(|group| made.covers_group(&group.group));
        groups.extend(made.groups.iter().filter(is_other).cloned());
        groups.sort_by(|one, other| one.group.cmp(&other.group));
        let mut notes = made.notes.clone();
        notes.retain(|group, _| !made.covers_group(group));
        notes.extend(self.notes.into_iter().filter(|(group, _)| made.covers_group(group)));
        Self {
            groups,
            notes,
            covers: self.covers,
            config_changes: self.config_changes,
            resources: self.resources,
            deletes_history: self.deletes_history,
            images: self.images,
            ..made.clone()
        }
    }
}

impl ImpactView {
    #[doc(hidden)]
    pub fn of(impact: &Impact) -> Self {
        Self {
            reason: impact.reason().to_owned(),
            replaced: impact.replaced,
            minimum_available: impact.minimum_available,
            peak: impact.peak,
            downtime: impact.downtime,
            summary: impact.summary(),
        }
    }
}

impl PlanGroupView {
    /// The hashed form of the impact. Fails if the summary does not match the numbers.
    pub(crate) fn stored_impact(&self) -> Option<Result<Impact, StoredPlanError>> {
        let view = self.impact.as_ref()?;
        let Some(mode) = Impact::mode_of(&view.reason) else {
            return Some(Err(StoredPlanError::Member("reason")));
        };
        let impact = Impact {
            group: self.group.clone(),
            mode,
            desired: self.to,
            replaced: view.replaced,
            minimum_available: view.minimum_available,
            peak: view.peak,
            downtime: view.downtime,
        };
        let same = plan_wording::is_summary(&view.summary, &impact);
        Some(if same { Ok(impact) } else { Err(StoredPlanError::Member("summary")) })
    }
}

impl StepView {
    fn step(&self) -> Result<PlanStep, StoredPlanError> {
        let wrong = StoredPlanError::Member;
        let key: StepKey = self.key.parse().map_err(|_bad| wrong("key"))?;
        let after = self.after.iter().map(|key| key.parse().map_err(|_bad| wrong("after")));
        let inverse = self
            .inverse
            .as_deref()
            .map(|name| CommandKind::from_name(name).ok_or(wrong("inverse")));
        let step = PlanStep {
            slot: key.slot,
            attempt: AttemptId { ordinal: key.ordinal, uuid: self.attempt },
            action: key.action,
            repeat: key.repeat,
            after: after.collect::<Result<_, _>>()?,
            requires: self.requires.parse().map_err(|_bad| wrong("requires"))?,
            brings: self.brings.parse().map_err(|_bad| wrong("brings"))?,
            timeout: Millis::new(self.timeout_ms),
            inverse: inverse.transpose()?,
            revision: self.revision,
            session: self.session,
        };
        // Derived fields must match the fields that the hash covers.
        if self.slot != step.slot {
            return Err(wrong("slot"));
        }
        if self.action != step.action.as_str() {
            return Err(wrong("action"));
        }
        if self.idempotency_key != step.idempotency_key() {
            return Err(wrong("idempotency_key"));
        }
        Ok(step)
    }
}

fn canon(value: &Value) -> Result<Canon, StoredPlanError> {
    Ok(match value {
        Value::Null => Canon::Null,
        Value::Bool(value) => Canon::Bool(*value),
        Value::String(text) => Canon::text(text),
        Value::Number(_) => return Err(StoredPlanError::Member("specs")),
        Value::Array(items) => Canon::List(items.iter().map(canon).collect::<Result<_, _>>()?),
        Value::Object(members) => {
            let members = members.iter().map(|(name, value)| Ok((name.as_str(), canon(value)?)));
            Canon::object(members.collect::<Result<Vec<_>, StoredPlanError>>()?)
        }
    })
}
