//! The inputs of a plan, and the digests and counters that bind its hash to them.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
};

use crate::{
    canonical::{Canon, write_object},
    desired::{ClusterShape, Guardrail},
    id::{Fence, Generation, GroupId, LogicalNodeId, PlanHash, PlanSerial, ProviderName, Uuid},
    observed::{ClusterState, GroupState, NodeRecord, Shared, Slots},
    util::hex::with_hex,
};

/// The version of the plan format. It is part of the hash.
pub(super) const PLAN_SCHEMA: u64 = 2;

/// The inputs of a plan, apart from the observed state.
#[derive(Clone, Debug)]
pub struct PlanInput<'a> {
    /// The live shape.
    pub base: &'a ClusterShape,
    /// The desired shape.
    pub target: &'a ClusterShape,
    /// The capabilities of each provider, as the text that is hashed.
    pub capabilities: &'a BTreeMap<ProviderName, String>,
    /// The last fence that was durable when the plan was made.
    pub fence: Fence,
    /// The number of plans confirmed so far.
    pub serial: PlanSerial,
    /// The maximum number of effects in flight.
    pub parallelism: u32,
}

/// The slots that a plan covers.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    /// Every slot that is desired or has a record.
    All,
    /// Only these slots, as for a repair. The cost of planning is proportional to their number.
    Slots(&'a BTreeSet<LogicalNodeId>),
}

/// The node count of each group before and after.
pub(super) fn counts(input: &PlanInput<'_>) -> BTreeMap<GroupId, (u32, u32)> {
    let mut counts = BTreeMap::new();
    for group in input.base.groups() {
        counts.entry(group.group.clone()).or_insert((0, 0)).0 = group.count;
    }
    for group in input.target.groups() {
        counts.entry(group.group.clone()).or_insert((0, 0)).1 = group.count;
    }
    counts
}

pub(super) fn slots(observed: &ClusterState, input: &PlanInput<'_>, scope: Scope<'_>) -> Slots {
    if let Scope::Slots(slots) = scope {
        return slots.iter().cloned().collect();
    }
    let known = observed.groups().flat_map(|(_, group)| group.records().map(|r| r.slot.clone()));
    let wanted = input.target.groups().flat_map(|group| {
        (0..group.count).map(|index| LogicalNodeId::new(group.group.clone(), index))
    });
    known.chain(wanted).collect()
}

/// The digests and counters that bind a plan to its inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanHeader {
    /// The run.
    pub run: Uuid,
    /// The generation that the plan starts from.
    pub base: Generation,
    /// The generation that the plan leads to.
    pub target: Generation,
    /// The last fence that was durable when the plan was made.
    pub fence: Fence,
    /// The number of plans confirmed so far. It keeps a used hash from becoming valid again.
    pub serial: PlanSerial,
    /// The maximum number of effects in flight.
    pub parallelism: u32,
    /// The digest of the desired shape.
    pub spec_digest: PlanHash,
    /// The digest of the observed state.
    pub observation_digest: PlanHash,
    /// The digest of the providers' capabilities.
    pub capability_digest: PlanHash,
}

impl PlanHeader {
    pub(super) fn new(observed: &ClusterState, input: &PlanInput<'_>, scope: Scope<'_>) -> Self {
        Self {
            run: input.target.uuid,
            base: input.base.generation,
            target: input.target.generation,
            fence: input.fence,
            serial: input.serial,
            parallelism: input.parallelism,
            spec_digest: spec_digest(input.target, &|_| true),
            observation_digest: match scope {
                Scope::All => observation_digest(observed),
                Scope::Slots(slots) => digest_of_slots(observed, slots),
            },
            capability_digest: capability_digest(input.capabilities),
        }
    }

    pub(super) fn canon(&self) -> Canon {
        Canon::object([
            ("schema", Canon::num(PLAN_SCHEMA)),
            ("run", Canon::show(self.run)),
            ("base", Canon::num(self.base.get())),
            ("target", Canon::num(self.target.get())),
            ("fence", Canon::num(self.fence.get())),
            ("serial", Canon::num(self.serial.get())),
            ("parallelism", Canon::num(self.parallelism.into())),
            ("spec", Canon::show(self.spec_digest)),
            ("observation", Canon::show(self.observation_digest)),
            ("capability", Canon::show(self.capability_digest)),
        ])
    }
}

/// The digest of `shape`, with only those of its groups that `covers` accepts.
pub(super) fn spec_digest(shape: &ClusterShape, covers: &dyn Fn(&GroupId) -> bool) -> PlanHash {
    let covered = || shape.groups().filter(|group| covers(&group.group));
    let groups = covered().map(|group| {
        let canon = Canon::object([
            ("count", Canon::num(group.count.into())),
            ("revision", Canon::show(group.revision)),
            ("policy", group.policy.canon()),
            ("power", group.power.canon()),
        ]);
        (group.group.as_str(), canon)
    });
    let mut text = Canon::object(groups).write();
    // Absent guardrails add nothing, which keeps the digests of older shapes unchanged.
    if !shape.guardrails().is_empty() {
        text.push_str(&Canon::list(shape.guardrails().iter().map(Guardrail::canon)).write());
    }
    for group in covered() {
        if let Some(settings) = shape.settings(&group.group) {
            text.push_str(&Canon::object([(group.group.as_str(), settings.canon())]).write());
        }
    }
    // The flags `--resume` and `--keep-finished` change what a job does, but not its revision.
    for (name, run) in shape.origin().job_runs.iter().filter(|(name, _)| covers(name)) {
        if run.was_resumed || run.kept.is_some() {
            let flags = [run.was_resumed, run.kept.is_some()].map(Canon::Bool);
            text.push_str(&Canon::object([(name.as_str(), Canon::list(flags))]).write());
        }
    }
    for (id, spec) in shape.resources() {
        let keys = spec.keys().into_iter().map(|(key, value)| (key, Canon::text(&value)));
        let down = Canon::Bool(shape.origin().down);
        text.push_str(&Canon::list([Canon::show(id), Canon::object(keys), down]).write());
    }
    for (key, value) in shape.run_settings().keys() {
        text.push_str(&Canon::list([Canon::text(&key), Canon::text(&value)]).write());
    }
    PlanHash::of(text.as_bytes())
}

/// The digest of the providers' capabilities.
pub fn capability_digest(capabilities: &BTreeMap<ProviderName, String>) -> PlanHash {
    let canon = Canon::object(capabilities.iter().map(|(k, v)| (k.as_str(), Canon::text(v))));
    PlanHash::of(canon.write().as_bytes())
}

fn observation_digest(observed: &ClusterState) -> PlanHash {
    PlanHash::of(observation_text(observed).as_bytes())
}

/// The observed state as it is hashed: one canonical line per attempt, per group with a hold or
/// orphans, and per paused update.
///
/// It covers slot, attempt, stage, lease, revision, certainty, readiness and restarts. It never
/// includes sequence numbers, process ids or times.
pub fn observation_text(observed: &ClusterState) -> String {
    observation_text_of(observed, &|_| true)
}

/// The lines of [`observation_text`] for the groups that `covers` accepts.
pub(super) fn observation_text_of(
    observed: &ClusterState,
    covers: &dyn Fn(&GroupId) -> bool,
) -> String {
    let mut text = String::new();
    let covered = || observed.groups().filter(|(name, _)| covers(name));
    let records = covered().flat_map(|(_, group)| group.records());
    for record in records.flat_map(|record| record.attempts()) {
        observation(&mut text, record);
        text.push('\n');
    }
    // An empty group is left out, because it would not survive a driver restart.
    let has_hold_or_orphans = |(_, group): &(&GroupId, &Shared<GroupState>)| {
        group.hold().is_some() || group.orphans().next().is_some()
    };
    for (name, group) in covered().filter(has_hold_or_orphans) {
        let holds = group.hold().map(|hold| Canon::text(hold.code.as_str()));
        let orphans = group.orphans().map(|(_, o)| Canon::text(o.lease.id.as_str()));
        let canon = Canon::object([
            ("group", Canon::text(name.as_str())),
            ("hold", holds.unwrap_or(Canon::Null)),
            ("orphans", Canon::list(orphans)),
        ]);
        text.push_str(&canon.write());
        text.push('\n');
    }
    for (name, _) in observed.rollouts().filter(|(name, rollout)| rollout.paused && covers(name)) {
        text.push_str(&Canon::object([("paused", Canon::text(name.as_str()))]).write());
        text.push('\n');
    }
    text
}

fn digest_of_slots(observed: &ClusterState, slots: &BTreeSet<LogicalNodeId>) -> PlanHash {
    let mut text = String::new();
    let records = slots.iter().filter_map(|slot| observed.record(slot));
    for record in records.flat_map(|record| record.attempts()) {
        observation(&mut text, record);
        text.push('\n');
    }
    PlanHash::of(text.as_bytes())
}

fn observation(out: &mut String, record: &NodeRecord) {
    let suspected = record.missing_since.or(record.suspect_since).is_some();
    let certain = record.ambiguity.is_none() && !suspected;
    write_object(out, |members| {
        members.plain("attempt", |out| record.attempt.uuid.push(out));
        members.flag("certain", certain);
        members.flag("completed", record.stage.is_completed());
        members.flag("deleting", record.deletion.is_some());
        members.text_if_any("hold", record.hold.as_ref().map(|hold| hold.code.as_str()));
        members.text_if_any("lease", record.stage.lease().map(|lease| lease.id.as_str()));
        members.plain("revision", |out| {
            with_hex(record.revision.as_bytes(), |text| out.push_str(text));
        });
        members.num("round", record.round.into());
        // A workload that has crashed and started again in place differs in nothing else.
        let starts = record.next_session.get().saturating_sub(1);
        if starts > 1 {
            members.num("session", starts);
        }
        members.plain("slot", |out| record.slot.push(out));
        members.plain("stage", |out| out.push_str(record.stage.name().as_planned().as_str()));
        if record.is_unready() {
            members.flag("unready", true);
        }
    });
}
