//! Clamps stored times after the clock has gone back, so that no timer runs longer than it was set
//! for.

use crate::{
    limits,
    record::{node::NodeRecord, proof::Checks, stage::NodeStage},
    time::{Millis, Timestamp},
};
use alloc::sync::Arc;

/// Clamps past events to `now`, and deadlines to `now` plus their full length.
pub fn clamp_times(record: &mut NodeRecord, now: Timestamp) {
    if let Some(second) = &mut record.second {
        clamp_times(&mut second.record, now);
        second.seen.iter_mut().for_each(|at| *at = (*at).min(now));
        let cap = second.record.policy.restart.cap;
        second.look_at.iter_mut().for_each(|at| *at = (*at).min(now.after(cap)));
    }
    let policy = Arc::clone(&record.policy);
    let cap = policy.restart.cap;
    let past = |at: &mut Timestamp| *at = (*at).min(now);
    let within = |at: &mut Timestamp, length: Millis| *at = (*at).min(now.after(length));
    past(&mut record.since);
    record.missing_since.iter_mut().for_each(past);
    record.suspect_since.iter_mut().for_each(past);
    record.revived.iter_mut().for_each(past);
    record.retries.iter_mut().for_each(|retries| past(&mut retries.failed_at));
    if let Some(health) = &mut record.health {
        for status in [&mut health.startup, &mut health.liveness, &mut health.readiness] {
            past(&mut status.since);
        }
    }
    if let Some(checks) = &mut record.checks {
        // A time in the future would prove the node for whichever driver is running then.
        for at in [&mut checks.liveness, &mut checks.readiness, &mut checks.running] {
            at.take_if(|at| *at > now);
        }
        checks.inspect_at.iter_mut().for_each(|at| within(at, limits::ENDPOINT_PROBE));
    }
    record.checks.take_if(|checks| **checks == Checks::default());
    record.agent.iter_mut().filter_map(|agent| agent.lost_since.as_mut()).for_each(past);
    match &mut record.stage {
        NodeStage::LeaseCreated { probe_at: Some(at), .. } => within(at, limits::ENDPOINT_PROBE),
        NodeStage::BootstrapRunning { settle_at, .. } => within(settle_at, policy.settle),
        NodeStage::HandedOff { stable_at, member, .. } => {
            within(stable_at, policy.stable);
            past(&mut member.ready_at);
        }
        NodeStage::Dormant { member, .. } => past(&mut member.ready_at),
        NodeStage::New
        | NodeStage::LeaseRequested
        | NodeStage::LeaseCreated { probe_at: None, .. }
        | NodeStage::EndpointKnown { .. }
        | NodeStage::SwactorJoined { .. }
        | NodeStage::Failed { .. }
        | NodeStage::Destroyed { .. } => {}
    }
    if let Some(pending) = &mut record.pending {
        within(&mut pending.deadline, pending.command.timeout(&policy));
    }
    if let Some(open) = &mut record.ambiguity {
        past(&mut open.since);
        open.first_miss.iter_mut().for_each(past);
        within(&mut open.look_at, cap.max(limits::ABSENCE_GRACE));
    }
    if let Some(retry) = &mut record.retry {
        within(&mut retry.at, cap);
    }
    if let Some(at) = &mut record.backoff.not_before {
        within(at, cap);
    }
}
