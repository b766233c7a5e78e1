//! The services that the components of the event loop share.

use std::sync::Arc;

use checkpoint::{
    local::paths::StatePaths,
    store::{Commit, ResourceWrite, Ticket},
};
use driver_controller::{Controller, clock::Clock};
use driver_mailbox::message::Message;
use executor_dispatch::{Dispatcher, supply::Verifier};
use executor_plugin::ResourceDirectory;
use reconciler_core::{
    effect::{Certainty, EffectFailure, FailureClass},
    redact::Redacted,
    resource::ResourceFact,
    time::Timestamp,
};
use tokio::sync::mpsc;

use super::{
    fact_queue::FactQueue, feature::Features, journal_writer::JournalWriter, work_state::WorkState,
};

/// Passed to a component that needs to read the state, start I/O, journal or report a fact.
pub struct Context {
    pub controller: Controller,
    pub dispatcher: Dispatcher,
    pub(crate) verifier: Verifier,
    pub journal: JournalWriter,
    pub facts: FactQueue,
    pub work: WorkState,
    pub features: Features,
    /// The resource records as of the last commit, shared with the providers.
    pub(crate) directory: ResourceDirectory,
    pub secrets: executor_secret::Secrets,
    /// Lets background work send its result to the event loop.
    pub mailbox: mpsc::UnboundedSender<Message>,
    pub clock: Clock,
    pub paths: StatePaths,
}

impl Context {
    pub fn now(&self) -> Timestamp {
        (self.clock)()
    }

    /// Asks for a pass if the last release has no stored result. One that changes no node has ended at
    /// once, and nothing else would start the pass that stores that.
    pub(crate) fn follow_release(&mut self) {
        let last = self.controller.shape().origin().releases.list.last();
        if last.is_some_and(|release| self.controller.cluster().result_of(release).is_none()) {
            self.facts.request_pass();
        }
    }

    /// Submits a commit that the controller has just built, with the resources that have changed.
    pub fn submit(&mut self, mut commit: Commit) -> Ticket {
        let features = self.features.all();
        self.controller.desired.store_migration(&mut commit);
        let mut resources = self.controller.take_resource_writes(&mut commit);
        if !resources.is_empty() {
            self.directory.replace(self.controller.cluster().resources().cloned());
        }
        let shape = self.controller.shape();
        if self.directory.live_shape().is_none_or(|known| !Arc::ptr_eq(&known, shape)) {
            self.secrets.set_public_names(shape);
            self.secrets.follow(shape);
            self.secrets.hide(executor_secret::written::in_shape(shape));
            if let Some(known) = self.directory.live_shape()
                && shape.origin().kept_logs.is_empty()
            {
                // The attempts of a new slot are numbered from the start, and would mix with the old ones.
                for slot in known.origin().slots_with_kept_logs() {
                    if self.controller.cluster().record(&slot).is_none() {
                        self.dispatcher.forget(&slot, self.controller.fence());
                    }
                }
            }
            let old = self.directory.live_shape();
            self.directory.set_shape(Arc::clone(shape));
            if let Some(old) = old {
                for feature in features.iter() {
                    feature.shape_changed(self, &old);
                }
            }
        }
        if !self.journal.keeps_resources() {
            self.refuse_intents(&resources);
            self.controller.store_history_in_shape(&mut commit);
        }
        resources.extend(self.controller.take_ledger_write(self.now()));
        resources.extend(self.controller.take_event_data(&commit));
        for feature in features.iter() {
            resources.extend(feature.submitting(self, &commit));
        }

        let ticket = self.journal.submit(commit, resources, self.controller.take_log_events());
        for feature in features.iter() {
            feature.submitted(self, ticket);
        }
        ticket
    }

    /// Fails the effects among `writes`, which can never become durable.
    fn refuse_intents(&mut self, writes: &[ResourceWrite]) {
        for write in writes {
            let ResourceWrite::Begin(record) = write else { continue };
            let message = Redacted::new("this driver's store cannot record resources");
            let (certainty, class) = (Certainty::Definite, FailureClass::Invalid);
            let fact = ResourceFact::Finished(Err(EffectFailure { certainty, class, message }));
            self.facts.push_resource(record.id.clone(), fact);
        }
    }
}
