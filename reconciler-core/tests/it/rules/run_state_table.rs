//! The rules in every combination of stage, open effect, hold, deletion, gate, run state and group
//! kind.
//!
//! See `table` for revisions and counts.

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, GateCondition, GroupKind, Policy},
    effect::CommandKind,
    fold::Transition,
    hold::{Hold, HoldCode},
    observed::{DeleteReason, Deletion, NodeRecord, NodeStage, StageName},
    reconcile::{ReconcilePlan, Rule, reconcile},
    redact::Redacted,
};

use crate::support::builders::{
    ambiguity, at, command_of, gated, in_stage, pending, powered, slot, stage, state,
};

/// The desired run state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunRequest {
    On,
    Off,
    Restart,
}

/// One combination.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "one for each axis of the table")]
struct Row {
    stage: StageName,
    /// The open effect, and whether its outcome is unknown.
    open: Option<(CommandKind, bool)>,
    held: bool,
    deleting: bool,
    gate_open: bool,
    asked: RunRequest,
    kind: GroupKind,
    completed: bool,
}

const OPEN: [Option<(CommandKind, bool)>; 5] = [
    None,
    Some((CommandKind::StartBootstrap, false)),
    Some((CommandKind::StartBootstrap, true)),
    Some((CommandKind::CancelBootstrap, false)),
    Some((CommandKind::CancelBootstrap, true)),
];

fn rows() -> impl Iterator<Item = Row> {
    StageName::ALL.into_iter().flat_map(|stage| {
        OPEN.into_iter().flat_map(move |open| {
            [RunRequest::On, RunRequest::Off, RunRequest::Restart].into_iter().flat_map(
                move |asked| {
                    (0..32_u32).map(move |bits| {
                        let bit = |n: u32| bits >> n & 1 == 1;
                        let kind = if bit(3) { GroupKind::Job } else { GroupKind::Service };
                        let completed = bit(4) && stage == StageName::Dormant;
                        let (held, deleting, gate_open) = (bit(0), bit(1), bit(2));
                        Row { stage, open, held, deleting, gate_open, asked, kind, completed }
                    })
                },
            )
        })
    })
}

impl Row {
    fn shape(&self) -> ClusterShape {
        let db = u32::from(!self.gate_open);
        let after = [("db", GateCondition::Ready)];
        let groups = [("db", db, GroupKind::Service, &[][..]), ("web", 1, self.kind, &after[..])];
        let shape = gated(1, "v1", &groups).expect("a shape");
        match self.asked {
            RunRequest::On => shape,
            RunRequest::Off => powered(&shape, "web", |power| power.switched(true)),
            RunRequest::Restart => powered(&shape, "web", DesiredRunState::restarted),
        }
    }

    fn record(&self) -> NodeRecord {
        let mut record = in_stage(&self.shape(), "web-0", stage(self.stage));
        record.round = 0;
        if let NodeStage::Dormant { completed, .. } = &mut record.stage {
            *completed = self.completed.then_some(at(0));
        }
        match self.open {
            Some((kind, true)) => record.ambiguity = Some(Box::new(ambiguity(kind, at(20_000)))),
            Some((kind, false)) => record.pending = Some(pending(kind, 1, at(20_000))),
            None => {}
        }
        let text = Redacted::new("held");
        record.hold =
            self.held.then_some(Box::new(Hold { code: HoldCode::CrashLoop, text, since: at(0) }));
        let deletion = Deletion { reason: DeleteReason::Undesired, since: at(0) };
        record.deletion = self.deleting.then_some(deletion);
        record
    }

    /// Whether the record has nothing else to do first.
    fn is_free(&self) -> bool {
        let gone = [StageName::Failed, StageName::Destroyed, StageName::LeaseRequested];
        let current = !gone.contains(&self.stage) && !self.held && !self.deleting;
        current && self.open.is_none() && !self.runs_again()
    }

    /// Whether running again takes a new attempt.
    fn runs_again(&self) -> bool {
        match self.kind {
            GroupKind::Service => self.completed,
            GroupKind::Job => {
                let ran = self.completed || self.record().may_run() || self.held;
                self.asked == RunRequest::Restart && ran
            }
        }
    }

    fn check(&self, plan: &ReconcilePlan) {
        let of_web = |s: &reconciler_core::id::LogicalNodeId| *s == slot("web-0");
        let commands: Vec<_> = plan
            .per_node
            .iter()
            .filter(|(s, _)| of_web(s))
            .map(|(_, c)| command_of(c.kind()))
            .collect();
        let moves: Vec<_> =
            plan.transitions.iter().filter(|(s, _)| of_web(s)).map(|(_, t)| t).collect();
        assert!(commands.len() + moves.len() <= 1, "at most one step");
        let begins = |kind| [CommandKind::CreateLease, CommandKind::StartBootstrap].contains(kind);
        if commands.iter().any(begins) {
            assert!(self.gate_open, "a closed gate blocks every start");
            assert!(self.asked != RunRequest::Off, "a stopped node starts nothing");
        }
        if self.open.is_some() {
            assert!(commands.is_empty(), "an open effect is awaited");
        }
        if self.deleting {
            assert!(
                !moves.iter().any(|t| matches!(t, Transition::Retune(_))),
                "a node being deleted gets no policy change"
            );
            return;
        }
        if self.is_free() {
            self.check_free(plan, &commands, &moves);
        }
    }

    fn check_free(&self, plan: &ReconcilePlan, commands: &[CommandKind], moves: &[&Transition]) {
        let reason = plan.reasons.iter().find(|(s, _)| *s == slot("web-0")).map(|(_, r)| &r.rung);
        let runs = self.record().stage.has_workload();
        let retuned = matches!(moves, [Transition::Retune(_)]);
        match self.asked {
            RunRequest::Restart if runs && !self.gate_open => {
                assert!(
                    matches!(reason, Some(Rule::Gate(_))),
                    "a node that could not start again is not stopped"
                );
            }
            RunRequest::Off | RunRequest::Restart if runs => {
                assert_eq!(commands, [CommandKind::CancelBootstrap]);
            }
            RunRequest::Off if self.completed => {
                assert!(reason.is_none(), "a completed job is steady");
            }
            RunRequest::Off => assert_eq!(reason, Some(&Rule::Off)),
            RunRequest::Restart => {
                assert!(retuned, "a node that is not running joins the current round at once");
            }
            RunRequest::On if self.stage == StageName::Dormant => assert!(reason.is_none()),
            RunRequest::On => {}
        }
        let waits = [StageName::New, StageName::EndpointKnown].contains(&self.stage);
        if waits && self.asked == RunRequest::On && !self.gate_open {
            assert!(matches!(reason, Some(Rule::Gate(_))), "the reason names the gate");
        }
    }
}

#[test]
fn invariants_hold_for_every_gate_run_state_and_kind() {
    let mut n_rows = 0;
    for row in rows() {
        let shape = row.shape();
        let plan = reconcile(&state([row.record()]), &shape, at(200));
        row.check(&plan);
        assert!(plan.is_empty() || !plan.reasons.is_empty(), "every action has a reason");
        n_rows += 1;
    }
    assert_eq!(n_rows, 10 * 5 * 3 * 32);
    // The defaults are no gates, running, and a service.
    let plain = Policy::default();
    assert!(plain.after.is_empty() && plain.kind == GroupKind::Service);
}
