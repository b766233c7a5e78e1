//! Makes plans from edits.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use checkpoint::model::record::UsedPlan;
use driver_protocol::{
    Change, DriftView, Edit, Plan, RecoveryVerb, Refusal, RefusalCode, RefusalKind, Rights,
    plan::bindings::Bindings, refusal::refuse, requester::Frontend,
};
use executor_plugin::{ImageRequest, ImageResponse, Preparation, Warning};
use executor_secret::Secrets;
use reconciler_core::{
    cost::{Forecast, Ledger},
    desired::ClusterShape,
    drift::{Drift, classify},
    fold::Fact,
    hazard::Allowed,
    id::{
        Fence, GroupId, LogicalNodeId, PlanHash, PlanSerial, ProviderName, ResourceId, ResourceName,
    },
    observed::ClusterState,
    orphan::Claim,
    plan::{
        Coverage, Demanded, LifecyclePlan, OtherEffects, PlanInput, ProjectError, Projection,
        Scope, image_needs, project, project_run, unlisted_provider,
    },
    release,
    resource::ResourceRecord,
    run::RunDecision,
    supply::ImageVerdict,
    time::Timestamp,
    tree::CollectTree as _,
};

use super::{
    budget::cost,
    coverage::{self, NewSecrets},
    diff::{compare::config_changes, private::hide_in_specs},
    edit::resumes,
    fixed_ports::NewPorts,
    guardrails,
    images::Images,
    prerequisites::{Checks, MissingPrerequisite},
    recent_plans::RecentPlans,
    recovery::RecoveryBinding,
    release_notes, releases,
    resources::ResourcePlan,
    run_notes,
    secrets::{SecretNeeds, check_env_values},
    supply::SupplyCheck,
    to_view::{downtime_notes, note_lease_data, note_surge_data, plan_view},
    unchecked::Unchecked,
    update_control::pauses,
    written::{self, Survey, Surveyed},
};
use crate::{
    capacity::{self, Declared},
    hazards, hosts,
    job_notes::resume_notes,
    listings::not_listed,
    moves::{migrate, orphans::Claims},
    placement,
    state::StateRef,
    warnings,
};

/// The inputs of one plan, captured at one moment. The records are shared with the controller.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct PlanJob {
    cluster: ClusterState,
    secrets: Secrets,
    declared: Declared,
    new_ports: NewPorts,
    base: Arc<ClusterShape>,
    target: Arc<ClusterShape>,
    capabilities: BTreeMap<ProviderName, String>,
    fence: Fence,
    serial: PlanSerial,
    parallelism: u32,
    now: Timestamp,
    /// For a recovery, the operation that the hash also covers.
    recovers: Option<RecoveryBinding>,
    /// True if guardrails apply.
    is_judged: bool,
    /// True if a failed listing refuses the plan.
    needs_listings: bool,
    /// True if `max_per_hour` applies.
    is_budgeted: bool,
    /// The spend so far, and the clocks of the `ttl` limits.
    ledger: Ledger,
    /// The decisions about the whole run that follow from the plan, once that is made.
    decisions: OnceLock<Vec<RunDecision>>,
    /// The cost of the plan, once that is made.
    forecast: OnceLock<Forecast>,
    /// The slots whose nodes on a forgotten host are dropped.
    forgotten: Vec<LogicalNodeId>,
    /// The facts that end the holds of the failures which the plan retries.
    retries: Vec<Fact>,
    /// The secrets that the edit brings, if they differ. The hash covers the id of their set.
    new_secrets: Option<NewSecrets>,
    /// The groups that the edit names.
    named: BTreeSet<GroupId>,
    /// The groups that the hash covers, once the plan is made.
    coverage: OnceLock<Coverage>,
    sets_variables: bool,
    /// Set if files outside volumes refuse the plan. It has the checks that the user overrides.
    files_guard: Option<Allowed>,
    /// The volumes that refuse the plan unless they have no data.
    dropped_volumes: BTreeSet<ResourceName>,
    /// The files that were found for the plan's view.
    surveyed: Surveyed,
    /// True for a rollback.
    goes_back: bool,
    /// The notes of a rollback to an earlier release.
    restores: Vec<(GroupId, String)>,
    /// The notes for the jobs that `up --resume` leaves alone, or that run again after a rollback.
    job_notes: Vec<(GroupId, String)>,
    returns_to: Option<u64>,
    after_success: Vec<String>,
    /// The groups whose nodes may have slot data.
    with_data: BTreeSet<GroupId>,
    /// The providers at which slot data is destroyed with the lease.
    losing_data: std::collections::BTreeMap<ProviderName, bool>,
    clusters: Vec<ProviderName>,
    with_containers: Vec<ProviderName>,
    /// The images that the plan needs. Their ids are part of its hash.
    pub images: Images,
    /// The warnings of the providers. They are shown as drift, and are not part of the hash.
    warnings: Vec<Warning>,
    /// The changes to resources. The deletions among them are part of the hash.
    resources: ResourcePlan,
    /// Set if no maintenance window allows the change now.
    outside_window: Option<driver_protocol::OutsideWindow>,
    face: Frontend,
    rights: Rights,
    /// The checks that `rights` rule out, apart from those of secrets, which depend on the steps.
    unchecked: BTreeSet<Unchecked>,
    /// The orphans that the plan gives records to.
    claims: Claims,
    given_up: Vec<LogicalNodeId>,
    /// Where the nodes are after the plan, once that has been made.
    placed: OnceLock<reconciler_core::placement::Forecast>,
}

impl PlanJob {
    /// The image lookups to run before [`Self::view`].
    pub fn image_requests(&self) -> Vec<ImageRequest> {
        self.images.lookups()
    }

    /// Stores the responses to [`Self::image_requests`]. Refuses an image that is unavailable.
    pub fn set_images(&mut self, found: Vec<ImageResponse>) -> Result<(), Refusal> {
        self.images.found(found)
    }

    /// The shapes before and after the change, for checks that read files or contact hosts. The
    /// shape of a read-only caller never leaves the job, so such checks then find nothing new.
    pub fn shapes_to_check(&self) -> (&ClusterShape, &ClusterShape) {
        match self.rights {
            Rights::Full => (&self.base, &self.target),
            Rights::ReadOnly => (&self.base, &self.base),
        }
    }

    pub(super) fn target(&self) -> &ClusterShape {
        &self.target
    }

    /// Drops the checks of images, ports and gateways that the caller may not cause.
    fn within_rights(mut self) -> Self {
        if self.rights == Rights::ReadOnly {
            self.unchecked.extend(self.images.narrow_to(&self.base));
            self.unchecked.extend(self.new_ports.narrow_to(&self.base));
            self.unchecked.extend(Unchecked::of_ingress(&self.base, &self.target));
        }
        self
    }

    /// The nodes and the volumes to look at before [`Self::view`].
    pub fn survey(&self) -> Survey {
        let run = (self.target.uuid, self.target.run.clone());
        let mut survey =
            Survey { run, fence: self.fence, nodes: written::Nodes::new(), volumes: Vec::new() };
        if self.rights == Rights::ReadOnly {
            return survey;
        }

        survey.nodes = written::nodes(&self.cluster, &self.target, release::starts_afresh);
        for name in &self.dropped_volumes {
            let record = self.cluster.resource(&ResourceId::volume(name.clone()));
            survey.volumes.extend(record.map(|record| ResourceRecord::clone(record)));
        }
        survey
    }

    pub fn set_surveyed(&mut self, surveyed: Surveyed) {
        self.surveyed = surveyed;
    }

    fn check_files(&self, surveyed: &Surveyed) -> Result<(), Refusal> {
        if !self.dropped_volumes.is_empty() {
            let shapes = [&*self.base, &*self.target];
            hazards::check_data(&self.cluster, shapes, &surveyed.volumes_without_data)?;
        }

        let Some(allowed) = self.files_guard else { return Ok(()) };
        written::check(&surveyed.reports, &self.cluster, &self.target, allowed)
    }

    pub fn add_warnings(&mut self, warnings: Vec<Warning>) {
        self.warnings.extend(warnings);
    }

    pub fn side_effects(&self) -> SideEffects {
        SideEffects {
            resources: self.resources.clone(),
            retries: self.retries.clone(),
            is_prepared: false,
        }
    }

    /// Approves `plan`, unless images must be locked, secrets checked or the journal backed up first.
    pub(super) fn approve(
        &self,
        plan: LifecyclePlan,
        instead: Option<Box<Plan>>,
        checked: Checks,
    ) -> Result<Approval, Refusal> {
        let is_deferred = self.face == Frontend::File && self.outside_window.is_some();
        let (secrets, backs_up) = (self.needs(&plan), self.loses_history() && !is_deferred);
        let mut machines = releases::preparations([&self.base, &self.target], self.placed.get());
        machines.retain(|_| !is_deferred && checked.prepared.is_none());
        let is_ready = secrets.is_empty() && checked.images.locks().is_empty() && !backs_up;
        if !checked.is_complete && !is_ready {
            let images = checked.images;
            let missing = MissingPrerequisite::LockAndSecrets { images, secrets, backs_up };
            return Ok(Approval::Needs(missing));
        }
        if !machines.is_empty() {
            let checks = Checks { is_complete: true, prepared: Some(plan.hash), ..checked };
            let target = Arc::clone(&self.target);
            return Ok(Approval::Prepare { target, machines, checks, instead });
        }

        // This comes last, because a node may write its first file while a question is open or a setup runs.
        if self.files_guard.is_some() || !self.dropped_volumes.is_empty() {
            let survey = self.survey();
            match &checked.written {
                Some(surveyed) => self.check_files(surveyed)?,
                None if survey.is_empty() => {}
                None => return Ok(Approval::Needs(MissingPrerequisite::Files { survey, checked })),
            }
        }

        Ok(Approval::Approved {
            plan: Box::new(plan),
            verdicts: self.images.supply.verdicts().to_vec(),
            effects: SideEffects { is_prepared: checked.prepared.is_some(), ..self.side_effects() },
            instead,
        })
    }

    /// True if the run has a history, and the plan lowers `[retention]` for it.
    fn loses_history(&self) -> bool {
        let [old, new] = [&self.base, &self.target].map(|it| it.run_settings().retention);
        let nodes = self.base.groups().map(|group| u64::from(group.count)).sum();
        self.base.generation.get() > 0
            && checkpoint::model::retention::keeps_less(&old, &new, nodes)
    }

    /// Makes the plan. Takes time proportional to the number of nodes.
    pub fn plan(&self) -> Result<LifecyclePlan, Refusal> {
        let bindings = Bindings {
            evidence: self.images.supply.bindings(),
            images: self.images.bindings(),
            deletions: self.resources.bindings(&self.cluster),
        };
        let mut capabilities = self.capabilities.clone();
        if let (Some(new), Some(text)) = (&self.new_secrets, capabilities.values_mut().next()) {
            text.push_str(" new-values=");
            text.push_str(&new.set);
        }
        let capabilities = bindings.hashed_with(&capabilities);
        let input = PlanInput {
            base: &self.base,
            target: &self.target,
            capabilities: &capabilities,
            fence: self.fence,
            serial: self.serial,
            parallelism: self.parallelism,
        };
        let run = |input: &PlanInput<'_>| project_run(&self.cluster, input, &self.ledger, self.now);
        let projection = run(&input).map_err(|error| {
            let refusal = refuse(RefusalKind::Forbidden, error.to_string());
            let ProjectError::Refused { drifts } = &error else { return refusal };
            let hint = drifts.first().and_then(Drift::way_out);
            Refusal { hint, code: RefusalCode::Drift, ..refusal }
        })?;
        let Projection { mut plan, cost: forecast, placed, decisions, .. } = projection;
        let unlisted = unlisted_provider(&self.cluster, &self.target, &plan, &placed);
        let unlisted = unlisted.map(|(provider, cause)| not_listed(provider, cause));
        self.decisions.get_or_init(|| decisions);
        let coverage = || Coverage::of(&plan, &self.cluster, &input, self.other_effects());
        let coverage = self.coverage.get_or_init(coverage);
        coverage.bind(&mut plan, &self.cluster, &self.target);
        hide_in_specs(&mut plan, coverage, &self.cluster, [&self.base, &self.target]);
        Claim::describe(&self.claims.taken, &mut plan, &self.target);
        self.new_ports.check()?;
        check_env_values(&plan, &self.target)?;
        placement::check(&placed)?;
        capacity::check_capacity(
            &plan,
            self.placed.get_or_init(|| placed),
            &self.target,
            &self.declared,
        )?;
        let forecast = self.forecast.get_or_init(|| forecast);
        if self.is_budgeted {
            let unchanged = || Some(run(&PlanInput { target: &self.base, ..input }).ok()?.cost);
            let fits = forecast.check((&self.base, &self.target), unchanged);
            fits.map_err(|over| cost::refusal(&over))?;
        }

        // The refusals above would remain when the provider answers again.
        if self.needs_listings
            && let Some(refusal) = unlisted
        {
            return Err(refusal);
        }
        plan.hash = self.recovers.as_ref().map_or(plan.hash, |recovers| recovers.hash(plan.hash));
        Ok(plan)
    }

    fn other_effects(&self) -> OtherEffects {
        let claimed = self.claims.taken.iter().map(|claim| &claim.orphan().slot);
        let slots = claimed.chain(&self.forgotten).chain(&self.given_up);
        let mut groups = self.named.clone();
        groups.extend(slots.map(|slot| slot.group.clone()));
        let is_beyond_groups =
            self.new_secrets.is_some() || self.sets_variables || !self.resources.is_empty();
        OtherEffects { groups, is_beyond_groups }
    }

    /// Adopts the images that were resolved. Returns false if this plan needs different ones.
    pub(super) fn adopt_images(&mut self, checked: &Checks) -> bool {
        let same = self.images.is_about(&checked.images);
        if same {
            self.images.clone_from(&checked.images);
        }
        same
    }

    /// The secrets that `plan` needs.
    fn needs(&self, plan: &LifecyclePlan) -> SecretNeeds {
        // Its command has checked them, and stores them only once the plan is confirmed.
        if self.sets_variables {
            return SecretNeeds::default();
        }
        SecretNeeds::of(plan, &self.cluster, &self.target)
    }

    /// The extra confirmation that guardrails require for `plan`.
    pub(super) fn demanded(&self, plan: &LifecyclePlan) -> Result<Option<Demanded>, Refusal> {
        let deleted = self.resources.deleted();
        guardrails::demanded(self.is_judged, plan, &deleted, &self.base, &self.target)
    }

    /// Makes the plan, checks its guardrails and secrets, and returns its view. Reads files.
    pub fn view(&self) -> Result<Plan, Refusal> {
        let plan = self.plan()?;
        let demanded = self.demanded(&plan)?;
        self.check_files(&self.surveyed)?;
        let mut secrets = self.needs(&plan);
        let mut unchecked = self.unchecked.clone();
        if self.rights == Rights::ReadOnly {
            unchecked.extend(secrets.narrow_to(&self.base));
        }
        // The server gets these once the plan is confirmed, and they are checked then.
        if let Some(new) = &self.new_secrets {
            secrets.leave_out(&new.changed);
        }
        secrets.check(&self.secrets)?;
        let not_checked = unchecked.iter().map(ToString::to_string).collect();
        let demand = demanded.as_ref().map(guardrails::demand_view);
        Ok(Plan { not_checked, demand, ..self.view_of(&plan) })
    }

    pub(super) fn view_of(&self, plan: &LifecyclePlan) -> Plan {
        let drift = classify(&self.cluster, &self.target, None);
        let warnings = warnings::as_drift(&self.warnings, &self.cluster, &self.base, &self.target);
        let drift = drift.iter().map(DriftView::from).chain(warnings).collect();
        let mut view = Plan { drift, images: self.images.view(), ..plan_view(plan) };
        note_surge_data(&mut view, plan, &self.with_data, self.goes_back);
        if let Some(covered) = self.coverage.get() {
            view.bound.observed = covered.observation_text(&self.cluster);
            view.covers =
                Some(coverage::view(covered, &self.capabilities, self.new_secrets.as_ref()));
        }
        let mut notes = downtime_notes(plan, &self.base, &self.target);
        note_lease_data(&mut notes, plan, &self.cluster, &self.target, &self.losing_data);
        crate::job_notes::add_notes(&mut notes, plan, &self.cluster, &self.base, &self.target);
        cost::note_ttls(&mut notes, [&self.base, &self.target]);
        view.config_changes = config_changes(plan, &self.cluster, &self.base, &self.target);
        view.resources = self.resources.views().to_vec();
        view.outside_window.clone_from(&self.outside_window);
        view.returns_to = self.returns_to;
        view.after_success.clone_from(&self.after_success);
        view.deletes_history = self.loses_history();
        view.notes = placement::with_notes(notes, self.placed.get(), &self.target);
        let spent = self.ledger.total(self.now).spent;
        view.cost =
            self.forecast.get().and_then(|forecast| cost::view(forecast, spent, &self.target));
        self.images.add_notes(&mut view.notes);
        self.claims.add_notes(&mut view.notes);
        hosts::note_given_up(&mut view.notes, &self.given_up);
        migrate::add_notes(&mut view.notes, &self.base, &self.target);
        run_notes::add(&mut view, self.decisions.get().map_or(&[], Vec::as_slice));
        for (group, note) in self.restores.iter().chain(&self.job_notes) {
            run_notes::add_note(&mut view, group, note.clone());
        }
        let goes_back = self.goes_back || !self.restores.is_empty();
        run_notes::add_timing(&mut view, &self.base, &self.target, goes_back, self.now);
        run_notes::add_gateways(&mut view, &self.base, &self.target, &|name| {
            self.clusters.contains(name)
        });
        run_notes::add_autoscale(&mut view, &self.base, &self.target);
        run_notes::add_restores(&mut view, self.cluster.run_record(), &self.target);
        run_notes::add_expired(&mut view, &self.target);
        run_notes::leave_out_scheduled(&mut view, &self.target);
        run_notes::add_new_sources(&mut view, &self.base, &self.target);
        run_notes::add_longer_grace(&mut view, &self.cluster, &self.target, &self.with_containers);
        run_notes::add_callers(&mut view, &self.base, &self.target);
        hosts::note_forgotten(&mut view.notes, &self.forgotten);
        for job in release::undone_migrations(&self.cluster, &self.base) {
            if self
                .target
                .group(job)
                .is_some_and(|new| new.count > 0 && Some(new) != self.base.group(job))
            {
                let note =
                    "A restore has brought back data from before this migration, so it runs again.";
                run_notes::add_note(&mut view, job, note.to_owned());
            }
        }
        // `up` names its secrets before the plan.
        if let Some(secrets) = self.new_secrets.as_ref().filter(|_| self.sets_variables) {
            secrets.add_notes(&mut view, &self.target);
        }
        release_notes::add_retries(&mut view, &self.retries);
        release_notes::add_changed_links(&mut view, [&self.base, &self.target], goes_back);
        written::add_notes(&mut view, &self.surveyed.reports, &self.cluster, &self.target);
        view.empty &=
            self.forgotten.is_empty() && self.retries.is_empty() && self.new_secrets.is_none();
        // A recovery changes its operation even if no step follows.
        view.empty &= self.recovers.is_none() && self.resources.is_empty();
        view.empty &= self.given_up.is_empty() && !self.sets_variables;
        view.empty &= self.base.budget() == self.target.budget();
        view.empty &= self.base.supply() == self.target.supply();
        view
    }
}

/// Only deploys are guarded, so that nothing keeps a user from a rollback or a repair. `dev` replaces
/// its nodes at each save.
fn files_guard(edit: &Edit) -> Option<Allowed> {
    if matches!(edit, Edit::File { shape, .. } if shape.origin().started_by_dev.is_some()) {
        return None;
    }
    Some(edit.release_note()?.allowed)
}

/// The changes that a plan makes besides its target and its steps.
pub struct SideEffects {
    pub resources: ResourcePlan,
    pub retries: Vec<Fact>,
    /// True if it completes the preparation of a release.
    pub is_prepared: bool,
}

/// The result of reviewing a request to confirm a plan.
pub enum Approval {
    /// `plan` may be carried out. `instead` is its view, if the client was shown a different plan.
    Approved {
        plan: Box<LifecyclePlan>,
        verdicts: Vec<ImageVerdict>,
        effects: SideEffects,
        instead: Option<Box<Plan>>,
    },
    /// The plan is confirmed, and takes effect once `machines` are prepared for `target`.
    Prepare {
        target: Arc<ClusterShape>,
        machines: Vec<Preparation>,
        checks: Checks,
        instead: Option<Box<Plan>>,
    },
    /// A prerequisite must be checked outside the event loop first.
    Needs(MissingPrerequisite),
}

/// Makes plans and checks confirmations. It changes no state but its own.
pub struct Planner {
    /// The fence in plan hashes: the last one that was durable when a plan could be made.
    fence: Fence,
    /// The number of confirmed plans.
    serial: PlanSerial,
    recent: RecentPlans,
}

impl Planner {
    pub fn new(fence: Fence, serial: PlanSerial) -> Self {
        Self { fence, serial, recent: RecentPlans::default() }
    }

    pub const fn fence(&self) -> Fence {
        self.fence
    }

    pub const fn set_fence(&mut self, fence: Fence) {
        self.fence = fence;
    }

    pub const fn recent(&self) -> &RecentPlans {
        &self.recent
    }

    /// Marks the plan with `hash` as used, which makes every other outstanding plan stale.
    pub fn consume(&mut self, hash: PlanHash) -> UsedPlan {
        let used = UsedPlan { hash, serial: self.serial };
        self.serial = self.serial.next();
        used
    }

    /// The plan that brings `slots` to `target`. No drift, guardrail or limit refuses it.
    pub fn plan_slots(
        &self,
        state: StateRef<'_>,
        slots: &BTreeSet<LogicalNodeId>,
        target: &ClusterShape,
        now: Timestamp,
    ) -> Result<LifecyclePlan, ProjectError> {
        let input = PlanInput {
            base: state.shape,
            target,
            capabilities: &state.providers.provider_texts(),
            fence: state.operations.fence(),
            serial: self.serial,
            parallelism: state.providers.parallelism(),
        };
        project(state.cluster, &input, Scope::Slots(slots), now)
    }

    /// Captures the inputs for a plan of `change`, which comes from `face`.
    pub fn prepare(
        &self,
        state: StateRef<'_>,
        change: &Change,
        face: Frontend,
        now: Timestamp,
    ) -> Result<PlanJob, Refusal> {
        let state = StateRef { is_automatic: face == Frontend::Driver, ..state };
        let edit = &change.edit;
        let target = state.target(change)?;
        state.refuse_during_rollback(edit, &target)?;
        state.refuse_while_expired(change, now)?;
        state.refuse_older_commit(edit)?;
        let dropped_volumes = hazards::check(edit, state.cluster, [state.shape, &target])?;
        let options =
            if let Edit::File { shape, .. } = edit { Some(&shape.origin().options) } else { None };
        let is_deploy =
            face != Frontend::File && options.is_some_and(|options| !options.keeps_release);
        let retries = if is_deploy { release::retries(state.cluster, &target) } else { Vec::new() };
        let mut cluster = state.cluster.clone();
        cluster.set_prices(state.providers.fit().prices(&cluster, &target));
        for fact in pauses(edit).chain(state.recovery_facts(edit)).chain(retries.iter().cloned()) {
            let _as_it_would_be = cluster.fold(fact, now);
        }
        cluster.leave_out_runs(state.shape, &target);
        hosts::keep_results(&mut cluster, &target, change, now);
        let forgotten = hosts::forget(&mut cluster, &target, change, now);
        let given_up = hosts::give_up(&mut cluster, change, now);
        let claims = state.claim_orphans(change, &target, &mut cluster, now)?;
        let mut needs = image_needs(&cluster, state.shape, &target);
        // These return to a revision that has run before, even if none of its nodes is left.
        for need in &mut needs {
            need.is_in_use |= matches!(edit, Edit::Recover { .. } | Edit::Restore { .. })
                || state.course(edit).rollback().is_some();
        }
        let with_data = target.groups().filter(|group| {
            // Such a group surges only if its nodes have no data.
            let spares_data = target.settings(&group.group).is_some_and(|it| it.surge_unless_data);
            state.providers.fit().keeps_data(group) && !spares_data && !edit.is_move()
        });
        // Other edits, and rollbacks in particular, must not be blocked by a port.
        let adds_ports = matches!(edit, Edit::Counts { .. } | Edit::File { .. });
        let not_resumed = resume_notes(state.cluster, state.shape, &target, resumes(edit));
        let job = PlanJob {
            new_ports: if adds_ports { NewPorts::of(state, &target) } else { NewPorts::default() },
            resources: ResourcePlan::new(&cluster, state.shape, &target, change, face, now)?,
            with_data: with_data.map(|group| group.group.clone()).collect_tree(),
            losing_data: state.providers.fit().losing_data(),
            clusters: state.providers.fit().clusters(),
            with_containers: state.providers.fit().with_containers(),
            outside_window: state.outside_window(change, &target, now),
            face,
            rights: change.rights,
            unchecked: BTreeSet::new(),
            goes_back: matches!(
                edit,
                Edit::Rollback { .. } | Edit::Recover { verb: RecoveryVerb::Rollback, .. }
            ),
            restores: state.rollback_notes(edit, &target),
            job_notes: [not_resumed, super::releases::rerun_notes(state.shape, edit)].concat(),
            returns_to: state.returns_to(edit),
            after_success: state
                .stage(edit, &target)
                .pending
                .map(|pending| pending.tables())
                .unwrap_or_default(),
            claims,
            given_up,
            forgotten,
            retries,
            new_secrets: NewSecrets::of(edit, state.shape, &target),
            named: coverage::named_groups(state, edit),
            coverage: OnceLock::new(),
            files_guard: files_guard(edit),
            dropped_volumes,
            surveyed: Surveyed::default(),
            sets_variables: matches!(edit, Edit::Variables(_)),
            images: Images::new(needs, SupplyCheck::new(state.shape, &target)),
            warnings: Vec::new(),
            placed: OnceLock::new(),
            target,
            base: Arc::clone(state.shape),
            cluster,
            secrets: state.providers.secrets().clone(),
            declared: state.providers.declared().clone(),
            capabilities: state.providers.provider_texts(),
            fence: self.fence,
            serial: self.serial,
            parallelism: state.providers.parallelism(),
            now,
            recovers: state.recovers(edit),
            needs_listings: face != Frontend::Driver && !edit.is_urgent(),
            is_budgeted: cost::is_budgeted(edit, face),
            ledger: state.ledger.clone(),
            decisions: OnceLock::new(),
            forecast: OnceLock::new(),
            is_judged: guardrails::is_judged(edit),
        };
        Ok(job.within_rights())
    }
}
