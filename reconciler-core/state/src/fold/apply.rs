//! The entry point of the fold, which is the only code that changes the records of nodes.
//!
//! A [`Fact`] is something that has happened: a pass decided a transition, a command was sent, or a
//! provider answered. A fact about one attempt takes this way:
//!
//! 1. [`ClusterState::fold`] picks the function for its kind.
//! 2. `with`, in `node_update.rs`, finds the attempt's record and passes it to that function. Most
//!    of those are in `reconciler-node`, and see nothing but the one record.
//! 3. If the record has changed, its slot is marked for the next pass.
//! 4. Whatever concerns the whole group follows, such as the release of its circuit breaker.
//!
//! # Guarantees
//!
//! - The fold calls no provider and starts no step. The next pass decides what follows from a fact.
//! - Facts may come late or twice. A report names its attempt, and its step or session, and is not
//!   applied to a later one. The [`Verdict`] says what became of it.
//!
//! # Assumptions
//!
//! - A step's `Fact::Dispatched` is folded before its result.
//! - A driver that has loaded a stored state folds `Fact::Resumed` before its first pass.

use crate::{
    effect::Inspection,
    fold::{Fact, StepEnd, Verdict, observation::listing::ListingContext},
    id::{AttemptId, LogicalNodeId, SessionId},
    limits,
    observed::{AttemptSide, ClusterState, NodeOptionsTable, Pending, node::resumption::Answer},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{sync::Arc, vec::Vec};
use reconciler_node::fold::{
    agent,
    effect_result::mark_ambiguous,
    exit::fold_exit,
    node_update::NodeUpdate,
    observation::inspection::fold_requested_inspection,
    probe,
    session::{fold_dispatched, fold_session, release},
};

impl ClusterState {
    /// Applies one fact to the observed state at time `now`.
    pub fn fold(&mut self, fact: Fact, now: Timestamp) -> Verdict {
        // The clock may go back, and `latest` is how that is noticed.
        self.latest = self.latest.max(now);

        match fact {
            // The steps of a pass, and their results.
            Fact::Decided { slot, transition } => self.fold_decided(&slot, transition, now),
            Fact::Dispatched { slot, attempt, ref pending } => {
                let options = Arc::clone(&self.node_options);
                self.with(&slot, attempt, now, |node| dispatch(node, pending, &options))
            }
            Fact::Reported(report) => self.fold_report(report, now),

            // News of a workload.
            Fact::Session { slot, attempt, session, seq, stage } => {
                self.with(&slot, attempt, now, |node| fold_session(node, session, seq, stage))
            }
            Fact::Said { slot, attempt, session, tail } => {
                self.with(&slot, attempt, now, |node| agent::fold_output(node, session, tail))
            }
            Fact::Agent { slot, attempt, session, news } => {
                self.with(&slot, attempt, now, |node| agent::fold_event(node, session, news))
            }
            Fact::Exited { slot, attempt, workload, status, tail } => {
                let verdict = self
                    .with(&slot, attempt, now, |node| fold_exit(node, &workload, &status, &tail));

                // An observed exit is proof, so the group may have one suspect less.
                self.reset_breaker(&slot.group, now);
                verdict
            }
            Fact::Probed { slot, attempt, session, kind, probe, answer } => {
                let verdict = self.with(&slot, attempt, now, |node| {
                    probe::answered(node, (session, kind), &probe, answer)
                });
                self.reset_breaker(&slot.group, now);
                if verdict == Verdict::Stale {
                    return verdict;
                }

                // A result that changes no count may still be the one that proves a new node.
                let proof = self.record_probe(&slot, attempt, kind, now);
                if proof == Verdict::Applied { proof } else { verdict }
            }

            // Inspections and listings.
            Fact::Looked { slot, attempt, look, visibility, idle } => {
                self.fold_looked(&slot, attempt, look, visibility, idle, now)
            }
            Fact::Listed { provider, listing, asked_at, grace, fence } => {
                let round = ListingContext { provider, asked_at, grace, fence };
                self.fold_listing(&round, listing, now)
            }

            // A takeover, a change to an update, and an operator's commands.
            Fact::Resumed => self.fold_resumed(now),
            Fact::Rollout { group, change } => self.fold_rollout(&group, change, now),
            Fact::Paused(group, paused) => self.fold_paused(&group, paused, now),
            Fact::ReleasedSlot(slot) => self.fold_released_slot(&slot, now),
            Fact::ReleasedGroup(group) => self.fold_released_group(&group, now),
        }
    }

    /// Folds the inspection of one attempt, and updates the holds and proofs that depend on it.
    fn fold_looked(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        inspection: Inspection,
        visibility: Millis,
        idle: Option<SessionId>,
        now: Timestamp,
    ) -> Verdict {
        let inspection = self.own_inspection(slot, attempt, inspection);
        self.note_inspection(slot, attempt, &inspection);

        // These are read first, because folding the inspection consumes it and changes the record.
        let is_running = self.shows_running(slot, attempt, &inspection);
        let is_absent = matches!(inspection, Inspection::Absent);
        let recovered_provider = self.recovered_provider(slot, attempt, &inspection);
        let answer = Answer::of(&inspection);

        let verdict = self.with(slot, attempt, now, |node| {
            fold_requested_inspection(node, inspection, visibility, idle)
        });
        self.settle_resumption(&(slot.clone(), attempt), answer);

        // The provider's other inspections were backing off only because it did not respond.
        if let Some(provider) = recovered_provider {
            self.inspect_now(&provider, now);
        }

        // The group may be held for suspects, of which this inspection has resolved one.
        self.reset_breaker(&slot.group, now);
        if is_absent && verdict == Verdict::Applied {
            self.release_if_plausible(&slot.group);
        }

        // An inspection that shows nothing new may still be the one that proves a new node.
        let surge =
            self.with_current(slot, now, |node| record_surge_inspection(node, attempt, is_running));
        let proof = self.record_inspection(slot, attempt, is_running, now);
        if [surge, proof].contains(&Verdict::Applied) { Verdict::Applied } else { verdict }
    }

    /// Folds a takeover. The results of the effects in flight went to the previous driver, so each
    /// of them has to be inspected.
    fn fold_resumed(&mut self, now: Timestamp) -> Verdict {
        self.watch_from(now);

        let records = self.groups().flat_map(|(_, group)| group.records());
        let in_flight: Vec<_> = records
            .flat_map(|record| record.attempts())
            .filter(|record| record.pending.is_some())
            .map(|record| (record.slot.clone(), record.attempt))
            .collect();
        for (slot, attempt) in &in_flight {
            let verdict = self.with(slot, *attempt, now, give_up_on_result);
            debug_assert_eq!(verdict, Verdict::Applied);
        }

        let changed_updates = self.resume_rollouts();
        if in_flight.is_empty() && !changed_updates { Verdict::Unchanged } else { Verdict::Applied }
    }

    /// Releases the holds of both attempts of a slot. Most slots have no surge attempt, so its
    /// verdict counts only if something changed.
    fn fold_released_slot(&mut self, slot: &LogicalNodeId, now: Timestamp) -> Verdict {
        let present = self.with_current(slot, now, release);
        match self.with_side(slot, AttemptSide::Second, now, release) {
            Verdict::Applied => Verdict::Applied,
            Verdict::Unchanged | Verdict::Stale | Verdict::Illegal => present,
        }
    }
}

/// Records a dispatched step, and the provider's options that it is carried out with.
fn dispatch(node: &mut NodeUpdate<'_>, pending: &Pending, options: &NodeOptionsTable) -> Verdict {
    let verdict = fold_dispatched(node, pending);
    if verdict == Verdict::Applied {
        node.record.note_options(pending.command, options);
    }
    verdict
}

/// Stops waiting for the result of an effect that the previous driver sent.
fn give_up_on_result(node: &mut NodeUpdate<'_>) -> Verdict {
    if node.record.pending.is_none() {
        return Verdict::Unchanged;
    }

    node.settle(StepEnd::AmbiguousAfterResume, Redacted::default());
    mark_ambiguous(node);
    Verdict::Applied
}

/// Records an inspection of a ready surge attempt, which its promotion waits for. `node` is the
/// slot's current attempt.
fn record_surge_inspection(node: &mut NodeUpdate<'_>, attempt: AttemptId, runs: bool) -> Verdict {
    let Some(second) = &mut node.record.second else { return Verdict::Unchanged };
    if second.record.attempt != attempt || !second.record.is_ready() {
        return Verdict::Unchanged;
    }

    if runs {
        second.seen = Some(node.now);
        second.look_at = None;
    } else {
        second.look_at = Some(node.now.after(limits::ENDPOINT_PROBE));
    }
    Verdict::Applied
}
