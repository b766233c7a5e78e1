//! Sets the count of each group with `autoscale` from its load.
//!
//! One reading is enough to add nodes. Removing one takes complete readings for all of `down_after`.

use alloc::{
    boxed::Box,
    format,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};

use super::RunDecision;
use crate::{
    cost::Rate,
    desired::{
        Autoscale, ClusterShape, GuardedAction, Guardrail, RunNodeGroupSpec, ScaleLimit, Scaling,
    },
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, load::Gauge},
    placement::Placer,
    time::Timestamp,
};

/// A count, and the reason that it is not the one that was asked for.
type Granted = (u32, Option<ScaleLimit>);

pub(super) fn decide(
    observed: &ClusterState,
    desired: &ClusterShape,
    now: Timestamp,
) -> Vec<RunDecision> {
    // Each decision sees those before it, so that two groups do not spend the same money.
    let (mut decisions, mut scaled) = (Vec::new(), None);
    for (name, _) in desired.autoscaled() {
        let shape = scaled.as_ref().unwrap_or(desired);
        if let Some(scaling) =
            judge(observed, shape, name, now).filter(|scaling| scaling.from != scaling.to)
        {
            scaled = Some(shape.scaled(&scaling));
            decisions.push(RunDecision::Scale(Box::new(scaling)));
        }
    }
    decisions
}

/// The count that a group should have now. `None` if its readings do not tell.
fn judge(
    observed: &ClusterState,
    desired: &ClusterShape,
    name: &GroupId,
    now: Timestamp,
) -> Option<Scaling> {
    let (group, settings) = desired.group(name).zip(desired.autoscale_in_force(name))?;
    let gauge =
        observed.gauges().get(name).filter(|gauge| gauge.is_current(group.count, settings, now))?;
    let (from, subject) = (group.count, Subject { observed, desired, group, settings });
    let needed = settings.nodes_for(gauge.last.load);
    let (load, (to, limit)) = if needed > from {
        (gauge.last.load, subject.raise(needed))
    } else if gauge.last.gap.is_some() {
        return None;
    } else if needed < from {
        subject.lower(gauge)
    } else {
        (gauge.last.load, (from, None))
    };
    let unbounded = load.div_ceil(settings.target.max(1).into());
    let limit = limit
        .or((unbounded > u64::from(settings.max)).then_some(ScaleLimit::Max))
        .or((unbounded < u64::from(settings.min)).then_some(ScaleLimit::Min));
    Some(Scaling { group: name.clone(), at: now, from, to, load, target: settings.target, limit })
}

/// The group that is decided, within its run.
#[derive(Clone, Copy)]
struct Subject<'a> {
    observed: &'a ClusterState,
    desired: &'a ClusterShape,
    group: &'a RunNodeGroupSpec,
    settings: &'a Autoscale,
}

impl<'a> Subject<'a> {
    fn guardrails(self) -> impl Iterator<Item = &'a Guardrail> {
        self.desired.guardrails().iter().filter(|rail| rail.is_about(&self.group.group))
    }

    fn is_held(self) -> bool {
        self.observed.group(&self.group.group).is_some_and(|seen| seen.hold().is_some())
    }

    fn raise(self, needed: u32) -> Granted {
        let Self { observed, group, settings, .. } = self;
        let (name, stay) = (&group.group, |limit| (group.count, Some(limit)));
        if self.guardrails().any(|rail| rail.deny.contains(&GuardedAction::Create)) {
            return stay(ScaleLimit::Guardrail);
        }
        if self.is_held() {
            return stay(ScaleLimit::Hold);
        }
        // New nodes would get a revision that a person has yet to approve.
        if observed.rollout(name).is_some_and(|update| update.paused) {
            return stay(ScaleLimit::Update);
        }
        // Without a ready node, clients retry and queues grow however many more are started.
        let is_idle = observed.group(name).is_none_or(|seen| seen.ready_within(group.count) == 0);
        let is_unproven =
            is_idle && (settings.command.is_none() || !observed.awaits_first_node(name));
        let wanted = if is_unproven { group.count.max(settings.min).max(1) } else { needed };
        let (count, limit) = self.fit(wanted);
        (count, limit.or((wanted < needed).then_some(ScaleLimit::NoneReady)))
    }

    /// The highest count up to `wanted` for which there are machines, GPUs and money. The slots that
    /// are desired already and have no lease come first.
    fn fit(self, wanted: u32) -> Granted {
        let Self { observed, desired, group, .. } = self;
        let target = desired.with_count(&group.group, wanted);
        let placer = Placer::new(observed, &target);
        let mut hourly =
            desired.budget().max_per_hour.map(|limit| (Rate::committed(observed), limit));
        let mut obstacle = |of: &RunNodeGroupSpec, index| {
            let slot = LogicalNodeId::new(of.group.clone(), index);
            let spec = match observed.record(&slot) {
                Some(record) if record.may_own() || record.is_completed() => return None,
                Some(record) => Arc::clone(&record.spec),
                None => Arc::clone(&placer.start(&slot).as_deref().unwrap_or(of).spec),
            };
            if spec.awaits_place() || placer.assign_gpus(&slot, &spec).is_err() {
                return Some(ScaleLimit::Room);
            }
            let (taken, limit) = hourly.as_mut()?;
            let Some(price) = observed.prices().highest(&spec.provider, of.revision) else {
                return Some(ScaleLimit::Budget);
            };
            *taken = taken.plus(price);
            (price.micros() > 0 && taken > limit).then_some(ScaleLimit::Budget)
        };
        for other in desired.groups().filter(|other| desired.schedule(&other.group).is_none()) {
            for index in 0..other.count {
                obstacle(other, index);
            }
        }
        let first =
            (group.count..wanted).find_map(|index| Some((index, Some(obstacle(group, index)?))));
        first.unwrap_or((wanted, None))
    }

    /// Also returns the load that decides.
    fn lower(self, gauge: &Gauge) -> (u64, Granted) {
        let Self { observed, group, settings, .. } = self;
        let stay = |limit| (gauge.last.load, (group.count, Some(limit)));
        // Nobody is there to confirm.
        let allowed = |rail: &Guardrail| {
            if rail.confirm.is_some() || rail.deny.contains(&GuardedAction::Destroy) {
                Some(0)
            } else {
                rail.max_destroy
            }
        };
        let least = group
            .count
            .saturating_sub(self.guardrails().filter_map(allowed).min().unwrap_or(u32::MAX));
        if least == group.count {
            return stay(ScaleLimit::Guardrail);
        }
        if self.is_held() {
            return stay(ScaleLimit::Hold);
        }
        // An update whose nodes are removed could not fail, and so would not be rolled back.
        if observed.rollout(&group.group).is_some() {
            return stay(ScaleLimit::Update);
        }
        let Some(peak) = gauge.peak().filter(|peak| settings.nodes_for(*peak) < group.count) else {
            return stay(ScaleLimit::Delay);
        };
        let needed = settings.nodes_for(peak);
        (peak, (needed.max(least), (least > needed).then_some(ScaleLimit::Guardrail)))
    }
}

pub(super) fn explain(
    observed: &ClusterState,
    desired: &ClusterShape,
    slot: &LogicalNodeId,
) -> Option<String> {
    let Autoscale { min, max, command, down_after, .. } = desired.autoscale(&slot.group)?;
    let gauge = observed.gauges().get(&slot.group);
    let state = if desired.autoscale_in_force(&slot.group).is_none() {
        "off while the group is stopped, expired or down".into()
    } else if let Some(why) = gauge.and_then(|gauge| gauge.last.gap.as_ref()) {
        format!("the reading is missing: {why}")
    } else {
        let verdict = gauge.and_then(|gauge| judge(observed, desired, &slot.group, gauge.read_at));
        verdict.map_or_else(|| "waiting for a reading".into(), |scaling| scaling.to_string())
    };
    let source = if command.is_some() { "its command" } else { "connections" };
    Some(format!("{min} to {max} nodes by {source}, down after {down_after}; {state}"))
}
