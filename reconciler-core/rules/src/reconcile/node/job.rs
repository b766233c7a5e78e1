//! The rules for nodes that need their peers, have outputs, or are on a stopped machine.
//!
//! They act on what `reconciler-job` has marked in the records. A dry run makes no such marks, so it
//! waits for none.
#![allow(missing_docs, reason = "internal")]

use core::fmt;

use reconciler_model::job::history::earlier_result;

use super::{
    decision::{Decision, GroupContext, wait},
    run_state::{is_behind, stop},
    together::Unit,
    trials,
};
use crate::{
    cost::Gate,
    desired::{HookPoint, RunNodeGroupSpec},
    effect::{CommandKind, NodeManagerCommand},
    hold::HoldCode,
    id::LogicalNodeId,
    observed::NodeRecord,
    reconcile::{
        explain::reason::Rule,
        wait::{Obstacle, Wait},
    },
    redact::Redacted,
    time::Timestamp,
};

/// A text is the reason why the awaited thing keeps failing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobWait {
    /// This node of `{nodes:…}` has no address.
    Address(LogicalNodeId),
    /// With `together`: this node is not as far. Without one, the next pass lets the group go on.
    Peer(Option<LogicalNodeId>),
    Preparation(Option<Redacted>),
    Outputs(Option<Redacted>),
    Machine(Option<Redacted>),
    Claim,
    /// Its provider has no machine for it.
    Offer(Redacted),
    /// It has completed before, and the next pass records that.
    Result,
    /// Other trials have all the turns. If `is_timed`, a machine is returned at a known time.
    Turn {
        at_once: u32,
        is_timed: bool,
    },
}

impl JobWait {
    pub(crate) const fn ends_by_itself(&self) -> bool {
        matches!(
            self,
            Self::Peer(None)
                | Self::Preparation(None)
                | Self::Outputs(None)
                | Self::Machine(None)
                | Self::Claim
                | Self::Offer(_)
                | Self::Result
                | Self::Turn { is_timed: true, .. }
        )
    }
}

impl fmt::Display for JobWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, why) = match self {
            Self::Address(slot) => return write!(f, "the address of {slot}"),
            Self::Peer(Some(slot)) => {
                return write!(f, "{slot}, because the group starts together");
            }
            Self::Turn { at_once, .. } => return write!(f, "its turn, with at_once = {at_once}"),
            Self::Offer(why) => return write!(f, "a machine: {why}"),
            Self::Result => ("its earlier result", &None),
            Self::Peer(None) => ("the rest of its group", &None),
            Self::Claim => ("the machine of an earlier attempt", &None),
            Self::Preparation(why) => ("the folder of its outputs", why),
            Self::Outputs(why) => ("its outputs to be fetched", why),
            Self::Machine(why) => ("its stopped machine to start", why),
        };
        f.write_str(what)?;
        why.iter().try_for_each(|why| write!(f, ": {why}"))
    }
}

#[inline]
pub(super) fn decide(
    record: &NodeRecord,
    wanted: Option<&RunNodeGroupSpec>,
    group: &GroupContext<'_>,
    now: Timestamp,
) -> Option<Decision> {
    let job = record.job()?;
    if record.awaits_claim() && !group.observed.is_dry_run() {
        return Some(wait(Wait::Job(JobWait::Claim), None));
    }
    if record.deletion.is_some() {
        let until = job.kept_until.filter(|until| *until > now && !record.may_run())?;
        let is_unchanged =
            |it: &RunNodeGroupSpec| it.revision == record.revision && !is_behind(record, it);
        let hold = record.hold.as_deref().filter(|_| wanted.is_some_and(is_unchanged))?;
        // After a failed setup the machine stays, because the other trials would fail alike.
        if hold.code == HoldCode::CrashLoop && trials::has_waiting(group) && !record.has_commands()
        {
            return None;
        }
        return Some(wait(Rule::Held(hold.code, hold.text.clone()), Some(until)));
    }
    if record.is_releasing() && !record.has_unfetched_outputs() {
        let lease = record.stage.lease()?.clone();
        return Some(Decision::Command(NodeManagerCommand::DestroyLease(lease)));
    }
    let awaits = |what: fn(_) -> JobWait| {
        Some(wait(Wait::Job(what(record.lasting_setback().cloned())), None))
    };
    let is_off = !record.may_run() && wanted.is_some_and(|it| it.power.is_off(record.slot.index));
    // A command may have ended meanwhile, and then the machine can go.
    let awaits_check = record.is_completed()
        && record.has_commands()
        && job.commands.is_some_and(|commands| commands.checked_at <= Some(record.since));
    if group.observed.is_dry_run() {
        None
    } else if record.awaits_last_fetch() || awaits_check {
        awaits(JobWait::Outputs)
    } else if record.is_machine_stopped() && !record.is_completed() && !is_off {
        match job.terms.at_once {
            Some(at_once) if job.lacks_turn => {
                Some(wait(Wait::Job(JobWait::Turn { at_once, is_timed: false }), None))
            }
            Some(_) | None => awaits(JobWait::Machine),
        }
    } else if record.spec.is_together() && job.launch.is_none() && record.stage.has_workload() {
        stop(record, group.shape.uuid)
    } else {
        None
    }
}

/// The wait that blocks `step`, if any.
#[inline]
pub(super) fn obstacle(
    step: &Decision,
    record: &NodeRecord,
    group: &GroupContext<'_>,
) -> Option<Obstacle> {
    if earlier_result(record, group.observed, group.shape).is_some() {
        return Some(Wait::Job(JobWait::Result).into());
    }
    if group.observed.is_dry_run() {
        return None;
    }
    let (job, setback) = (record.job(), || record.lasting_setback().cloned());
    let unit = || {
        group.desired.filter(|_| record.spec.is_together()).map(|it| Unit::of(group.observed, it))
    };
    let kind = match step {
        Decision::Command(command) => command.kind(),
        Decision::Hook(hook) if hook.point == HookPoint::PreStart => {
            // The preparation would set aside what the hook writes to the outputs.
            if record.awaits_preparation() {
                return Some(Wait::Job(JobWait::Preparation(setback())).into());
            }
            return missing_address(record, &hook.hook.argv, group).map(|it| Wait::Job(it).into());
        }
        Decision::Hook(_)
        | Decision::Steady
        | Decision::Wait(..)
        | Decision::Start(_)
        | Decision::Move(_) => return None,
    };
    let wait = match kind {
        CommandKind::CreateLease => {
            let unit = unit().filter(|_| job.is_none_or(|job| job.admitted.is_none()))?;
            let refusal = unit.refusal(Gate::of(group.observed, group.shape).as_mut());
            return Some(refusal.unwrap_or(Wait::Job(JobWait::Peer(None))).into());
        }
        CommandKind::StartBootstrap if record.awaits_preparation() => {
            JobWait::Preparation(setback())
        }
        CommandKind::StartBootstrap => {
            match unit().filter(|_| job.and_then(|job| job.launch) != Some(record.next_session)) {
                Some(unit) => JobWait::Peer(unit.laggard()),
                None => missing_address(record, &[], group)?,
            }
        }
        CommandKind::DestroyLease if record.has_unfetched_outputs() => JobWait::Outputs(setback()),
        CommandKind::DestroyLease
        | CommandKind::LookupEndpoint
        | CommandKind::BootstrapConvergenceObserved
        | CommandKind::CancelBootstrap => return None,
    };
    Some(Wait::Job(wait).into())
}

/// The first node that `{nodes:…}` lists for `record` or in `argv`, and that has no address.
fn missing_address(
    record: &NodeRecord,
    argv: &[alloc::string::String],
    group: &GroupContext<'_>,
) -> Option<JobWait> {
    let names = record.spec.boot.texts().chain(argv).flat_map(|text| listed_groups(text));
    let mut listed = names.filter_map(|name| group.shape.group(&name.parse().ok()?));
    listed.find_map(|peers| {
        let (ours, theirs) = (record.spec.network_attachments(), peers.spec.network_attachments());
        // On one network the names are known in advance. A group that waits for this one never gets
        // its addresses first, and the start reports that.
        let are_named = ours.iter().any(|ours| theirs.iter().any(|it| it.name == ours.name));
        if (are_named && record.spec.site().is_none())
            || peers.policy.after.contains_key(&group.name)
        {
            return None;
        }
        let state = group.observed.group(&peers.group);
        let lacks = |index: &u32| {
            let mut attempts =
                state.and_then(|it| it.record(*index)).into_iter().flat_map(|it| it.attempts());
            !peers.power.is_off(*index) && attempts.all(|it| it.stage.endpoint().is_none())
        };
        let index = (0..peers.count).find(lacks)?;
        Some(JobWait::Address(LogicalNodeId::new(peers.group.clone(), index)))
    })
}

/// The names in the placeholders `{nodes:NAME}` and `{nodes:NAME:PORT}` of `text`.
fn listed_groups(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('{').filter_map(|(at, _)| {
        let (before, rest) = text.split_at_checked(at)?;
        let (inside, after) = rest.strip_prefix("{nodes:")?.split_once('}')?;
        let is_text = before.ends_with('$') || (before.ends_with('{') && after.starts_with('}'));
        inside.split([':', '.']).next().filter(|_| !is_text)
    })
}
