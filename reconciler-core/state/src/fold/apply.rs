//! The entry point of the fold: finds the record and dispatches on the kind of fact.

use crate::{
    effect::Inspection,
    fold::{EventKind, Fact, StepEnd, Verdict, observation::listing::ListingContext},
    id::{AttemptId, LogicalNodeId},
    limits,
    observed::{AttemptSide, ClusterState, node::resumption::Answer},
    redact::Redacted,
    time::Timestamp,
};
use alloc::{boxed::Box, sync::Arc};
use reconciler_node::fold::{
    agent,
    exit::fold_exit,
    node_update::ambiguity,
    observation::inspection::fold_requested_inspection,
    probe,
    session::{fold_dispatched, fold_session, release},
};

impl ClusterState {
    /// Applies one fact to the observed state at time `now`.
    pub fn fold(&mut self, fact: Fact, now: Timestamp) -> Verdict {
        self.latest = self.latest.max(now);
        match fact {
            Fact::Decided { slot, transition } => self.fold_decided(&slot, transition, now),
            Fact::Dispatched { slot, attempt, ref pending } => {
                let options = Arc::clone(&self.node_options);
                self.with(&slot, attempt, now, |f| {
                    let verdict = fold_dispatched(f, pending);
                    if verdict == Verdict::Applied {
                        f.record.note_options(pending.command, &options);
                    }
                    verdict
                })
            }
            Fact::Reported(report) => self.fold_report(report, now),
            Fact::Session { slot, attempt, session, seq, stage } => {
                self.with(&slot, attempt, now, |f| fold_session(f, session, seq, stage))
            }
            Fact::Said { slot, attempt, session, tail } => {
                self.with(&slot, attempt, now, |f| agent::fold_output(f, session, tail))
            }
            Fact::Agent { slot, attempt, session, news } => {
                self.with(&slot, attempt, now, |f| agent::fold_event(f, session, news))
            }
            Fact::Exited { slot, attempt, workload, status, tail } => {
                let verdict =
                    self.with(&slot, attempt, now, |f| fold_exit(f, &workload, &status, &tail));
                self.reset_breaker(&slot.group, now);
                verdict
            }
            Fact::Probed { slot, attempt, session, kind, probe, answer } => {
                let probe_id = (session, kind);
                let verdict = self
                    .with(&slot, attempt, now, |f| probe::answered(f, probe_id, &probe, answer));
                self.reset_breaker(&slot.group, now);
                if verdict == Verdict::Stale {
                    return verdict;
                }
                let proof = self.record_probe(&slot, attempt, kind, now);
                if proof == Verdict::Applied { proof } else { verdict }
            }
            Fact::Looked { slot, attempt, look: inspection, visibility, idle } => {
                let inspection = self.own_inspection(&slot, attempt, inspection);
                self.note_inspection(&slot, attempt, &inspection);
                let runs = self.shows_running(&slot, attempt, &inspection);
                let gone = matches!(inspection, Inspection::Absent);
                let answers = self.recovered_provider(&slot, attempt, &inspection);
                let answer = Answer::of(&inspection);
                let verdict = self.with(&slot, attempt, now, |f| {
                    fold_requested_inspection(f, inspection, visibility, idle)
                });
                self.settle_resumption(&(slot.clone(), attempt), answer);
                if let Some(provider) = answers {
                    self.inspect_now(&provider, now);
                }
                self.reset_breaker(&slot.group, now);
                if gone && verdict == Verdict::Applied {
                    self.release_if_plausible(&slot.group);
                }
                let surge = self.record_surge_inspection(&slot, attempt, runs, now);
                let proof = self.record_inspection(&slot, attempt, runs, now);
                if [surge, proof].contains(&Verdict::Applied) { Verdict::Applied } else { verdict }
            }
            Fact::Listed { provider, listing, asked_at, grace, fence } => {
                let round = ListingContext { provider, asked_at, grace, fence };
                self.fold_listing(&round, listing, now)
            }
            Fact::Resumed => self.fold_resumed(now),
            Fact::Rollout { group, change } => self.fold_rollout(&group, change, now),
            Fact::Paused(group, paused) => self.fold_paused(&group, paused, now),
            Fact::ReleasedSlot(slot) => self.fold_released_slot(&slot, now),
            Fact::ReleasedGroup(group) => self.fold_released_group(&group, now),
        }
    }

    fn fold_resumed(&mut self, now: Timestamp) -> Verdict {
        self.watch_from(now);
        let attempts = self.groups().flat_map(|(_, group)| group.records());
        let attempts = attempts.flat_map(|record| record.attempts());
        let in_flight = attempts.filter(|attempt| attempt.pending.is_some());
        let slots: alloc::vec::Vec<_> =
            in_flight.map(|one| (one.slot.clone(), one.attempt)).collect();
        for (slot, attempt) in &slots {
            let verdict = self.with(slot, *attempt, now, |f| {
                let Some(pending) = f.record.pending.clone() else { return Verdict::Unchanged };
                f.settle(StepEnd::AmbiguousAfterResume, Redacted::default());
                f.record.pending = None;
                f.record.ambiguity = Some(Box::new(ambiguity(&pending, now)));
                f.emit(EventKind::Ambiguous(pending.command));
                Verdict::Applied
            });
            debug_assert_eq!(verdict, Verdict::Applied);
        }
        let updates = self.resume_rollouts();
        if slots.is_empty() && !updates { Verdict::Unchanged } else { Verdict::Applied }
    }

    fn fold_released_slot(&mut self, slot: &LogicalNodeId, now: Timestamp) -> Verdict {
        let present = self.with_current(slot, now, release);
        match self.with_side(slot, AttemptSide::Second, now, release) {
            Verdict::Applied => Verdict::Applied,
            Verdict::Unchanged | Verdict::Stale | Verdict::Illegal => present,
        }
    }

    /// Records an inspection of a ready surge attempt, which its promotion waits for.
    fn record_surge_inspection(
        &mut self,
        slot: &LogicalNodeId,
        attempt: AttemptId,
        runs: bool,
        now: Timestamp,
    ) -> Verdict {
        self.with_current(slot, now, |f| {
            let second = f.record.second.as_deref_mut();
            let Some(second) = second.filter(|second| second.record.attempt == attempt) else {
                return Verdict::Unchanged;
            };
            if !second.record.is_ready() {
                return Verdict::Unchanged;
            }
            let again = now.after(limits::ENDPOINT_PROBE);
            (second.seen, second.look_at) =
                if runs { (Some(now), None) } else { (second.seen, Some(again)) };
            Verdict::Applied
        })
    }
}
