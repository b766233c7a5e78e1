//! Connects the runner to the controller and the journal.

use std::sync::Arc;

use driver_config::delivered::Delivered;
use driver_controller::{MoveEnd, backend::Providers, options::Options};
use driver_gateway::{Disk, GatewayDriver, Hub, Issuers, Surroundings};
use driver_mailbox::message::Message;
use driver_work::{Basis, Driver, Mark, Runner};
use executor_plugin::permit::Permit;
use executor_proxy::service::Services;
use reconciler_core::{
    id::{Generation, GroupId},
    job::IdleWatch,
    observed::{
        answers::Reading,
        gateways::{CertificateFact, GatewayFact, Gateways, Machine},
    },
    time::Timestamp,
};
use tokio::sync::mpsc;

use super::{
    chores::Chores,
    data_tasks::DataTasks,
    deadlines::Deadlines,
    idle_gpus::{self, GpuReader, IdleGpus},
    journal_copies::Copies,
    preparations::Preparations,
    seals::{self, Sealer, Seals},
    staged_archives::StagedArchives,
    standing_orders::{Given, StandingOrders},
    transfer::{self, Transport},
    volume_moves::{self, Copier, VolumeMoves},
};
use crate::context::Context;

/// The inputs of work that are not in the controller.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct WorkState {
    pub(crate) options: Arc<Options>,
    /// The driver's start.
    pub(super) since: Timestamp,
    /// True while the driver decides about nodes: it has observed them, and is not paused or stopping.
    pub(crate) is_supervising: bool,
    /// True for a run with `[driver] host`. Only its hosts restart services.
    pub(crate) is_on_server: bool,
    pub(crate) given_orders: Given,
    /// Set by a result that changes the snapshot without a pass.
    pub(crate) has_news: bool,
    /// Set by a result that may be a problem, which a command should report before it ends.
    pub(crate) has_new_condition: bool,
    pub(crate) data: DataTasks,
    pub(crate) transport: Transport,
    pub(crate) copier: Copier,
    pub(crate) sealer: Sealer,
    pub(crate) gpu_reader: GpuReader,
    pub(super) idle_gpus: IdleWatch,
    /// The move of a volume that this driver follows, and since when.
    pub(super) move_since: Option<(Generation, Timestamp)>,
    /// The result of a move's copy, until it can be journaled.
    pub(super) move_end: Option<(Generation, MoveEnd)>,
    /// Since when this driver waits for the nodes of a move.
    pub(super) arrival_since: Option<Timestamp>,
    pub(crate) preparations: Preparations,
    pub(crate) gateways: Hub,
    pub(super) copies: Copies,
    pub(crate) provider_tests: driver_doctor::ProviderTests,
    /// The store of a leader on a server of `[driver]`.
    pub(crate) etcd: Option<checkpoint::etcd::Cluster>,
    /// True once the hosts were asked for the snapshots that the driver lacks.
    pub(super) has_fetched_code: bool,
    has_forgotten_hosts: bool,
    pub(super) told: super::expulsions::Told,
    pub(super) uploads: super::uploads::Uploads,
    /// The hosts that have not taken this driver's last orders.
    pub(crate) refusing: std::collections::BTreeSet<Machine>,
    /// When a host has refused this driver for a newer one.
    pub(crate) superseded_at: Option<Timestamp>,
    /// The answer of a host that knows this driver to be replaced.
    pub(crate) replaced_by: Option<reconciler_core::run_record::Expulsions>,
    pub(super) revocations: super::revocations::Revocations,
}

impl WorkState {
    pub(crate) fn new(
        options: &Options,
        providers: Providers,
        services: Services,
        mailbox: mpsc::UnboundedSender<Message>,
    ) -> Self {
        let state_dir = options.paths.dir().to_owned();
        let services_dir = options.paths.services();
        let gateways = Hub::new(Surroundings {
            run: options.uuid,
            services,
            providers,
            secrets: options.secrets.clone(),
            storage: Arc::new(Disk { state_dir: state_dir.clone(), services_dir }),
            authority: Arc::new(Issuers { state_dir }),
            dial: driver_gateway::dial_directly,
            wake: Arc::new(move || drop(mailbox.send(Message::Work))),
        });
        Self {
            options: Arc::new(options.clone()),
            since: (options.clock)(),
            is_supervising: false,
            is_on_server: Delivered::is_in(&options.base_dir),
            given_orders: Given::new(),
            has_news: false,
            has_new_condition: false,
            data: DataTasks::new(),
            transport: Arc::new(|permit, transfer| Box::pin(transfer::run(permit, transfer))),
            copier: Arc::new(|permit, copy| Box::pin(volume_moves::copy(permit, copy))),
            sealer: Arc::new(|permit, sealing| Box::pin(seals::seal(permit, sealing))),
            gpu_reader: Arc::new(idle_gpus::read),
            idle_gpus: IdleWatch::default(),
            move_since: None,
            move_end: None,
            arrival_since: None,
            preparations: Preparations::default(),
            gateways,
            copies: Copies::default(),
            provider_tests: driver_doctor::ProviderTests::default(),
            etcd: None,
            has_fetched_code: false,
            has_forgotten_hosts: false,
            told: super::expulsions::Told::new(),
            uploads: super::uploads::Uploads::new(),
            refusing: std::collections::BTreeSet::new(),
            replaced_by: None,
            superseded_at: None,
            revocations: Vec::new(),
        }
    }
}

/// Once is enough, because a change of a provider's hosts restarts the driver.
pub(crate) fn forget_former_hosts(cx: &mut Context) {
    if cx.work.has_forgotten_hosts || !cx.work.is_supervising || !cx.controller.is_driving() {
        return;
    }
    cx.work.has_forgotten_hosts = true;
    let providers = cx.work.gateways.around.providers.values();
    for sites in providers.filter_map(|provider| provider.sites()) {
        sites.forget_former();
    }
}

/// The runner with every kind of work.
pub(crate) fn runner(cx: &Context) -> Runner<Context> {
    let mailbox = cx.mailbox.clone();
    let mut runner = Runner::new(Arc::new(move || drop(mailbox.send(Message::Work))));
    runner.register::<Deadlines>();
    runner.register::<Chores>();
    runner.register::<super::uploads::ReportUploads>();
    runner.register::<IdleGpus>();
    runner.register::<DataTasks>();
    runner.register::<StagedArchives>();
    runner.register::<VolumeMoves>();
    runner.register::<Seals>();
    runner.register::<Preparations>();
    runner.register::<StandingOrders>();
    driver_gateway::register(&mut runner);
    super::revocations::register(&mut runner, cx);
    runner
}

impl Driver for Context {
    fn now(&self) -> Timestamp {
        (self.clock)()
    }

    fn mark(&mut self, basis: Basis) -> Option<Mark> {
        if basis == Basis::Records && self.controller.has_unwritten_records() {
            self.facts.request_pass();
            return None;
        }
        Some(self.journal.mark(basis))
    }

    fn permit(&self, mark: Mark) -> Option<Permit> {
        self.journal.permit(mark)
    }

    fn redact(&self, text: &str) -> String {
        self.secrets.cleaned(text)
    }
}

impl GatewayDriver for Context {
    fn hub(&self) -> &Hub {
        &self.work.gateways
    }

    fn hub_mut(&mut self) -> &mut Hub {
        &mut self.work.gateways
    }

    fn observed(&self) -> &Arc<Gateways> {
        self.controller.cluster().gateways()
    }

    fn is_adopting(&self) -> bool {
        self.controller.cluster().is_adopting(Self::now(self))
    }

    fn fold_gateway(&mut self, machine: &Machine, fact: GatewayFact) {
        self.work.has_news |= matches!(fact, GatewayFact::Removed);
        let before = self.observed().all().get(machine).cloned().unwrap_or_default();
        self.controller.fold_gateway(machine, fact);
        let after = self.observed().all().get(machine).cloned().unwrap_or_default();
        self.work.has_news |=
            after.health != before.health || after.is_stranded != before.is_stranded;
        // Nodes may wait for this gateway.
        let has_waiters = !self.controller.worklist().is_empty() || before.is_stranded;
        if has_waiters && before.may_serve_old_table() && after != before {
            self.facts.request_pass();
        }
    }

    fn fold_answers(&mut self, machine: &Machine, group: &GroupId, reading: Reading) {
        let before = self.controller.errors_of(group);
        if self.controller.fold_answers(machine, group, reading) {
            self.facts.request_pass();
        }
        self.work.has_news |= self.controller.errors_of(group) != before;
    }

    fn fold_certificate(&mut self, domain: &str, fact: CertificateFact) {
        self.controller.fold_certificate(domain, fact, Self::now(self));
    }

    fn report_certificate(&mut self, domain: &str) {
        if let Some(commit) = self.controller.record_certificate(domain, Self::now(self)) {
            self.submit(commit);
            self.work.has_news = true;
        }
    }
}
