//! Checks plans and new leases against the declared capacity of providers.
//!
//! Usage is counted from the node records. The journal counts its own rows again when it writes a
//! reservation. Nothing is counted for a provider without a declared capacity.

use std::collections::{BTreeMap, BTreeSet};

use driver_protocol::{Refusal, RefusalCode, RefusalKind, refusal::refuse};
use driver_sections::ProviderDecl;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::{ActionKind, CommandKind},
    id::{GroupId, LogicalNodeId, ProviderName},
    observed::{AttemptSide, ClusterState, NodeRecord},
    ownership::{Admission, Capacity, Demand, Ledger, Shortage, holds},
    placement::Forecast,
    plan::LifecyclePlan,
    reconcile::ReconcilePlan,
    time::Timestamp,
    tree::CollectTree as _,
};

/// The capacity of each provider that declares one.
pub(crate) type Declared = BTreeMap<ProviderName, Capacity>;

const HINT: &str = "request fewer resources, scale down other groups, or raise the provider's \
    capacity in the config file; then plan again";

pub fn declared(providers: &BTreeMap<ProviderName, ProviderDecl>) -> Declared {
    providers.iter().filter_map(|(name, decl)| Some((name.clone(), decl.capacity?))).collect_tree()
}

/// The capacity that all attempts use now.
fn held(declared: &Declared, cluster: &ClusterState) -> Ledger {
    let mut ledger = Ledger::new(declared.clone());
    let slots = cluster.groups().flat_map(|(_, group)| group.records());
    for record in slots.flat_map(|record| record.attempts()).filter(|one| holds(one)) {
        let demand = Demand::of(&record.spec.shape);
        ledger.hold(&record.spec.provider, &record.slot.group, demand);
    }
    ledger
}

/// Refuses a plan that exceeds a provider's capacity, even after everything that it removes is
/// gone.
pub(crate) fn check_capacity(
    plan: &LifecyclePlan,
    forecast: &Forecast,
    target: &ClusterShape,
    declared: &Declared,
) -> Result<(), Refusal> {
    if declared.is_empty() {
        return Ok(());
    }
    let create = ActionKind::Command(CommandKind::CreateLease);
    let creating: BTreeSet<&GroupId> = plan
        .steps
        .iter()
        .filter(|step| step.action == create)
        .map(|s| &s.slot.group)
        .collect_tree();
    let mut ledger = Ledger::new(declared.clone());
    let peak = |group: &RunNodeGroupSpec| {
        let peak = plan.impacts.iter().find(|impact| impact.group == group.group);
        peak.map_or(group.count, |impact| impact.peak.max(group.count))
    };
    let demand = |group: &RunNodeGroupSpec| Demand::of(&group.spec.shape).times(peak(group).into());
    // Placement has fitted its groups into the capacity already.
    let (placed, fixed): (Vec<_>, Vec<_>) =
        target.groups().partition(|group| target.placement().places(&group.group, &group.spec));
    for group in placed {
        for (location, nodes) in forecast.nodes.get(&group.group).into_iter().flatten() {
            let demand = Demand::of(&group.spec.shape).times((*nodes).into());
            ledger.hold(&location.provider, &group.group, demand);
        }
    }
    for group in fixed.iter().filter(|group| !creating.contains(&group.group)) {
        ledger.hold(&group.spec.provider, &group.group, demand(group));
    }
    for group in fixed.iter().filter(|group| creating.contains(&group.group)) {
        let fits = ledger.admit(&group.spec.provider, &group.group, demand(group), Timestamp::ZERO);
        fits.map_err(|shortage| capacity_refusal(group, peak(group), &shortage))?;
    }
    Ok(())
}

/// The refusal for a group that needs `peak` nodes at once. It mentions surge if that is the cause.
fn capacity_refusal(group: &RunNodeGroupSpec, peak: u32, shortage: &Shortage) -> Refusal {
    let (name, count) = (&group.group, group.count);
    let surge = peak.saturating_sub(count).min(group.policy.update.surge(count));
    let (message, hint) = if surge == 0 {
        (format!("group {name}: {shortage}"), HINT.to_owned())
    } else {
        let needs = format!("its update runs {peak} nodes at once, {surge} of them as surge");
        let hint = format!("lower `max_surge` (with `max_unavailable` above 0), or {HINT}");
        (format!("group {name}: {needs}; counting its current nodes as free, {shortage}"), hint)
    };
    Refusal {
        hint: Some(hint),
        ..refuse(RefusalKind::Forbidden, message).with_code(RefusalCode::NoCapacity)
    }
}

/// The evidence for each lease of a pass that fits its provider's capacity.
pub type Admissions = BTreeMap<(LogicalNodeId, AttemptSide), Admission>;

/// Decides which of the leases that a pass creates fit the capacity.
#[derive(Default)]
pub struct CapacityGate {
    ledger: Ledger,
    creates: BTreeSet<(LogicalNodeId, AttemptSide)>,
    now: Timestamp,
    admitted: Admissions,
    shortages: BTreeMap<LogicalNodeId, Shortage>,
}

impl CapacityGate {
    /// The leases that fit, and the shortage of each slot whose lease does not.
    pub fn finish(self) -> (Admissions, BTreeMap<LogicalNodeId, Shortage>) {
        (self.admitted, self.shortages)
    }

    /// Counts the capacity in use, but only if `plan` creates a lease.
    pub fn new(
        declared: &Declared,
        cluster: &ClusterState,
        plan: &ReconcilePlan,
        now: Timestamp,
    ) -> Self {
        if declared.is_empty() {
            return Self::default();
        }
        let present =
            plan.per_node.iter().map(|(slot, action)| (slot, AttemptSide::Present, action));
        let second =
            plan.per_second.iter().map(|(slot, action)| (slot, AttemptSide::Second, action));
        let creates: BTreeSet<_> = present
            .chain(second)
            .filter(|(_, _, action)| action.kind() == CommandKind::CreateLease)
            .map(|(slot, side, _)| (slot.clone(), side))
            .collect_tree();
        if creates.is_empty() {
            return Self::default();
        }
        Self { ledger: held(declared, cluster), creates, now, ..Self::default() }
    }

    /// Returns true if the command for one side of a slot may be sent, and reserves its capacity.
    pub fn admit(&mut self, side: AttemptSide, record: &NodeRecord) -> bool {
        let key = (record.slot.clone(), side);
        if !self.creates.contains(&key) {
            return true;
        }
        let (provider, group) = (&record.spec.provider, &record.slot.group);
        let demand = Demand::of(&record.spec.shape);
        match self.ledger.admit(provider, group, demand, self.now) {
            Ok(evidence) => {
                self.admitted.extend(evidence.map(|evidence| (key, evidence)));
                true
            }
            Err(shortage) => {
                self.shortages.insert(key.0, shortage);
                false
            }
        }
    }
}
