//! Reads and plans a run that has no driver. Nothing here takes the run lock or writes the journal.

use checkpoint::{
    local::paths::StatePaths,
    model::{
        event::{EventDetails, EventRow},
        recovered::Recovered,
    },
    read_journal,
    sqlite::reader,
    store::OpenError,
};
use driver_controller::{
    Controller, Setup,
    backend::{Holdings, ProviderGuards, Providers, check_declared},
    options::Options,
    restore::event_view,
    snapshot::{orphans, published::Snapshot},
};
use driver_event_loop::providers::{StartError, build_providers};
use driver_planner::{
    plan::{recent_plans, secrets},
    providers::ProviderInfo,
    state::Mode,
};
use driver_protocol::{
    EventView, OperationHold, RecoveryView, Refusal, RefusalKind, ReleaseView, ShownOperationView,
    refusal::refuse, released,
};
use executor_secret::Secrets;
use reconciler_core::{
    cost::Ledger,
    fixture::{self, Catalogue},
    id::{OperationId, PlanHash, RunName, Uuid},
    observed::{EventKind, NodeRecord},
    resource::ResourceRecord,
    time::Timestamp,
};

use super::{
    change::PlanError,
    offline_inspect::observe,
    offline_operations::{holds, listed, operation_view, unread_view},
};

/// An error from reading or planning a run without a driver.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    /// The journal cannot be read.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// A provider cannot be built.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The plan was refused.
    #[error(transparent)]
    Refused(#[from] released::Refusal),
}

/// A run as recorded in its journal.
pub struct Offline {
    pub(super) recovered: Recovered,
    /// The data of the recovered events, if any of them is about an orphan.
    pub(super) event_details: EventDetails,
    resources: Vec<ResourceRecord>,
    ledger: Ledger,
    paths: StatePaths,
}

impl Offline {
    /// Reads the journal. A run without one is empty.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn open(paths: &StatePaths) -> Result<Self, OfflineError> {
        let (recovered, resources, ledger, event_details) = match read_journal(paths.dir()) {
            Ok(mut reader) => {
                let (recovered, resources) = reader.recovered_with_resources()?;
                let orphan = recovered.events.iter().find(|event| event.kind == EventKind::ORPHAN);
                let details = orphan.map(|first| reader.event_details(first.seq.saturating_sub(1)));
                (recovered, resources, reader.ledger()?, details.transpose()?.unwrap_or_default())
            }
            Err(OpenError::Missing { .. }) => Default::default(),
            Err(error) => return Err(error.into()),
        };
        Ok(Self { recovered, event_details, resources, ledger, paths: paths.clone() })
    }

    /// True if a driver holds the run lock.
    ///
    /// # Errors
    /// Fails if the lock cannot be checked.
    pub fn is_driven(paths: &StatePaths) -> Result<bool, OfflineError> {
        Ok(reader::is_locked(paths.dir())?)
    }

    /// True if a plan with this hash was already confirmed.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn was_used(paths: &StatePaths, hash: PlanHash) -> Result<bool, OfflineError> {
        match read_journal(paths.dir()) {
            Ok(reader) => Ok(reader.is_used(&hash)?),
            Err(OpenError::Missing { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// True if a plan with this hash was confirmed and all its operations succeeded.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn has_succeeded(paths: &StatePaths, hash: PlanHash) -> Result<bool, OfflineError> {
        match read_journal(paths.dir()) {
            Ok(reader) => Ok(reader.is_used(&hash)? && reader.has_succeeded(&hash)?),
            Err(OpenError::Missing { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// The desired state, unless the journal is blank.
    #[doc(hidden)]
    pub fn live_shape(&self) -> Option<&reconciler_core::desired::ClusterShape> {
        self.recovered.shape.as_ref().map(|row| &*row.shape).filter(|shape| !shape.is_blank())
    }

    /// True if no plan has taken effect yet.
    pub fn is_blank(&self) -> bool {
        self.live_shape().is_none()
    }

    /// The name and UUID of the run, or `None` if the journal is blank.
    pub fn identity(&self) -> Option<(RunName, Uuid)> {
        self.recovered.shape.as_ref().map(|row| (row.shape.run.clone(), row.shape.uuid))
    }

    /// The latest event of the run and of a few slots and groups, one per line.
    pub fn recent_events(&self) -> Vec<String> {
        recent_plans::recent_events(self.recovered.events.iter().rev().map(event_view))
    }

    /// Lists what may have made an earlier plan differ from the `present` one.
    #[doc(hidden)]
    pub fn likely_causes(&self, present: &driver_protocol::Plan) -> Vec<String> {
        recent_plans::likely_causes(present, self.recovered.events.iter().rev().map(event_view))
    }

    /// Returns the journaled state as a snapshot of an unattended run.
    pub fn published(&self, run: &RunName, uuid: Uuid, now: Timestamp) -> Snapshot {
        self.publish(self.state(self.setup(run, uuid), false, now), now)
    }

    /// The path of the config file that was last applied, if the journal has one.
    pub fn applied_from(&self) -> Option<&str> {
        self.recovered.shape.as_ref()?.shape.origin().path.as_deref()
    }

    pub(crate) fn publish(&self, mut state: Controller, now: Timestamp) -> Snapshot {
        let remembered = orphans::remembered(&self.recovered, &self.event_details);
        state.recall_orphans(remembered.iter().map(orphans::as_listed));
        Snapshot { remembered, ..Snapshot::unattended(&state, now) }
    }

    /// Prints the fleet in the fixture format: a comment for each kind of node, then a line for
    /// each slot with every input of the decider.
    pub fn fleet_text(&self, run: &RunName, uuid: Uuid, now: Timestamp) -> String {
        let state = self.state(self.setup(run, uuid), false, now);
        let catalogue = Catalogue::of(state.cluster(), [state.shape().as_ref()]);
        let kinds = catalogue.kinds().map(|(name, kind)| {
            format!(
                "# {name}: {}\n",
                kind.spec.with_stored_commands_redacted().canon().redacted().write()
            )
        });
        kinds.collect::<String>() + &fixture::print(state.cluster(), &catalogue, uuid)
    }

    /// Lists the open operations. `driven` says whether a driver is running.
    pub fn recovery(&self, driven: bool) -> RecoveryView {
        listed(&self.recovered, driven)
    }

    /// The holds that the open operation `id` lists.
    #[doc(hidden)]
    pub fn operation_holds(&self, id: OperationId) -> Vec<OperationHold> {
        let open = self.recovered.open_operations.iter().find(|open| open.row.id == id);
        open.map(|open| holds(&open.row, &self.recovered)).unwrap_or_default()
    }

    /// Returns an open or closed operation with its steps.
    ///
    /// # Errors
    /// Fails if the journal cannot be read, or if the operation does not exist or was pruned.
    pub fn operation(
        paths: &StatePaths,
        id: OperationId,
    ) -> Result<ShownOperationView, OfflineError> {
        Ok(Self::operation_with_holds(paths, id)?.0)
    }

    /// Like [`Self::operation`], with the holds that it lists.
    #[doc(hidden)]
    pub fn operation_with_holds(
        paths: &StatePaths,
        id: OperationId,
    ) -> Result<(ShownOperationView, Vec<OperationHold>), OfflineError> {
        let missing = || {
            let message = format!("operation {id} does not exist, or was pruned from the journal");
            let hint = Some("run `levelhead recovery` to list the open operations".to_owned());
            OfflineError::from(Refusal { hint, ..refuse(RefusalKind::Invalid, message) })
        };
        let reader = match read_journal(paths.dir()) {
            Ok(reader) => reader,
            Err(OpenError::Missing { .. }) => return Err(missing()),
            Err(error) => return Err(error.into()),
        };
        let bad = reader.unreadable(id)?;
        if let Some(found) = reader.operation(id)? {
            let recovered = Self::open(paths)?.recovered;
            let view = ShownOperationView::Read(operation_view(&found, &bad, &recovered).into());
            return Ok((view, holds(&found.row, &recovered)));
        }
        let columns = reader.raw_operation(id)?;
        if columns.is_empty() {
            return Err(missing());
        }
        Ok((ShownOperationView::Unread(unread_view(id, &bad, columns).into()), Vec::new()))
    }

    /// Every node record in the journal.
    pub fn records(&self) -> &[NodeRecord] {
        &self.recovered.records
    }

    #[doc(hidden)]
    pub fn holdings(&self) -> Holdings<'_> {
        Holdings { nodes: &self.recovered.records, resources: &self.resources }
    }

    /// Registers the secrets that this run's nodes may have received, so that `secrets` can redact
    /// their output, or withhold it if a secret cannot be read.
    pub fn expect_secrets(&self, secrets: &Secrets) {
        secrets.read_history(self.paths.dir());
        secrets::expect(&self.recovered, secrets);
    }

    /// Inspects the subject, and returns what a release would do. Returns `None` if the inspection
    /// changes the holds, which only a driver can journal.
    ///
    /// # Errors
    /// Fails if a provider cannot be built, or if a driver would refuse the release.
    pub async fn try_release(
        &self,
        options: &Options,
        subject: &str,
        confirm: Option<PlanHash>,
    ) -> Result<Option<ReleaseView>, OfflineError> {
        let (providers, mut state) = self.checked_controller(options, true)?;
        let subject = state.state().release_subject(subject)?;
        observe(&mut state, options, &providers, None, |state| {
            state.state().release_inspections(&subject)
        })
        .await;
        state.providers().backends().check(state.cluster())?;
        let hash =
            |state: &Controller| Some(state.state().check_release(&subject, None).ok()?.hash);
        if hash(&state)
            != hash(&self.controller(options, &providers, ProviderGuards::default(), false))
        {
            return Ok(None);
        }
        Ok(Some(state.state().check_release(&subject, confirm)?))
    }

    /// Builds the providers and the controller. Refuses options that would leave leases
    /// unreachable.
    pub(super) fn checked_controller(
        &self,
        options: &Options,
        take_over: bool,
    ) -> Result<(Providers, Controller), PlanError> {
        check_declared(options, self.holdings())?;
        let (providers, backends) = build_providers(options, self.holdings(), false)?;
        let state = self.controller(options, &providers, backends, take_over);
        state.providers().backends().check(state.cluster())?;
        Ok((providers, state))
    }

    /// The controller that a driver with these options would restore. With `take_over`, pending
    /// effects become ambiguous.
    pub(crate) fn controller(
        &self,
        options: &Options,
        providers: &Providers,
        backends: ProviderGuards,
        take_over: bool,
    ) -> Controller {
        self.expect_secrets(&options.secrets);
        let providers = ProviderInfo::new(options, providers, backends);
        let setup = Setup { providers, ..self.setup(&options.run, options.uuid) };
        self.state(setup, take_over, (options.clock)())
    }

    /// The setup of a controller without providers.
    fn setup(&self, run: &RunName, uuid: Uuid) -> Setup {
        Setup {
            run: run.clone(),
            uuid,
            providers: ProviderInfo::default(),
            plan_fence: self.recovered.fence,
            mode: Mode::ObserveOnly,
        }
    }

    fn state(&self, setup: Setup, take_over: bool, now: Timestamp) -> Controller {
        let journaled = (self.recovered.clone(), self.resources.clone(), self.ledger.clone());
        Controller::restore(setup, journaled, take_over, now)
    }
}

/// Returns up to `limit` events, oldest first: those after `after`, or else the newest. A run
/// without a journal has none.
///
/// # Errors
/// Fails if the journal exists and cannot be read.
pub fn events(
    paths: &StatePaths,
    after: Option<u64>,
    limit: u32,
) -> Result<Vec<EventView>, OfflineError> {
    let reader = match read_journal(paths.dir()) {
        Err(OpenError::Missing { .. }) => return Ok(Vec::new()),
        reader => reader?,
    };
    let rows: Vec<EventRow> = reader.events(after, limit)?;
    Ok(rows.iter().map(event_view).collect())
}
