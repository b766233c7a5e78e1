//! Confirms plans. This is the only way in which the desired state changes.

use checkpoint::{model::event::Subject, store::Commit};
use driver_planner::{
    hosts,
    plan::{
        planner::{Approval, PlanJob, SideEffects},
        prerequisites::{Checks, MissingPrerequisite},
        recovery::closes_only,
        update_control::pauses,
    },
    state::{Mode, StateRef},
};
use driver_protocol::{
    Change, Edit, Plan, Refusal,
    requester::{Consent, Frontend, Requester},
};
use executor_plugin::Preparation;
use reconciler_core::{
    id::Generation, plan::LifecyclePlan, resource::ResourceFact, time::Timestamp,
};

use super::state::Controller;
use crate::worklist::mark_changed;

/// A confirmed plan.
pub struct Confirmed {
    /// The generation that is now live.
    pub generation: Generation,
    /// The reply to the client must wait until this is durable.
    pub commit: Commit,
    /// The confirmed plan, if the client was shown a different one.
    pub instead: Option<Box<Plan>>,
}

/// A confirmed plan that takes effect once its machines are prepared.
pub struct Preparing {
    /// The number of its release.
    pub release: u64,
    /// No machine may be touched until this is durable.
    pub commit: Commit,
    pub machines: Vec<Preparation>,
    /// Confirm again with these afterwards.
    pub checks: Checks,
    pub instead: Option<Box<Plan>>,
}

/// The result of an attempt to confirm a plan.
pub enum Confirming {
    Done(Box<Confirmed>),
    Preparing(Box<Preparing>),
    /// Check this outside the event loop, then confirm again.
    Needs(Box<MissingPrerequisite>),
}

impl Controller {
    /// Captures the inputs for a plan that a person reviews. The job can then run on any thread.
    pub fn prepare_plan(&self, change: &Change, now: Timestamp) -> Result<PlanJob, Refusal> {
        self.planner.prepare(self.state(), change, Frontend::Cli, now)
    }

    /// Confirms the plan of `change` if `consent` covers it. `used` is true if the journal already
    /// has the hash.
    pub fn confirm(
        &mut self,
        change: &Change,
        consent: Consent,
        source: &Requester,
        used: bool,
        checks: Checks,
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        let overridden = match self.admit(change, &source.who, now) {
            // A window that closes during the setup does not void the deploy.
            Err(_) if used || checks.prepared.is_some() => None,
            admitted => admitted?,
        };
        let inputs = (self.state(), self.recorder.history());
        let approval =
            self.planner.review(inputs, change, (consent, source), (used, checks), now)?;
        let mut confirming = self.accept(approval, change, source, now)?;
        if let Confirming::Done(confirmed) = &mut confirming {
            let commit = &mut confirmed.commit;
            self.record_maintenance(change, &source.who, overridden.as_deref(), commit);
        }
        Ok(confirming)
    }

    /// Plans and confirms `edit` in one step, for a config file that is applied automatically.
    /// Outside a maintenance window, the commit may only record that the file is deferred.
    pub fn confirm_file(
        &mut self,
        edit: &Edit,
        source: &Requester,
        checks: Checks,
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        let file = (edit, self.desired.file_digest().is_none());
        let approval = self.planner.review_file(self.state(), file, source, checks, now)?;
        // Every other check comes first, so that a fault is reported long before the window opens.
        if matches!(approval, Approval::Approved { .. })
            && let Some(commit) = self.defer_file(edit, now)
        {
            let generation = self.shape().generation;
            return Ok(Confirming::Done(Box::new(Confirmed { generation, commit, instead: None })));
        }
        self.accept(approval, &edit.clone().into(), source, now)
    }

    /// Plans and confirms an edit that the driver makes itself. Secrets are not checked in advance,
    /// only before each effect.
    pub(super) fn confirm_own(
        &mut self,
        change: &Change,
        who: String,
        now: Timestamp,
    ) -> Result<Commit, Refusal> {
        let source = Requester { face: Frontend::Driver, who, typed: None };
        let job = self.planner.prepare(self.state(), change, source.face, now)?;
        self.commit_plan(change, &job.plan()?, job.side_effects(), &source, now)
    }

    fn accept(
        &mut self,
        approval: Approval,
        change: &Change,
        source: &Requester,
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        match approval {
            Approval::Needs(missing) => Ok(Confirming::Needs(Box::new(missing))),
            Approval::Prepare { target, machines, checks, instead } => {
                if let Err(error) =
                    self.state().providers.setup_values().note(self.shape(), &machines)
                {
                    tracing::warn!(%error, "cannot record which secrets the setups get");
                }
                let (release, commit) = self.begin_release((&change.edit, source), &target, now)?;
                Ok(Confirming::Preparing(Box::new(Preparing {
                    release,
                    commit,
                    machines,
                    checks,
                    instead,
                })))
            }
            Approval::Approved { plan, verdicts, effects, instead } => {
                let mut commit = self.commit_plan(change, &plan, effects, source, now)?;
                let (occasion, shape) =
                    (format!("for plan {}", plan.hash.short()), self.desired.shape());
                self.recorder.record_verdicts(&occasion, &verdicts, shape, &mut commit);
                let generation = self.shape().generation;
                Ok(Confirming::Done(Box::new(Confirmed { generation, commit, instead })))
            }
        }
    }

    /// Makes the target of `change` the live shape, and opens the operations of `plan`.
    fn commit_plan(
        &mut self,
        change: &Change,
        plan: &LifecyclePlan,
        SideEffects { resources, retries, is_prepared }: SideEffects,
        source: &Requester,
        now: Timestamp,
    ) -> Result<Commit, Refusal> {
        let edit = &change.edit;
        let before = StateRef { is_automatic: source.face == Frontend::Driver, ..self.state() };
        let mut stage = before.stage(edit, &*before.target(change)?);
        let facts = resources.facts_beside(stage.pending.as_mut());
        let target = &stage.shape;
        let claims =
            self.state().claim_orphans(change, target, &mut self.cluster.snapshot(), now)?;
        let mut commit = Commit { at: now, ..Commit::default() };
        let was_driving = self.is_driving();
        if !closes_only(edit) {
            self.mode = Mode::Driving;
        }
        if *edit == Edit::Down {
            self.abandon_release(None, &mut commit);
        }
        // The target carries the runs that the edit asks for.
        let target = self.cluster.take_history(target).unwrap_or_else(|| target.clone());
        let old = self.desired.replace(edit, &target, plan.hash, source, &mut commit);
        self.desired.note_options(change, &old, &mut commit);
        let (from, to) = (old.generation, target.generation);
        if from != to {
            let text = format!("change {to} by {}, plan {}", source.who, plan.hash.short());
            self.recorder.record(Subject::Run, "shape", &text, now, &mut commit);
        }
        self.record_release((edit, source), &old, (is_prepared, Some(&stage)), &mut commit);
        self.begin_probations_without_update(&old, now);
        if source.face != Frontend::Driver {
            self.await_listings(edit, &old, now);
        }
        let has_new_values = old.origin().releases.values != self.shape().origin().releases.values;
        let had_failed_moves = self.forget_failed_moves(edit);
        let changes = !plan.is_empty()
            || had_failed_moves
            || resources.facts().next().is_some()
            || !retries.is_empty()
            || has_new_values;
        if from != to || changes || matches!(edit, Edit::Recover { .. }) {
            commit.used_plan = Some(self.planner.consume(plan.hash));
        }
        self.recorder.notifications.add_edit(edit, &source.who, now);
        for fact in self.state().recovery_facts(edit) {
            self.fold(fact, now);
        }
        // A person who recovers an operation takes the place of the inspection that it waits for.
        if let Edit::Recover { operation, .. } = edit
            && source.face != Frontend::Driver
        {
            self.cluster.retain_resumptions(|_, resumed| resumed != *operation);
        }
        let mut touched = hosts::keep_results(&mut self.cluster, &target, change, now);
        touched.extend(hosts::forget(&mut self.cluster, &target, change, now));
        touched.extend(hosts::give_up(&mut self.cluster, change, now));
        let has_retries = !retries.is_empty();
        touched.extend(self.retry_failures(retries, &source.who, &mut commit));
        for (id, fact) in facts {
            self.cluster.fold_resource(&id, fact, now);
        }
        self.overrule_data_tasks(edit);
        let (operations, mut cx) = self.operations_mut();
        if !operations.apply_recovery(&mut cx, edit, plan.hash, source, &mut commit) {
            operations.open_for(&mut cx, edit, plan, &old, &mut commit);
        }
        self.record_claims(&claims, &source.who, &mut commit);
        let mut pause_changed = false;
        for fact in pauses(edit) {
            pause_changed |= self.fold(fact, now);
        }
        if pause_changed || has_retries || !touched.is_empty() {
            // A pause must be durable before the reply. The next pass decides the slots it marked.
            // The journal must see the end of a forgotten attempt before it gets the successor.
            self.write_changes(&touched, self.is_driving(), &mut commit);
        }
        self.recorder.mark_unwritten(touched);
        // The operator may have fixed the cause of a failure, and waits for the result.
        self.fold_all_resources(&ResourceFact::Retry, now);
        self.schedule_resources(false, now);
        // Slots that wait for a resource are woken only by changes of its record.
        if was_driving && claims.taken.is_empty() && old.resources() == self.shape().resources() {
            mark_changed(&mut self.cluster, self.desired.shape(), &old);
            self.mark_retired(&old);
        } else {
            self.mark_all();
        }
        Ok(commit)
    }
}
