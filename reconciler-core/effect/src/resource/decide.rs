//! Decides the next step of one resource.

use alloc::sync::Arc;

use super::{
    fold::RETRY_MAX,
    record::{ResourceAction, ResourceRecord, ResourceState},
};
use crate::{
    desired::{ResourceSpec, resources::kind},
    time::Timestamp,
};

/// What the run needs of a resource.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ResourceDemand<'a> {
    /// The declared spec, or `None` if the resource is undeclared or the run is down.
    pub wanted: Option<&'a Arc<ResourceSpec>>,
    /// True while a node that uses it may exist, or a rollback may need it.
    pub in_use: bool,
    /// True while a move takes its data to the host of `wanted`.
    #[doc(hidden)]
    pub is_moving: bool,
}

impl<'a> ResourceDemand<'a> {
    /// Creates a demand.
    pub const fn new(wanted: Option<&'a Arc<ResourceSpec>>, in_use: bool) -> Self {
        Self { wanted, in_use, is_moving: false }
    }
}

/// The next step of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResourceStep {
    /// Nothing is left to do.
    Steady,
    /// An effect is in flight, or a retry is due at this time.
    Wait(Option<Timestamp>),
    /// It cannot be removed or replaced while nodes use it.
    WaitForNodes,
    /// Its data is lost, or its new spec needs another place for it. A person must decide.
    NeedsOperator,
    /// The outcome of an effect is unknown.
    Inspect,
    /// Journal this effect with this spec, then perform it.
    Act(ResourceAction, Arc<ResourceSpec>),
    /// It is confirmed gone and unwanted, so its record can be dropped.
    Forget,
}

/// Returns the next step of a resource. Like the rules for nodes, it depends only on its arguments.
pub fn decide(
    record: Option<&ResourceRecord>,
    demand: ResourceDemand<'_>,
    now: Timestamp,
) -> ResourceStep {
    let ensure = |spec: &Arc<ResourceSpec>| ResourceStep::Act(ResourceAction::Ensure, spec.clone());
    let Some(record) = record else {
        return demand.wanted.map_or(ResourceStep::Steady, ensure);
    };
    let retry_at = record.failure.as_ref().map(|failure| failure.retry_at);
    // A retry that is further away than any delay was set before the clock went back.
    let retry_at = retry_at.filter(|at| *at > now && at.since(now) <= RETRY_MAX);
    if let Some(pending) = &record.pending {
        let inspect = pending.unknown && retry_at.is_none();
        return if inspect { ResourceStep::Inspect } else { ResourceStep::Wait(retry_at) };
    }
    let act = |action, spec: &Arc<ResourceSpec>| match retry_at {
        // A changed spec may be the fix, so it does not wait for the retry.
        Some(at) if *spec == record.spec => ResourceStep::Wait(Some(at)),
        Some(_) | None => ResourceStep::Act(action, spec.clone()),
    };
    let remove =
        |action| if demand.in_use { ResourceStep::WaitForNodes } else { act(action, &record.spec) };
    let rules = kind::of(&record.spec);
    let is_gone = record.is_gone();
    if let Some(action) = record.deletion {
        // Lost data cannot be backed up.
        return remove(if is_gone { ResourceAction::Remove } else { action });
    }
    if demand.is_moving {
        return ResourceStep::Wait(None);
    }
    let is_kept = demand.in_use || rules.holds_data();
    match demand.wanted {
        None if record.state == ResourceState::Absent || (is_gone && !is_kept) => {
            ResourceStep::Forget
        }
        // Its remaining nodes still need it.
        None if demand.in_use && !record.is_usable() && !record.is_lost_data() => {
            act(ResourceAction::Ensure, &record.spec)
        }
        None if rules.holds_data() => ResourceStep::Steady,
        Some(_) if record.is_lost_data() => ResourceStep::NeedsOperator,
        Some(wanted) if record.is_ready(wanted) => ResourceStep::Steady,
        Some(wanted) if is_gone || rules.can_update_to(wanted) => {
            act(ResourceAction::Ensure, wanted)
        }
        Some(_) if rules.holds_data() => ResourceStep::NeedsOperator,
        None | Some(_) => remove(ResourceAction::Remove),
    }
}

impl ResourceRecord {
    fn is_lost_data(&self) -> bool {
        self.state == ResourceState::Lost && self.holds_data()
    }
}
