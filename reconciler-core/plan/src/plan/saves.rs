//! Decides whether a saved file may be applied without a command.
//!
//! An editor saves half-finished edits, and a checkout brings back older files. So a save is applied
//! only if saving the earlier file would undo it, and if it costs nothing.
//!
//! Only the difference between the two shapes counts. Repairs, and the rest of an update that was
//! confirmed earlier, must not make a harmless save wait.

use alloc::string::String;
use core::fmt;

use crate::{
    cost::Money,
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec},
    id::GroupId,
    observed::Prices,
};

/// An effect that only a command may have, and never a save.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NeedsUp {
    /// The file no longer has this group.
    RemovesGroup(GroupId),
    /// The work of this job would be ended, or done again.
    EndsOrRepeatsJob(GroupId),
    /// This group could get a new machine that costs money.
    Rents(GroupId),
    /// A variable would become empty, or a secret would be lost.
    EmptiesVariable {
        /// The group that has it.
        group: GroupId,
        /// The variable's name.
        name: String,
    },
}

impl fmt::Display for NeedsUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemovesGroup(group) => write!(f, "it removes the group {group}"),
            Self::EndsOrRepeatsJob(group) => write!(f, "it ends or repeats the job {group}"),
            Self::Rents(group) => write!(f, "it rents machines for {group}"),
            Self::EmptiesVariable { group, name } => write!(f, "it empties {name} in {group}"),
        }
    }
}

/// The first reason why a save may not take the run from `live` to `target`.
pub fn needs_up(live: &ClusterShape, target: &ClusterShape, prices: &Prices) -> Option<NeedsUp> {
    for old in live.groups().filter(|group| !group.spec.is_one_off()) {
        let group = old.group.clone();
        let Some(new) = target.group(&group) else { return Some(NeedsUp::RemovesGroup(group)) };

        if old.policy.kind == GroupKind::Job && ends_or_repeats(live, target, old, new) {
            return Some(NeedsUp::EndsOrRepeatsJob(group));
        }
        if let Some(name) = emptied_variable(old, new) {
            return Some(NeedsUp::EmptiesVariable { group, name: name.clone() });
        }
    }

    let mut rented = target.groups().filter(|group| may_charge(target, group, prices));
    let growing = rented.find(|group| needs_new_machine(live, target, group, prices))?;
    Some(NeedsUp::Rents(growing.group.clone()))
}

fn ends_or_repeats(
    live: &ClusterShape,
    target: &ClusterShape,
    old: &RunNodeGroupSpec,
    new: &RunNodeGroupSpec,
) -> bool {
    let name = &old.group;
    let is_scheduled = live.schedule(name).is_some();
    if new.policy.kind != old.policy.kind || target.schedule(name).is_some() != is_scheduled {
        return true;
    }
    if new.count_on() < old.count_on() || new.count < old.count {
        return true;
    }
    if is_shortened(live, target, name) {
        return true;
    }

    // A run in progress keeps its revision, and the next one is due anyway.
    if is_scheduled {
        return false;
    }

    // After `down`, the job would start from the beginning.
    if live.origin().down {
        return new.count_on() > 0;
    }
    old.count > 0 && (new.revision != old.revision || changes_trials(live, target, name))
}

/// True if a limit that ends the job is new, or lower than it was.
fn is_shortened(live: &ClusterShape, target: &ClusterShape, job: &GroupId) -> bool {
    fn is_lower<T: PartialOrd + Copy>([old, new]: [Option<T>; 2]) -> bool {
        new.is_some_and(|new| old.is_none_or(|old| new < old))
    }

    let shapes = [live, target];
    is_lower(shapes.map(|shape| shape.budget().ttl.get(job).copied()))
        || is_lower(shapes.map(|shape| shape.settings(job)?.time_limit))
        || is_lower(shapes.map(|shape| shape.budget().max_total))
}

/// True if a slot of a `matrix` loses its trial. New trials get new slots.
fn changes_trials(live: &ClusterShape, target: &ClusterShape, job: &GroupId) -> bool {
    let [old, new] = [live, target]
        .map(|shape| shape.settings(job).map(|settings| &*settings.trials).unwrap_or_default());
    !new.starts_with(old)
}

/// A variable that is not known to be a secret may still be one, so none may become empty.
fn emptied_variable<'a>(old: &'a RunNodeGroupSpec, new: &RunNodeGroupSpec) -> Option<&'a String> {
    let (old, new) = (old.boot(), new.boot());

    let is_lost = |name: &&String| {
        !new.secret_env.contains_key(*name) && new.env.get(*name).is_none_or(String::is_empty)
    };
    if let Some(secret) = old.secret_env.keys().find(is_lost) {
        return Some(secret);
    }

    let mut filled = old.env.iter().filter(|(_, value)| !value.is_empty()).map(|(name, _)| name);
    filled.find(|name| new.env.get(*name).is_some_and(String::is_empty))
}

/// True if a provider of `group` rents machines, and does not say that they are free.
pub(super) fn may_charge(shape: &ClusterShape, group: &RunNodeGroupSpec, prices: &Prices) -> bool {
    let mut providers = shape.placement().providers_of(&group.group, &group.spec).iter();
    providers.any(|provider| prices.highest(provider, group.revision) != Some(Money::ZERO))
}

fn needs_new_machine(
    live: &ClusterShape,
    target: &ClusterShape,
    new: &RunNodeGroupSpec,
    prices: &Prices,
) -> bool {
    let name = &new.group;
    let most = |shape: &ClusterShape, group: &RunNodeGroupSpec| {
        shape.autoscale_in_force(name).map_or(group.count_on(), |autoscale| autoscale.max)
    };
    let wanted = most(target, new);
    if wanted == 0 {
        return false;
    }

    let Some(old) = live.group(name).filter(|old| may_charge(live, old, prices)) else {
        return true;
    };
    wanted > most(live, old)
        || new.count_on() > old.count_on()
        || new.revision != old.revision
        || new.policy.kind != old.policy.kind
        || target.schedule(name) != live.schedule(name)
}
