//! The supply checks of a world, and the invariant that they protect.

use std::collections::BTreeSet;

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    effect::CommandKind,
    fold::Transition,
    observed::DeleteReason,
    reconcile::ReconcilePlan,
    run::{ImageCheck, RunDecision, RunReconciler, RunRule},
    supply::{Finding, ImageVerdict},
};

use super::{
    builders::{FENCE, group, node_spec},
    world::World,
};

/// The checks as a driver sees them.
#[derive(Default)]
pub(crate) struct Checks {
    /// Whether each new shape gets a `[supply]` policy.
    pub(crate) is_on: bool,
    running: Vec<ImageCheck>,
    /// The checks that have passed since they were last started.
    passed: BTreeSet<ImageCheck>,
    /// The same checks as the reference model decides them.
    pub(super) model: crate::model::Checks,
}

impl Checks {
    /// The checks of the next driver.
    pub(crate) fn restarted(&self) -> Self {
        Self { is_on: self.is_on, ..Self::default() }
    }
}

/// `shape` with a `[supply]` policy.
pub(crate) fn checked(shape: ClusterShape) -> ClusterShape {
    let mut settings = shape.run_settings().clone();
    settings.supply.digests_only = true;
    shape.with_run_settings(settings)
}

pub(crate) fn verdict(is_allowed: bool) -> ImageVerdict {
    let mut verdict = ImageVerdict::new(group("web"), node_spec("v1").revision(), "app".into());
    let result = if is_allowed { Ok("signed".into()) } else { Err("not signed".into()) };
    verdict.findings.push(Finding::new("signature", result));
    verdict
}

impl World {
    /// Starts the checks that are due, and holds the updates that were refused.
    pub(crate) fn follow_checks(&mut self) {
        self.checks.model.follow(&self.state, &self.shape, self.now);
        let ledger = Ledger::default();
        let run = RunReconciler::new(&self.state, &self.shape, &ledger, FENCE);
        for decision in run.decide_by(RunRule::SupplyCheck, self.now) {
            self.state.fold_run(&decision, self.now);
            if let RunDecision::CheckImages(check) | RunDecision::ForgetCheck(check) = &decision {
                self.checks.passed.remove(check);
                self.checks.running.retain(|other| other != check);
            }
            if let RunDecision::CheckImages(check) = decision {
                self.checks.running.push(check);
            }
        }
    }

    /// Ends every running check.
    pub(crate) fn end_checks(&mut self, is_allowed: bool) {
        for check in std::mem::take(&mut self.checks.running) {
            self.state.fold_verdicts(&check, &[verdict(is_allowed)], self.now);
            self.checks.model.end(check.clone(), is_allowed, self.now);
            self.checks.passed.extend(is_allowed.then_some(check));
        }
    }

    /// Asserts that `plan` replaces or restarts a ready node only after its images have passed.
    pub(super) fn assert_checked(&self, plan: &ReconcilePlan) {
        let protected = |slot| {
            let wanted = self.shape.wanted(slot).filter(|_| self.shape.supply().is_on())?;
            let record = self.state.record(slot).filter(|record| record.is_ready())?;
            (record.deletion.is_none() && !wanted.power.is_off(slot.index))
                .then_some((record, wanted))
        };
        for (slot, transition) in &plan.transitions {
            let replaces = matches!(
                transition,
                Transition::BeginDelete(DeleteReason::Replaced) | Transition::Candidate(_)
            );
            if let Some((_, wanted)) = protected(slot).filter(|_| replaces) {
                let check = ImageCheck::Update(slot.group.clone(), wanted.revision);
                assert!(self.checks.passed.contains(&check), "{slot} is replaced unchecked");
            }
        }
        for (slot, action) in &plan.per_node {
            if let Some((record, wanted)) = protected(slot)
                && action.kind() == CommandKind::CancelBootstrap
                && record.revision == wanted.revision
                && record.round < wanted.power.round(slot.index)
            {
                let check = ImageCheck::Restart(slot.group.clone());
                assert!(self.checks.passed.contains(&check), "{slot} is restarted unchecked");
            }
        }
    }
}
