//! The rules in every combination of stage, desired state, open effect, due time, hold and
//! deletion.
//!
//! See `cases` for exact decisions.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    effect::CommandKind,
    fold::Transition,
    hold::{Hold, HoldCode},
    observed::{DeleteReason, Deletion, NodeRecord, Retry, StageName},
    reconcile::{ReconcilePlan, Rule},
    redact::Redacted,
    time::Timestamp,
};

use crate::support::builders::{
    ambiguity, at, command_of, decide, in_stage, pending, shape_with, stage,
};

/// The desired state of the slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Desired {
    Same,
    Other,
    None,
}

/// The state of the last effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Open {
    Nothing,
    Pending,
    Overdue,
    Ambiguous,
    InspectionDue,
}

/// One combination.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    stage: StageName,
    desired: Desired,
    open: Open,
    retrying: bool,
    hold: Option<HoldCode>,
    deleting: bool,
    due: bool,
}

const OPEN: [Open; 5] =
    [Open::Nothing, Open::Pending, Open::Overdue, Open::Ambiguous, Open::InspectionDue];
const HOLDS: [Option<HoldCode>; 3] = [None, Some(HoldCode::CrashLoop), Some(HoldCode::NewerFence)];

pub(crate) fn rows() -> impl Iterator<Item = Row> {
    let flags = [false, true];
    StageName::ALL.into_iter().flat_map(move |stage| {
        [Desired::Same, Desired::Other, Desired::None].into_iter().flat_map(move |desired| {
            OPEN.into_iter().flat_map(move |open| {
                HOLDS.into_iter().flat_map(move |hold| {
                    (0..8).map(move |bits: usize| Row {
                        stage,
                        desired,
                        open,
                        hold,
                        retrying: flags[bits & 1],
                        deleting: flags[(bits >> 1) & 1],
                        due: flags[(bits >> 2) & 1],
                    })
                })
            })
        })
    })
}

impl Row {
    pub(crate) fn now(&self) -> Timestamp {
        if self.due { at(10_000) } else { at(200) }
    }

    pub(crate) fn shape(&self) -> ClusterShape {
        match self.desired {
            Desired::Same => shape_with(2, &[("web", 1, "v1")], &Policy::default()),
            Desired::Other => shape_with(2, &[("web", 1, "v2")], &Policy::default()),
            Desired::None => shape_with(2, &[("web", 0, "v1")], &Policy::default()),
        }
    }

    pub(crate) fn record(&self) -> NodeRecord {
        let born = shape_with(1, &[("web", 1, "v1")], &Policy::default());
        let mut record = in_stage(&born, "web-0", stage(self.stage));
        let kind = CommandKind::StartBootstrap;
        match self.open {
            Open::Nothing => {}
            Open::Pending => record.pending = Some(pending(kind, 1, at(20_000))),
            Open::Overdue => record.pending = Some(pending(kind, 1, at(100))),
            Open::Ambiguous => record.ambiguity = Some(Box::new(ambiguity(kind, at(20_000)))),
            Open::InspectionDue => record.ambiguity = Some(Box::new(ambiguity(kind, at(100)))),
        }
        let message = Redacted::new("it broke");
        record.retry =
            self.retrying.then_some(Box::new(Retry { tries: 1, at: at(20_000), message }));
        let text = Redacted::new("held");
        record.hold = self.hold.map(|code| Hold { code, text, since: at(0) }).map(Box::new);
        let deletion = Deletion { reason: DeleteReason::Undesired, since: at(0) };
        record.deletion = self.deleting.then_some(deletion);
        record
    }

    fn is_inconsistent(&self) -> bool {
        let open = self.open != Open::Nothing;
        let in_progress = matches!(self.open, Open::Pending | Open::Overdue);
        (self.stage == StageName::LeaseRequested && !open)
            || (self.stage == StageName::Destroyed && (in_progress || self.deleting))
    }

    fn check(&self, plan: &ReconcilePlan) {
        let steps = plan.per_node.len()
            + plan.transitions.len()
            + plan.to_start.len()
            + plan.to_destroy.len();
        assert!(steps <= 1, "at most one step: {plan:?}");
        let acts = steps > 0;
        if self.hold == Some(HoldCode::NewerFence) {
            assert!(!acts, "an untrusted record is not touched");
            return;
        }
        if self.is_inconsistent() {
            self.check_inconsistent(plan);
            return;
        }
        if self.open != Open::Nothing {
            assert!(plan.per_node.is_empty(), "an open effect is awaited");
        }
        if self.deleting {
            self.check_deleting(plan);
        } else if self.desired != Desired::Same && self.stage != StageName::Destroyed {
            assert!(marks_deletion(plan), "an unwanted node is marked for deletion");
        } else if self.hold.is_some() && self.stage != StageName::Failed {
            self.check_held(plan);
        }
        if self.retrying && !self.deleting {
            assert!(plan.per_node.is_empty(), "a retry waits for its time");
        }
        assert_eq!(
            plan.looks.len(),
            usize::from(self.looks()),
            "an inspection is requested when due"
        );
    }

    fn check_inconsistent(&self, plan: &ReconcilePlan) {
        let held = matches!(
            plan.transitions.first(),
            Some((_, Transition::Hold(hold))) if hold.code == HoldCode::Unrecognised
        );
        assert!(held, "an inconsistent record is held: {self:?}");
    }

    /// A deletion always continues (cancel, destroy, mark), regardless of the shape and of holds.
    fn check_deleting(&self, plan: &ReconcilePlan) {
        assert!(!marks_deletion(plan), "a deletion begins once");
        for (_, command) in &plan.per_node {
            let kind = command_of(command.kind());
            assert!(matches!(kind, CommandKind::CancelBootstrap | CommandKind::DestroyLease));
        }
        let free = self.open == Open::Nothing && !self.retrying;
        let steps = plan.per_node.len() + plan.transitions.len();
        assert!(!free || steps == 1, "neither a hold nor the shape delays a deletion");
    }

    /// A held slot waits. Only its open effect is still followed up.
    fn check_held(&self, plan: &ReconcilePlan) {
        assert!(plan.per_node.is_empty(), "a held slot takes no step");
        let restarts = matches!(plan.transitions.first(), Some((_, Transition::Restart(_))));
        assert!(!restarts || self.desired != Desired::Same, "another revision is a fresh start");
    }

    /// Whether an ambiguous effect is due for inspection and nothing else comes first.
    fn looks(&self) -> bool {
        let first = self.stage == StageName::Destroyed
            || (!self.deleting
                && (self.desired != Desired::Same || self.stage == StageName::Failed));
        self.open == Open::InspectionDue && !first
    }
}

fn marks_deletion(plan: &ReconcilePlan) -> bool {
    let begins = |(_, t): &(_, Transition)| matches!(t, Transition::BeginDelete(_));
    !plan.to_destroy.is_empty() || plan.transitions.iter().any(begins)
}

#[test]
fn invariants_hold_in_every_combination() {
    let mut n_rows = 0;
    for row in rows() {
        let plan = decide(&row.record(), &row.shape(), row.now());
        row.check(&plan);
        n_rows += 1;
    }
    assert_eq!(n_rows, 10 * 3 * 5 * 3 * 8);
}

#[test]
fn every_unsteady_slot_has_a_reason() {
    for row in rows() {
        let plan = decide(&row.record(), &row.shape(), row.now());
        let acts = !plan.is_empty();
        let steady = plan.reasons.is_empty();
        assert!(!(acts && steady), "{row:?}");
        if steady {
            assert_eq!(row.stage, StageName::Dormant, "{row:?}");
        }
        assert!(plan.reasons.iter().all(|(_, reason)| reason.rung != Rule::Steady));
        assert!(plan.reasons.iter().all(|(_, reason)| !reason.to_string().is_empty()));
    }
}
