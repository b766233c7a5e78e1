//! Checks requests to confirm a plan.

use driver_operations::history::History;
use driver_protocol::{
    Change, Edit, Refusal, RefusalKind,
    refusal::refuse,
    requester::{Consent, Frontend, Requester},
};
use reconciler_core::{desired::ClusterShape, plan::needs_up, time::Timestamp};

use super::{
    guardrails,
    planner::{Approval, Planner},
    prerequisites::{Checks, MissingPrerequisite},
};
use crate::state::StateRef;

impl Planner {
    /// Approves the current plan of `change` if `consent` covers it and the guardrails are met.
    pub fn review(
        &self,
        (state, history): (StateRef<'_>, &History),
        change: &Change,
        (consent, source): (Consent, &Requester),
        (used, checked): (bool, Checks),
        now: Timestamp,
    ) -> Result<Approval, Refusal> {
        if used {
            // That the operation is closed is a more useful error than that the hash was used.
            if let Edit::Recover { operation, .. } = &change.edit {
                state.still_open(*operation)?;
            }
            return Err(Refusal::plan_used());
        }
        state.providers.backends().check(state.cluster)?;
        if checked.prepared.is_some() {
            return self.review_prepared(state, change, Frontend::Cli, checked, now);
        }
        // The plan was shown to a person, whichever front end the client claims to be.
        let mut job = self.prepare(state, change, Frontend::Cli, now)?;
        state.check_turn(&change.edit, job.target())?;
        if !job.adopt_images(&checked) {
            return Ok(Approval::Needs(MissingPrerequisite::Images(job.images)));
        }
        let plan = job.plan()?;
        // A file keeps the counts that `autoscale` has set meanwhile, so its meaning is the same.
        let aside = state.shape.requested_generation()..state.shape.generation;
        let is_same_file = matches!(change.edit, Edit::File { .. })
            && consent.since.is_some_and(|since| aside.contains(&since));
        if !consent.covers(&plan) && !is_same_file {
            let present = job.view_of(&plan);
            let moved = self.recent().moved(consent.hash, &present, history.events());
            return Err(Refusal::plan_stale(moved));
        }
        guardrails::check(job.demanded(&plan)?.as_ref(), source.typed.as_deref())?;
        let instead = (!consent.is_to(&plan)).then(|| Box::new(job.view_of(&plan)));
        job.approve(plan, instead, checked)
    }

    /// Approves a confirmed change whose machines are prepared. Its target is the same, whatever has
    /// happened to the nodes meanwhile.
    fn review_prepared(
        &self,
        state: StateRef<'_>,
        change: &Change,
        face: Frontend,
        checked: Checks,
        now: Timestamp,
    ) -> Result<Approval, Refusal> {
        let mut job = self.prepare(state, change, face, now)?;
        if !job.adopt_images(&checked) {
            return Ok(Approval::Needs(MissingPrerequisite::Images(job.images)));
        }
        let mut plan = job.plan()?;
        // A client looks for the hash that it has confirmed among the used ones.
        plan.hash = checked.prepared.unwrap_or(plan.hash);
        job.approve(plan, None, checked)
    }

    /// Approves the current plan of `edit` without a hash, for a file that is applied
    /// automatically. Only the file that starts a run may do all that `up` does.
    pub fn review_file(
        &self,
        state: StateRef<'_>,
        (edit, starts_run): (&Edit, bool),
        source: &Requester,
        checked: Checks,
        now: Timestamp,
    ) -> Result<Approval, Refusal> {
        state.providers.backends().check_reload(state.cluster)?;
        if checked.prepared.is_some() {
            return self.review_prepared(state, &edit.clone().into(), Frontend::File, checked, now);
        }
        let mut job = self.prepare(state, &edit.clone().into(), Frontend::File, now)?;
        state.check_turn(edit, job.target())?;
        if !starts_run {
            check_save(state, job.target())?;
        }
        if !job.adopt_images(&checked) {
            return Ok(Approval::Needs(MissingPrerequisite::Images(job.images)));
        }
        let plan = job.plan()?;
        guardrails::check(job.demanded(&plan)?.as_ref(), source.typed.as_deref())?;
        job.approve(plan, None, checked)
    }
}

/// Refuses a save that does what only a command may do.
fn check_save(state: StateRef<'_>, target: &ClusterShape) -> Result<(), Refusal> {
    let prices = state.providers.fit().prices(state.cluster, target);
    let Some(reason) = needs_up(state.shape, target, &prices) else { return Ok(()) };
    Err(refuse(RefusalKind::Forbidden, format!("{reason}; run `levelhead up` to apply it")))
}
