//! Edits become plans, plans become confirmed shapes: the one way by which desired state changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use checkpoint::{
    model::{
        event::Subject,
        record::{ShapeRow, UsedPlan},
    },
    store::Commit,
};
use executor::{
    plugin::{Capabilities, Warning},
    secret::Secrets,
};
use reconciler_core::{
    desired::ClusterShape,
    drift::{Drift, classify},
    id::{Fence, Generation, GroupId, PlanHash, PlanSerial, ProviderName},
    observed::ClusterState,
    plan::{
        Demanded, LifecyclePlan, PlanInput, ProjectError, Scope, image_needs, observation_text,
        project,
    },
    redact::Redacted,
    time::Timestamp,
};

use super::{
    diff::compare::config_changes,
    guardrails,
    images::Images,
    prerequisites::{Checks, MissingPrerequisite},
    secrets::Needs,
    to_view::{note_surge_data, plan_view},
};
use crate::{
    controller::{
        capacity,
        capacity::Declared,
        operation::{
            begin_rollback::pauses,
            manual_recovery::{Recovers, closes_only},
        },
        state::{Controller, Mode},
        warnings,
    },
    view::{
        DriftView, Edit, PlanView, RecoveryVerb, Refusal, RefusalKind, consent::Consent,
        refusal::refuse, requester::Requester,
    },
};

/// A plan that passed its confirmation.
pub(crate) struct Confirmed {
    /// The generation that is live now.
    pub(crate) generation: Generation,
    /// What is to be journaled; the answer waits for it.
    pub(crate) commit: Commit,
    /// What was planned, where it is another than what was shown.
    pub(crate) instead: Option<Box<PlanView>>,
}

/// What became of a confirmation.
pub(crate) enum Confirming {
    /// It is confirmed.
    Done(Box<Confirmed>),
    /// This is to be asked for first, away from the loop; then it is confirmed again.
    Needs(MissingPrerequisite),
}

impl Confirming {
    /// The same, which tells what was confirmed.
    fn telling(self, instead: Option<Box<PlanView>>) -> Self {
        match self {
            Self::Done(done) => Self::Done(Box::new(Confirmed { instead, ..*done })),
            Self::Needs(needs) => Self::Needs(needs),
        }
    }
}

/// Everything that one plan is made from, as of one moment. Shares the records with the driver.
pub(crate) struct Planner {
    cluster: ClusterState,
    secrets: Secrets,
    declared: Declared,
    base: Arc<ClusterShape>,
    target: Arc<ClusterShape>,
    capabilities: BTreeMap<ProviderName, String>,
    fence: Fence,
    serial: PlanSerial,
    parallelism: u32,
    now: Timestamp,
    /// What a recovery is bound to beside the plan.
    recovers: Option<Recovers>,
    /// True if guardrails judge it.
    is_judged: bool,
    /// True for a rollback.
    goes_back: bool,
    /// The groups whose nodes may have slot data.
    with_data: BTreeSet<GroupId>,
    /// The images that it needs; what is known of them is part of its hash.
    pub(crate) images: Images,
    /// The warnings of the providers. They are shown as drift, and are not part of the hash.
    pub(crate) warnings: Vec<Warning>,
}

impl Planner {
    /// Makes the plan; costs the number of nodes.
    pub(crate) fn plan(&self) -> Result<LifecyclePlan, Refusal> {
        let mut capabilities = self.capabilities.clone();
        self.images.bind(&mut capabilities);
        let input = PlanInput {
            base: &self.base,
            target: &self.target,
            capabilities: &capabilities,
            fence: self.fence,
            serial: self.serial,
            parallelism: self.parallelism,
        };
        let mut plan = project(&self.cluster, &input, Scope::All, self.now).map_err(|error| {
            let hint = match &error {
                ProjectError::Refused { drifts } => drifts.first().and_then(Drift::way_out),
                ProjectError::NeverSettles { .. } | ProjectError::Graph(_) => None,
            };
            Refusal { hint, ..refuse(RefusalKind::Forbidden, error.to_string()) }
        })?;
        capacity::refuse_beyond(&plan, &self.target, &self.declared)?;
        plan.hash = self.recovers.as_ref().map_or(plan.hash, |recovers| recovers.hash(plan.hash));
        Ok(plan)
    }

    /// Takes over the images that were looked up; false if it needs others.
    fn takes(&mut self, checked: &Checks) -> bool {
        let same = self.images.is_about(&checked.images);
        if same {
            self.images.clone_from(&checked.images);
        }
        same
    }

    /// The secrets that `plan` needs.
    fn needs(&self, plan: &LifecyclePlan) -> Needs {
        Needs::of(plan, &self.cluster, &self.target)
    }

    /// What its guardrails want said to confirm `plan`.
    fn demanded(&self, plan: &LifecyclePlan) -> Result<Option<Demanded>, Refusal> {
        guardrails::demanded(self.is_judged, plan, &self.base, &self.target)
    }

    /// Makes the plan as it is shown, if nothing forbids it and what it needs can be had; reads files.
    pub(crate) fn view(&self) -> Result<PlanView, Refusal> {
        let plan = self.plan()?;
        let demanded = self.demanded(&plan)?;
        self.needs(&plan).check(&self.secrets)?;
        let demand = demanded.as_ref().map(guardrails::demand_view);
        Ok(PlanView { demand, ..self.view_of(&plan) })
    }

    /// The plan as it is shown.
    fn view_of(&self, plan: &LifecyclePlan) -> PlanView {
        let drift = classify(&self.cluster, &self.target, None);
        let warnings = warnings::as_drift(&self.warnings, &self.cluster, &self.target);
        let keys = config_changes(plan, &self.cluster, &self.base, &self.target);
        let drift = drift.iter().map(DriftView::from).chain(warnings).chain(keys).collect();
        let mut view = PlanView { drift, images: self.images.view(), ..plan_view(plan) };
        note_surge_data(&mut view, plan, &self.with_data, self.goes_back);
        view.bound.observed = observation_text(&self.cluster);
        // A recovery is worth carrying out also where no step follows.
        view.empty &= self.recovers.is_none();
        view
    }
}

impl Controller {
    /// What each provider can do and how it is set, in words that are equal where both are (R78).
    pub(crate) fn provider_texts(&self) -> BTreeMap<ProviderName, String> {
        let text = |(name, capabilities): (&ProviderName, &Capabilities)| {
            let mut text = capabilities.digest_text();
            text.extend(self.fit.options_digest(name).map(|digest| format!(" options={digest}")));
            text.push_str(&self.backends.digest_text(name));
            (name.clone(), text)
        };
        self.capabilities.iter().map(text).collect()
    }

    /// What a plan of `edit` needs of the present moment; made anywhere, also beside the loop.
    pub(crate) fn planner(&self, edit: &Edit, now: Timestamp) -> Result<Planner, Refusal> {
        let target = self.target(edit)?;
        self.refuse_while_going_back(edit, &target)?;
        let mut cluster = self.cluster.clone();
        for fact in pauses(edit).chain(self.recovery_facts(edit)) {
            let _as_it_would_be = cluster.fold(fact, now);
        }
        let mut needs = image_needs(&cluster, &self.shape, &target);
        // An operation goes back to what ran, also where nothing of that is left.
        for need in &mut needs {
            need.is_in_use |= matches!(edit, Edit::Recover { .. });
        }
        let with_data = target.groups().filter(|group| self.fit.keeps_data(group));
        Ok(Planner {
            with_data: with_data.map(|group| group.group.clone()).collect(),
            goes_back: matches!(
                edit,
                Edit::Rollback { .. } | Edit::Recover { verb: RecoveryVerb::Rollback, .. }
            ),
            images: Images::new(needs),
            warnings: Vec::new(),
            target,
            base: Arc::clone(&self.shape),
            cluster,
            secrets: self.secrets.clone(),
            declared: self.declared.clone(),
            capabilities: self.provider_texts(),
            fence: self.plan_fence,
            serial: self.counters.serial,
            parallelism: self.parallelism,
            now,
            recovers: self.recovers(edit),
            is_judged: guardrails::is_judged(edit),
        })
    }

    /// Plans `edit` on what is observed now.
    pub(crate) fn plan(&self, edit: &Edit, now: Timestamp) -> Result<LifecyclePlan, Refusal> {
        self.planner(edit, now)?.plan()
    }

    /// Confirms the plan of `edit` if it is the one that was shown, or else is consented to as well (P3, R85).
    pub(crate) fn confirm(
        &mut self,
        edit: &Edit,
        consent: Consent,
        source: &Requester,
        (used, checked): (bool, Checks),
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        if used {
            // That what was recovered is open no more says more than that its hash was used.
            if let Edit::Recover { operation, .. } = edit {
                self.still_open(*operation)?;
            }
            return Err(stale("this plan was confirmed before; a plan can be applied only once"));
        }
        self.backends.check(&self.cluster)?;
        let mut planner = self.planner(edit, now)?;
        if !planner.takes(&checked) {
            return Ok(Confirming::Needs(MissingPrerequisite::Look(planner.images)));
        }
        let plan = planner.plan()?;
        if !consent.covers(&plan) {
            let present = planner.view_of(&plan);
            let moved = self.shown.moved(consent.hash, &present, self.history.events());
            return Err(Refusal { moved, ..stale("the hash does not match the current plan") });
        }
        guardrails::check(planner.demanded(&plan)?.as_ref(), source.typed.as_deref())?;
        let instead = (!consent.is_to(&plan)).then(|| Box::new(planner.view_of(&plan)));
        let taken = self.take_checked(edit, &plan, source, (planner.needs(&plan), checked), now)?;
        Ok(taken.telling(instead))
    }

    /// Takes `plan` unless something is to be supplied first.
    fn take_checked(
        &mut self,
        edit: &Edit,
        plan: &LifecyclePlan,
        source: &Requester,
        (needs, checked): (Needs, Checks),
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        if checked.is_at_hand || (needs.is_empty() && checked.images.locks().is_empty()) {
            return self.take(edit, plan, source, now).map(|done| Confirming::Done(Box::new(done)));
        }
        Ok(Confirming::Needs(MissingPrerequisite::Supply(checked.images, needs)))
    }

    /// Plans `edit` and confirms that very plan, once what it needs is at hand: for a file that applies itself.
    pub(crate) fn confirm_file(
        &mut self,
        edit: &Edit,
        source: &Requester,
        checked: Checks,
        now: Timestamp,
    ) -> Result<Confirming, Refusal> {
        self.backends.check_reload(&self.cluster)?;
        let mut planner = self.planner(edit, now)?;
        if !planner.takes(&checked) {
            return Ok(Confirming::Needs(MissingPrerequisite::Look(planner.images)));
        }
        let plan = planner.plan()?;
        guardrails::check(planner.demanded(&plan)?.as_ref(), source.typed.as_deref())?;
        self.take_checked(edit, &plan, source, (planner.needs(&plan), checked), now)
    }

    /// Plans `edit` and confirms that very plan: for what nobody is asked about. Its secrets are asked for before each
    /// effect, as always.
    pub(crate) fn confirm_own(
        &mut self,
        edit: &Edit,
        source: &Requester,
        now: Timestamp,
    ) -> Result<Confirmed, Refusal> {
        let plan = self.plan(edit, now)?;
        self.take(edit, &plan, source, now)
    }

    /// Makes what `edit` leads to the live shape under `plan`, and opens its operations.
    fn take(
        &mut self,
        edit: &Edit,
        plan: &LifecyclePlan,
        source: &Requester,
        now: Timestamp,
    ) -> Result<Confirmed, Refusal> {
        let digest = if let Edit::File { digest, .. } = edit { Some(digest.clone()) } else { None };
        let target = self.target(edit)?.with_origin(self.origin_after(edit));
        let target = Arc::new(self.keeping_failed_updates(edit, target));
        let mut commit = Commit { at: now, ..Commit::default() };
        let was_waiting = self.mode == Mode::ObserveOnly;
        if !closes_only(edit) {
            self.mode = Mode::Driving;
        }
        let reshaped = target.generation != self.shape.generation;
        let refiled = (digest.is_some() && digest != self.file_digest)
            || (target.origin() != self.shape.origin() && self.source.is_some());
        let settled = target.failed_updates().ne(self.shape.failed_updates());
        let old = std::mem::replace(&mut self.shape, target);
        if digest.is_some() {
            self.file_digest = digest;
        }
        if reshaped || refiled || settled {
            let who = Redacted::new(&source.who);
            (self.source, self.who) = (Some(source.face.into()), Some(who.as_str().into()));
            commit.shape = Some(ShapeRow {
                shape: Arc::clone(&self.shape),
                source: source.face.into(),
                who,
                plan: Some(plan.hash),
                file_digest: self.file_digest.clone(),
                at: now,
            });
        }
        if reshaped || !plan.is_empty() || matches!(edit, Edit::Recover { .. }) {
            commit.used_plan = Some(UsedPlan { hash: plan.hash, serial: self.counters.serial });
            self.counters.serial = self.counters.serial.next();
        }
        if reshaped {
            self.tell_shape(&old, plan.hash, source, now, &mut commit);
        }
        if !self.take_recovery(edit, plan.hash, source, &mut commit) {
            self.open_for(edit, plan, &old, &mut commit);
        }
        self.pause(edit, now, &mut commit);
        if was_waiting {
            self.mark_all();
        } else {
            self.mark_changed(&old);
        }
        Ok(Confirmed { generation: self.shape.generation, commit, instead: None })
    }

    fn tell_shape(
        &mut self,
        old: &ClusterShape,
        hash: PlanHash,
        source: &Requester,
        now: Timestamp,
        commit: &mut Commit,
    ) {
        let text = format!(
            "generation {} -> {} by {}, plan {}",
            old.generation,
            self.shape.generation,
            source.who,
            hash.short()
        );
        self.tell(Subject::Run, "shape", &text, now, commit);
    }
}

fn stale(message: &str) -> Refusal {
    let hint = "make the plan again, look at it, and confirm its new hash".to_owned();
    Refusal { hint: Some(hint), ..refuse(RefusalKind::Stale, message) }
}
