//! The event loop's components, and the snapshot that is built from them.

use std::sync::Arc;

use driver_controller::{options::Options, snapshot::published::Snapshot};
use driver_mailbox::{
    handle::{Handle, Reach},
    message::{Message, StopReason},
    traces::ExportState,
};
use driver_sections::provider;
use driver_work::Runner;
use tokio::sync::mpsc;

use crate::{
    agents::registry::Agents,
    autoscale::Autoscaler,
    context::Context,
    inventory::{collect::Inventory, gpus::Surveyor},
    journal_pause::{JournalPause, Outage},
    log_sweep::LogSweep,
    one_offs::OneOffs,
    pacer::Pacer,
    preparations::Preparations,
    probes::run::Probes,
    problems::Problems,
    publisher::Publisher,
    reload::apply::Reload,
    requests::queue::RequestQueue,
    resources::runner::ResourceRunner,
    shutdown::MachineShutdown,
    store_health::StoreHealth,
    time_gap::LastRun,
};

/// A running driver.
pub struct EventLoop {
    pub cx: Context,
    /// Runs the work beside the steps. Each feature registers its kinds here.
    pub work: Runner<Context>,
    pub(super) inbox: mpsc::UnboundedReceiver<Message>,
    pub(super) inventory: Inventory,
    pub(super) gpus: Surveyor,
    pub(super) resources: ResourceRunner,
    pub(super) probes: Probes,
    pub(super) agents: Agents,
    pub(super) reload: Reload,
    pub(super) requests: RequestQueue,
    pub(super) one_offs: OneOffs,
    pub(super) autoscaler: Autoscaler,
    pub(super) publisher: Publisher,
    pub(super) pacer: Pacer,
    pub(super) log_sweep: LogSweep,
    pub(super) shutdown: MachineShutdown,
    pub(super) store: StoreHealth,
    pub(super) pause: JournalPause,
    pub(super) problems: Box<Problems>,
    pub(super) last_run: LastRun,
    /// True once the workloads from the journal are being watched.
    pub(super) adopted: bool,
    /// True once the first listings are folded. Until then, a record may call a stopped machine running.
    has_current_records: bool,
    pub(super) stop: Option<StopReason>,
    /// The directory of the config file.
    pub(super) base_dir: std::path::PathBuf,
    secrets: executor_secret::Secrets,
    cluster: Option<checkpoint::etcd::Cluster>,
    traces: Option<ExportState>,
    usage: std::sync::Arc<driver_mailbox::usage::sampler::UsageSampler>,
}

impl EventLoop {
    pub(crate) fn new(
        options: &Options,
        mut cx: Context,
        resources: ResourceRunner,
        inbox: mpsc::UnboundedReceiver<Message>,
    ) -> Self {
        let now = cx.now();
        Self {
            inventory: Inventory::new(&cx),
            gpus: Surveyor::new(options, &mut cx),
            resources,
            work: Runner::new(Arc::clone(&cx.work.wake)),
            probes: Probes::new(),
            agents: Agents::new(options.agents.clone(), options.paths.agents()),
            reload: Reload::new(options),
            requests: RequestQueue::default(),
            one_offs: OneOffs::default(),
            autoscaler: Autoscaler::default(),
            publisher: Publisher::new(&cx.controller, now),
            log_sweep: LogSweep::new(options.paths.clone()),
            shutdown: MachineShutdown::new(options.machine_local()),
            pacer: Pacer::new(options.pace),
            store: StoreHealth::default(),
            pause: JournalPause::default(),
            problems: Box::default(),
            last_run: LastRun::new(now),
            adopted: false,
            has_current_records: false,
            stop: None,
            base_dir: options.base_dir.clone(),
            secrets: options.secrets.clone(),
            usage: std::sync::Arc::default(),
            cluster: None,
            traces: None,
            cx,
            inbox,
        }
    }

    pub fn handle(&self) -> Handle {
        let dispatcher = &self.cx.dispatcher;
        let reach = Reach {
            paths: self.cx.paths.clone(),
            pulls: dispatcher.pulls(),
            access: dispatcher.access(),
            secrets: self.secrets.clone(),
            usage: std::sync::Arc::clone(&self.usage),
            cluster: self.cluster.clone(),
            traces: self.traces.clone(),
        };
        Handle::new(self.cx.mailbox.clone(), self.publisher.subscribe(), reach)
    }

    /// Makes the driver report its standbys.
    pub fn lead(&mut self, cluster: &checkpoint::etcd::Cluster) {
        self.cluster = Some(cluster.clone());
        if driver_config::delivered::Delivered::is_in(&self.cx.work.options.base_dir) {
            self.cx.work.etcd = Some(cluster.clone());
        }
    }

    /// See `Driver::with_preflight`.
    pub fn add_preflight(&self, check: Arc<dyn executor_plugin::Preflight>) {
        self.cx.verifier.add(Arc::clone(&check));
        self.cx.dispatcher.add_preflight(check);
    }

    /// See `Driver::watching`.
    pub fn watch(&mut self, path: std::path::PathBuf, inputs: driver_config::Inputs) {
        self.reload.watch(path, inputs);
    }

    /// See `Driver::asking_before_reloads`.
    pub const fn ask_before_reloads(&mut self) {
        self.reload.ask_first();
    }

    /// See `Driver::temporary`.
    pub fn mark_temporary(&self) {
        self.publisher.mark_temporary();
    }

    /// See `Driver::following_only_if_auto`.
    pub const fn follow_only_if_auto(&mut self) {
        self.reload.follow_only_if_auto();
    }

    /// See `Driver::planning_under`.
    pub const fn plan_under(&mut self, fence: reconciler_core::id::Fence) {
        self.cx.controller.plan_under(fence);
    }

    /// Watches the space and the responsiveness of the etcd cluster that has the journal.
    pub fn watch_store(&mut self, cluster: checkpoint::etcd::Cluster) {
        self.store = StoreHealth::of(cluster);
    }

    /// Makes later handles report on the export of traces.
    pub fn report_traces(&mut self, state: ExportState) {
        self.traces = Some(state);
    }

    /// Makes the next reload apply the config file again if the run was taken down.
    pub fn forget_file_if_down(&mut self) {
        self.cx.controller.forget_file_if_down();
    }

    /// True once the providers and resources have been observed. Nothing is decided before that.
    pub fn first_round_over(&self) -> bool {
        self.inventory.first_round_over() && self.resources.has_observed()
    }

    /// True while the journal cannot be written. Nothing is decided during that time.
    pub fn is_paused(&self) -> bool {
        self.pause.outage().is_some()
    }

    /// True while work in progress may still change the state without anyone acting.
    pub(super) fn is_in_progress(&self) -> bool {
        !self.first_round_over()
            || !self.cx.facts.is_empty()
            || self.inventory.inspecting().next().is_some()
            || self.gpus.is_running()
            || self.reload.is_pending()
            || self.cx.journal.has_barrier()
            || self.cx.facts.is_pass_requested()
            || self.cx.controller.cluster().has_dirty()
    }

    /// Tells the work whether the driver may act.
    fn update_activity(&mut self) {
        let goes_on = self.stop.is_none() && !self.shutdown.has_begun() && !self.is_paused();
        let may_act = goes_on && self.has_current_records;
        let work = &mut self.cx.work;
        work.is_supervising = may_act && self.cx.controller.is_driving();
        work.serves_clients = work.is_supervising || (may_act && work.has_client);
    }

    /// True while a command that ends would leave something undone.
    fn delays_exit(&self) -> bool {
        let controller = &self.cx.controller;
        self.work.delays_exit()
            || self.cx.features.all().iter().any(|feature| feature.delays_exit(&self.cx))
            || (controller.is_driving()
                && controller.cluster().run_record().stopped().next().is_some())
    }

    pub(super) fn poll_problems(&mut self) {
        let is_paused = self.is_paused();
        let is_informed = self.has_current_records || is_paused;
        if is_informed
            && self.cx.controller.is_driving()
            && !self.shutdown.has_begun()
            && self.problems.poll(&mut self.cx, is_paused)
        {
            self.publisher.mark_stale();
        }
    }

    /// Folds the results of the work beside the steps.
    pub(super) fn fold_work(&mut self) {
        self.update_activity();
        Preparations::poll(&mut self.cx);
        self.work.fold_results(&mut self.cx);
    }

    /// Starts the work that is due. Returns true if the last snapshot is out of date.
    pub(super) fn start_work(&mut self) -> bool {
        let delayed_exit = self.work.delays_exit();
        let mut has_new_status = false;
        for feature in self.cx.features.all().iter() {
            has_new_status |= feature.refresh(&mut self.cx);
        }

        self.has_current_records |= self.first_round_over() && self.cx.facts.is_empty();
        self.update_activity();
        crate::work_state::forget_former_hosts(&mut self.cx);
        self.work.start_due(&mut self.cx);
        let has_news = std::mem::take(&mut self.cx.work.has_news);
        has_news || has_new_status || delayed_exit != self.work.delays_exit()
    }

    /// Gives the proxies the present state. A step does so before the next one dispatches, so a drain
    /// sees the stop that it precedes.
    fn update_services(&self) {
        let controller = &self.cx.controller;
        let Some(services) = self.cx.dispatcher.services() else { return };
        if !controller.is_driving() {
            return;
        }
        let desired = Arc::clone(controller.shape());
        services.update(controller.fence(), controller.cluster().snapshot(), desired);
        if self.first_round_over() {
            services.stop_strays();
        }
    }

    pub fn publish(&mut self) {
        self.update_services();
        self.start_work();
        let controller = &self.cx.controller;
        self.inventory
            .list_standby_if(controller, |name| provider::is_used(name, controller.shape()));
        self.inventory.retain_images(&self.cx);
        let mut snapshot = Snapshot::live(controller, self.publisher.driver(), self.cx.now());
        snapshot.file = self.reload.view(controller.desired()).map(Arc::new);
        snapshot.has_waiting_plans = self.requests.has_plans();
        snapshot.warnings = Arc::clone(self.inventory.warnings());
        let outage = self.pause.outage().map(Outage::warning);
        snapshot.store_warning = outage.or_else(|| self.store.warning()).map(Arc::new);
        snapshot.totals.store = self.cx.journal.stats();
        snapshot.in_progress = self.is_in_progress();
        snapshot.unconfirmed = self.probes.unconfirmed();
        let awaits_probe = snapshot.unconfirmed.iter().any(|check| !snapshot.cannot_run(check));
        snapshot.verifying |= self.reload.is_pending() || self.delays_exit() || awaits_probe;

        // A driver that is paused from its start has not scheduled its probes yet.
        if controller.is_driving() && !self.adopted {
            let mut groups = controller.shape().groups();
            snapshot.verifying |= groups.any(|group| !group.policy.probes.is_empty());
        }

        snapshot.observed = self.first_round_over();
        for feature in self.cx.features.all().iter() {
            feature.publish(&self.cx, &mut snapshot);
        }
        self.publisher.publish(snapshot);
    }
}
