//! Access for the simulator, which steps the event loop itself and checks its state.

use std::{collections::BTreeSet, sync::Arc};

use driver_controller::{Controller, snapshot::published::Snapshot};
use driver_gateway::{Authority, Storage};
use driver_mailbox::message::{Message, StopReason};
use executor_plugin::ResourceHandler;
use reconciler_core::{id::RevisionDigest, observed::conditions::ConditionFact, time::Timestamp};
use tokio::sync::mpsc;

use super::state::EventLoop;
use crate::context::Context;

impl EventLoop {
    /// Replaces the transfer of outputs, which needs files and threads.
    pub fn set_transport(&mut self, transport: crate::Transport) {
        self.cx.work.transport = transport;
    }

    /// Makes it a driver with `[driver] host`, or one without.
    pub fn set_on_server(&mut self, is_on_server: bool) {
        self.cx.work.is_on_server = is_on_server;
    }

    /// Makes it ask its clusters what their resources lack.
    pub fn check_supports(&mut self) {
        self.work.register::<crate::work::supports::CheckSupports>();
    }

    /// Replaces the reading of the use of GPUs.
    pub fn set_gpu_reader(&mut self, reader: crate::GpuReader) {
        self.cx.work.gpu_reader = reader;
    }

    /// Replaces the work of backups, restores and deletions of slot data.
    pub fn set_data_worker(&mut self, worker: driver_data::Worker) {
        self.cx.work.data.worker = worker;
    }

    /// Replaces the copying of volumes between hosts, and the sealing of their old copies.
    pub fn set_copier(&mut self, copier: crate::Copier, sealer: crate::Sealer) {
        self.cx.work.sealer = sealer;
        self.cx.work.copier = copier;
    }

    /// Replaces the files of the gateways, and the authority that issues their certificates.
    pub fn set_gateway_io(&mut self, storage: Arc<dyn Storage>, authority: Arc<dyn Authority>) {
        let around = &mut self.cx.work.gateways.around;
        around.storage = storage;
        // Only the simulated hosts can reach each other.
        around.dial = |_| Box::pin(std::future::ready(false));
        around.authority = authority;
    }

    /// Replaces the proxies of services, which are processes. Call it before the first step.
    pub fn set_service_handler(&mut self, handler: Arc<dyn ResourceHandler>) {
        self.resources.set_service_handler(handler);
    }

    pub const fn controller(&self) -> &Controller {
        &self.cx.controller
    }

    /// Replaces the search for missing code, which needs files.
    pub fn set_missing_code(&mut self, revisions: BTreeSet<RevisionDigest>) {
        self.cx.controller.fold_condition(ConditionFact::MissingCode(revisions));
    }

    pub fn mailbox(&self) -> mpsc::UnboundedSender<Message> {
        self.cx.mailbox.clone()
    }

    pub fn now(&self) -> Timestamp {
        self.cx.now()
    }

    pub const fn stop_reason(&self) -> Option<StopReason> {
        self.stop
    }

    /// The cause of the next pass.
    pub const fn trigger(&self) -> &'static str {
        self.cx.facts.trigger()
    }

    pub const fn has_open_commits(&self) -> bool {
        !self.cx.journal.is_idle()
    }

    /// True if no slot, effect, commit or fact is outstanding.
    pub fn is_idle(&self) -> bool {
        let Context { controller, dispatcher, journal, facts, .. } = &self.cx;
        controller.worklist().is_empty()
            && dispatcher.in_flight() == 0
            && !self.resources.is_busy()
            && journal.is_idle()
            && facts.is_empty()
    }

    pub fn log_events(&mut self) {
        self.cx.journal.log_events();
    }

    /// A snapshot at `now` that counts as having work in progress.
    pub fn snapshot(&self, now: Timestamp) -> Snapshot {
        let mut snapshot = Snapshot::live(&self.cx.controller, self.publisher.driver(), now);
        snapshot.observed = self.first_round_over();
        snapshot.verifying |= self.reload.is_checking();
        snapshot
    }
}
