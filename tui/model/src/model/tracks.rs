//! Replays the stages that nodes have just gone through.
//!
//! A start can be over between two frames. So each stage that the driver has recorded stays on
//! screen for a moment. This delays only the dots and their word, and never the driver.

use std::collections::BTreeMap;

use driver_protocol::{RunView, legacy::stage_change};
use reconciler_core::{id::LogicalNodeId, observed::StageName, time::Millis};

/// How long each stage is shown, in milliseconds.
const STEP: u64 = 200;
/// The longest delay of a stage, in milliseconds. Stages that would exceed it are skipped.
const LAG_MAX: u64 = 2_000;

#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub stage: StageName,
    /// The stage that the node has left.
    pub before: StageName,
    /// The time on the monotonic clock from which it is shown.
    shown_from: u64,
}

/// The steps of each slot that are on screen or still to come, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Tracks(BTreeMap<LogicalNodeId, Vec<Step>>);

impl Tracks {
    /// Queues the changes of stage that `view` has and `before` had not.
    pub fn follow(&mut self, before: Option<&RunView>, view: &RunView, now: Millis) {
        let now = now.get();
        // The events of another driver may be numbered differently.
        let Some(before) = before.filter(|old| old.driver == view.driver) else {
            return self.0.clear();
        };
        self.0.retain(|_, steps| {
            steps.retain(|step| step.shown_from.saturating_add(STEP) > now);
            !steps.is_empty()
        });

        let seen = before.events.first().map_or(0, |event| event.seq);
        for event in view.events.iter().rev().filter(|event| event.seq > seen) {
            let Some((attempt, from, stage)) = stage_change(event) else { continue };
            let Ok(slot) = event.subject.parse() else { continue };
            let before = from.unwrap_or(stage);
            // The row keeps showing where the node failed, until its retry.
            if before == StageName::Failed && stage == StageName::Destroyed {
                continue;
            }
            // Of two attempts in a slot, the row shows the one that starts.
            if !attempt.is_empty() && (stage < before || stage == StageName::Destroyed) {
                continue;
            }

            let steps = self.0.entry(slot).or_default();
            let next = steps.last().map_or(now, |last| last.shown_from.saturating_add(STEP));
            steps.push(Step { stage, before, shown_from: next.min(now.saturating_add(LAG_MAX)) });
        }
    }

    /// The step to show for `slot`, or `None` if the replay has caught up with the node.
    pub fn step(&self, slot: &LogicalNodeId, now: Millis) -> Option<Step> {
        let steps = self.0.get(slot)?;
        let next = steps.iter().position(|step| step.shown_from > now.get())?;
        steps.get(next.checked_sub(1)?).copied()
    }

    /// The time until the next step of any node.
    pub fn until_next(&self, now: Millis) -> Option<Millis> {
        let starts = self.0.values().flatten().map(|step| step.shown_from);
        let next = starts.filter(|start| *start > now.get()).min()?;
        Some(Millis::new(next - now.get()))
    }
}
