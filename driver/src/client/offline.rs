//! A run without its driver: what the journal says, and what a plan would be, without changing anything.

use checkpoint::{
    local::paths::StatePaths,
    model::{event::EventRow, recovered::Recovered},
    sqlite::{reader, reader::Reader},
    store::OpenError,
};
use executor::secret::Secrets;
use reconciler_core::{
    fixture,
    fixture::Catalogue,
    id::{OperationId, PlanHash, RunName, Uuid},
    observed::NodeRecord,
    time::Timestamp,
};

use super::{
    offline_inspect::observe,
    offline_operations::{listed, operation_view, unread_view},
};
use crate::{
    backend::{ProviderGuards, Providers, check_declared},
    controller::{
        Controller, Setup,
        plan::{recent_plans, secrets},
        providers::ProviderInfo,
        restore::event_view,
        state::Mode,
    },
    options::Options,
    snapshot::{orphans, published::Snapshot},
    start::{StartError, build_providers},
    view::{
        Edit, EventView, PlanView, RecoveryView, Refusal, RefusalKind, ReleaseView,
        ShownOperationView, refusal::refuse,
    },
};

/// Why a run cannot be looked at.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    /// The journal cannot be read.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// A provider cannot be made.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The plan was refused.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// A run as its journal shows it.
pub struct Offline {
    recovered: Recovered,
}

impl Offline {
    /// Reads the journal; a run without one is empty.
    ///
    /// # Errors
    /// Fails if a journal is there and cannot be read.
    pub fn open(paths: &StatePaths) -> Result<Self, OfflineError> {
        match Reader::open(paths.dir()) {
            Ok(mut reader) => Ok(Self { recovered: reader.recovered()? }),
            Err(OpenError::Missing { .. }) => Ok(Self { recovered: Recovered::default() }),
            Err(error) => Err(error.into()),
        }
    }

    /// True if a driver has the run.
    ///
    /// # Errors
    /// Fails if the lock cannot be asked.
    pub fn is_driven(paths: &StatePaths) -> Result<bool, OfflineError> {
        Ok(reader::is_locked(paths.dir())?)
    }

    /// True if a plan with this hash was confirmed before.
    ///
    /// # Errors
    /// Fails if a journal is there and cannot be read.
    pub fn was_used(paths: &StatePaths, hash: PlanHash) -> Result<bool, OfflineError> {
        match Reader::open(paths.dir()) {
            Ok(reader) => Ok(reader.is_used(&hash)?),
            Err(OpenError::Missing { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// True if a plan with this hash was confirmed, and everything that it opened succeeded (R106).
    ///
    /// # Errors
    /// Fails if a journal is there and cannot be read.
    pub fn has_succeeded(paths: &StatePaths, hash: PlanHash) -> Result<bool, OfflineError> {
        match Reader::open(paths.dir()) {
            Ok(reader) => Ok(reader.is_used(&hash)? && reader.has_succeeded(&hash)?),
            Err(OpenError::Missing { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// True if nothing was ever journaled.
    pub fn is_blank(&self) -> bool {
        self.recovered.shape.is_none()
    }

    /// The run that the journal is about; nothing if nothing was ever journaled.
    pub fn identity(&self) -> Option<(RunName, Uuid)> {
        self.recovered.shape.as_ref().map(|row| (row.shape.run.clone(), row.shape.uuid))
    }

    /// What happened lately, a line each: of the run, and of a few slots and groups.
    pub fn news(&self) -> Vec<String> {
        recent_plans::news(self.recovered.events.iter().rev().map(event_view))
    }

    /// What the journal says, marked as unattended.
    pub fn published(&self, run: &RunName, uuid: Uuid, now: Timestamp) -> Snapshot {
        self.publish(self.state(self.given(run, uuid), false, now), now)
    }

    /// The path of the config file that was last applied, if the journal has one.
    pub fn applied_from(&self) -> Option<&str> {
        self.recovered.shape.as_ref()?.shape.origin().path.as_deref()
    }

    pub(crate) fn publish(&self, mut state: Controller, now: Timestamp) -> Snapshot {
        let remembered = orphans::remembered(&self.recovered);
        state.recall_orphans(remembered.iter().map(orphans::as_listed));
        Snapshot { remembered, ..Snapshot::unattended(&state, now) }
    }

    /// The fleet as text, a line per slot with everything that decides, and a remark on what each kind is.
    pub fn fleet_text(&self, run: &RunName, uuid: Uuid, now: Timestamp) -> String {
        let state = self.state(self.given(run, uuid), false, now);
        let catalogue = Catalogue::of(state.cluster(), [state.shape().as_ref()]);
        let kinds = catalogue
            .kinds()
            .map(|(name, kind)| format!("# {name}: {}\n", kind.spec.canon().redacted().write()));
        kinds.collect::<String>() + &fixture::print(state.cluster(), &catalogue, uuid)
    }

    /// What is open and recoverable, as the journal has it.
    pub fn recovery(&self, driven: bool) -> RecoveryView {
        listed(&self.recovered, driven)
    }

    /// One operation with its steps, open or closed, as far as history reaches.
    ///
    /// # Errors
    /// Fails if the journal cannot be read, and refuses a number that no operation has.
    pub fn operation(
        paths: &StatePaths,
        id: OperationId,
    ) -> Result<ShownOperationView, OfflineError> {
        let missing = || {
            let message = format!("there is no operation {id}, or it is history no more");
            let hint = Some("`levelhead recovery` lists what is open".to_owned());
            OfflineError::from(Refusal { hint, ..refuse(RefusalKind::Invalid, message) })
        };
        let reader = match Reader::open(paths.dir()) {
            Ok(reader) => reader,
            Err(OpenError::Missing { .. }) => return Err(missing()),
            Err(error) => return Err(error.into()),
        };
        let bad = reader.unreadable(id)?;
        if let Some(found) = reader.operation(id)? {
            let recovered = Self::open(paths)?.recovered;
            return Ok(ShownOperationView::Read(operation_view(&found, &bad, &recovered).into()));
        }
        let stands = reader.raw_operation(id)?;
        if stands.is_empty() {
            return Err(missing());
        }
        Ok(ShownOperationView::Unread(unread_view(id, &bad, stands).into()))
    }

    /// Every record that the journal has.
    pub fn records(&self) -> &[NodeRecord] {
        &self.recovered.records
    }

    /// Has `secrets` know, or know that it does not, what nodes of this run may show.
    pub fn expect_secrets(&self, secrets: &Secrets) {
        secrets::expect(&self.recovered, secrets);
    }

    /// Plans `edit` on a fresh look at every provider; takes no lock, writes nothing, and gives the hash that
    /// `apply` recomputes (R84).
    ///
    /// # Errors
    /// Fails if a provider cannot be made, and refuses an edit that makes no sense.
    pub async fn plan(&self, options: &Options, edit: &Edit) -> Result<PlanView, OfflineError> {
        let (providers, mut state) = self.checked_stand_in(options, true)?;
        observe(&mut state, options, &providers, |state| state.state().recovery_looks(edit)).await;
        state.providers().backends().check(state.cluster())?;
        let mut planner = state.prepare_plan(edit, (options.clock)())?;
        let mut found = Vec::new();
        for ask in planner.image_requests() {
            found.push(match providers.get(&ask.provider) {
                Some(provider) => provider.image(&ask).await,
                None => Ok(None),
            });
        }
        planner.set_images(found)?;
        for provider in state
            .providers()
            .providers_with_warnings(state.cluster())
            .iter()
            .filter_map(|it| providers.get(it))
        {
            planner.add_warnings(provider.warnings(options.uuid).await.unwrap_or_default());
        }
        Ok(planner.view()?)
    }

    /// Plans `edit` on what the journal says, without any look; such a plan says so, and confirms nothing (R83).
    ///
    /// # Errors
    /// Fails if a provider cannot be made, and refuses an edit that makes no sense.
    pub fn plan_unseen(&self, options: &Options, edit: &Edit) -> Result<PlanView, OfflineError> {
        let (_, mut state) = self.checked_stand_in(options, false)?;
        state.recall_orphans(orphans::remembered(&self.recovered).iter().map(orphans::as_listed));
        let view = state.prepare_plan(edit, (options.clock)())?.view()?;
        Ok(PlanView { offline: true, ..view })
    }

    /// What a release would come to after a fresh look; takes no lock and writes nothing. Nothing where the look changes
    /// what is held, which only a driver can write down.
    ///
    /// # Errors
    /// Fails if a provider cannot be made, and refuses as a driver would.
    pub async fn try_release(
        &self,
        options: &Options,
        subject: &str,
        confirm: Option<PlanHash>,
    ) -> Result<Option<ReleaseView>, OfflineError> {
        let (providers, mut state) = self.checked_stand_in(options, true)?;
        let subject = state.state().release_subject(subject)?;
        observe(&mut state, options, &providers, |state| state.state().release_looks(&subject))
            .await;
        state.providers().backends().check(state.cluster())?;
        let hash =
            |state: &Controller| Some(state.state().check_release(&subject, None).ok()?.hash);
        if hash(&state)
            != hash(&self.stand_in(options, &providers, ProviderGuards::default(), false))
        {
            return Ok(None);
        }
        Ok(Some(state.state().check_release(&subject, confirm)?))
    }

    /// The providers and the state of a driver with these options. Refuses options that strand leases.
    fn checked_stand_in(
        &self,
        options: &Options,
        doubt: bool,
    ) -> Result<(Providers, Controller), OfflineError> {
        check_declared(options, self.records())?;
        let (providers, backends) = build_providers(options, self.records(), false)?;
        let state = self.stand_in(options, &providers, backends, doubt);
        state.providers().backends().check(state.cluster())?;
        Ok((providers, state))
    }

    /// What a driver with these options would have in mind; with `doubt`, before its first look.
    pub(crate) fn stand_in(
        &self,
        options: &Options,
        providers: &Providers,
        backends: ProviderGuards,
        doubt: bool,
    ) -> Controller {
        self.expect_secrets(&options.secrets);
        let providers = ProviderInfo::new(options, providers, backends);
        let given = Setup { providers, ..self.given(&options.run, options.uuid) };
        self.state(given, doubt, (options.clock)())
    }

    /// What a driver would be told, without providers.
    fn given(&self, run: &RunName, uuid: Uuid) -> Setup {
        Setup {
            run: run.clone(),
            uuid,
            providers: ProviderInfo::default(),
            plan_fence: self.recovered.fence,
            mode: Mode::ObserveOnly,
        }
    }

    fn state(&self, given: Setup, doubt: bool, now: Timestamp) -> Controller {
        Controller::restore(given, self.recovered.clone(), doubt, now)
    }
}

/// Events of a run from its journal, oldest first: those after `after`, or the newest. A run without a journal has none.
///
/// # Errors
/// Fails if a journal is there and cannot be read.
pub fn events(
    paths: &StatePaths,
    after: Option<u64>,
    limit: u32,
) -> Result<Vec<EventView>, OfflineError> {
    let reader = match Reader::open(paths.dir()) {
        Err(OpenError::Missing { .. }) => return Ok(Vec::new()),
        reader => reader?,
    };
    let rows: Vec<EventRow> = reader.events(after, limit)?;
    Ok(rows.iter().map(event_view).collect())
}
