//! Runs the event loop next to its watchers, and shuts it down.

use std::time::Duration;

use checkpoint::store::StoreError;
use driver_mailbox::{
    agent::ListenRequest,
    message::{Message, StopReason},
};
use driver_protocol::Refusal;
use executor_os::watch_file::watch_files;
use executor_util::task::SpawnBoxed as _;
use tokio::{sync::mpsc, task::JoinSet, time::Instant};

use super::state::EventLoop;
use crate::{autoscale::Sampler, journal_writer::journal_refusal};

/// How long a stopping driver waits for effects in flight. The next driver inspects the rest.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the providers of a run that is down may clean up. No later driver would finish that.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a stopping driver lets its features settle, such as gateways that lack their last table.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(8);
/// How often the config file is read if it cannot be watched, such as at the limit of inotify.
const FILE_POLL: Duration = Duration::from_secs(5);

/// The result of a graceful shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// The reason that the driver stopped.
    pub reason: StopReason,
    /// The number of effects that were still in flight. The next driver inspects their outcome.
    pub unfinished: usize,
}

/// The reason that a driver could not continue. Every effect that it dispatched is in the journal.
#[derive(Debug, thiserror::Error)]
pub enum DriveError {
    /// The journal failed.
    #[error("the journal failed, so the driver stopped; every action that it started is recorded")]
    Journal(#[source] StoreError),
}

impl EventLoop {
    /// Starts the tasks that report provider warnings, loads and changes of the config file.
    pub fn spawn_watchers(&self) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let mailbox = self.cx.mailbox.clone();
        let warn = move |name, warnings| drop(mailbox.send(Message::Warnings(name, warnings)));
        for follower in self.cx.dispatcher.follow_warnings(warn) {
            tasks.spawn_boxed(follower);
        }
        if let Some(sampler) = Sampler::new(&self.cx, self.base_dir.clone()) {
            tasks.spawn_boxed(sampler.run());
        }
        if let Some(files) = self.reload.files() {
            let mailbox = self.cx.mailbox.clone();
            drop(mailbox.send(Message::FileChanged));
            tasks.spawn_boxed(async move {
                let changed = || mailbox.send(Message::FileChanged).is_ok();
                if let Err(error) = watch_files(files, changed).await {
                    tracing::warn!(%error, "cannot watch the config file; reading it every 5 s");
                    while changed() {
                        tokio::time::sleep(FILE_POLL).await;
                    }
                }
            });
        }
        tasks
    }

    /// Returns the requests of the loop to listen for agents.
    pub fn listen_requests(&mut self) -> mpsc::UnboundedReceiver<ListenRequest> {
        let (sender, requests) = mpsc::unbounded_channel();
        self.agents.set_listener(sender);
        requests
    }

    /// Takes steps until the driver is stopped.
    ///
    /// # Errors
    /// Fails if the journal does.
    pub async fn run(&mut self) -> Result<Ended, DriveError> {
        self.begin();
        loop {
            if let Some(reason) = self.stop {
                // Its journal is of no use any more, and each second may cost a write.
                if self.cx.work.replaced_by.is_some() {
                    return Ok(Ended { reason, unfinished: self.cx.dispatcher.in_flight() });
                }
                return self.finish(reason).await;
            }
            let message = self.woken().await;
            self.step(message)?;
            if self.cx.journal.has_events_to_log() {
                // Let the dispatched effects start first: logging may be slow.
                tokio::task::yield_now().await;
                self.cx.journal.log_events();
            }
        }
    }

    /// Shuts down gracefully: waits briefly for effects in flight, and journals all that is known.
    pub async fn finish(&mut self, reason: StopReason) -> Result<Ended, DriveError> {
        // The proxies keep these tables until the next driver runs.
        if let Some(services) = self.cx.dispatcher.services() {
            services.flush().await;
        }
        self.finish_work().await?;
        // The dispatcher closes the providers, so the calls for resources end first.
        let unfinished_resources = self.resources.shutdown(STOP_TIMEOUT).await;
        self.inventory.retain_images(&self.cx);
        let is_last = reason == StopReason::Done && self.is_down();
        let limit = if is_last { CLEANUP_TIMEOUT } else { STOP_TIMEOUT };
        let unfinished = self.cx.dispatcher.shutdown(limit).await;
        self.cx.controller.stop_driving();
        if self.is_down() && !self.leaves_logs() {
            self.cx.secrets.clear_history();
        }
        let deadline = Instant::now() + STOP_TIMEOUT;
        loop {
            // The dispatcher reports intents that become durable only now as never started.
            self.poll_journal()?;
            let reported = self.cx.dispatcher.in_flight() <= unfinished;
            while let Ok(message) = self.inbox.try_recv() {
                self.handle_while_stopping(message);
            }
            let unwritten = !self.cx.facts.is_empty() || self.cx.controller.cluster().has_dirty();
            if unwritten && !self.cx.journal.has_barrier() {
                self.apply_facts();
                self.publish();
            }
            let written = self.cx.journal.is_idle() && self.cx.facts.is_empty();
            if (reported && written) || Instant::now() >= deadline {
                self.cx.journal.log_events();
                return Ok(Ended { reason, unfinished: unfinished + unfinished_resources });
            }
            self.cx.journal.flush();
            self.cx.journal.log_events();
            if let Ok(Some(message)) = tokio::time::timeout_at(deadline, self.inbox.recv()).await {
                self.handle_while_stopping(message);
            }
        }
    }

    /// Waits briefly for the features to settle, and then cancels all work.
    async fn finish_work(&mut self) -> Result<(), DriveError> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        loop {
            self.fold_work();
            self.start_work();
            if self.cx.features.all().iter().all(|feature| feature.is_settled(&self.cx)) {
                break;
            }
            self.cx.journal.flush();
            let message = tokio::time::timeout_at(deadline, self.inbox.recv()).await;
            let Ok(Some(message)) = message else {
                tracing::debug!("stopping, although a feature has not settled");
                break;
            };
            self.handle_while_stopping(message);
            self.poll_journal()?;
        }
        self.work.stop();
        Ok(())
    }

    /// True if `down` has removed every node.
    fn is_down(&self) -> bool {
        let controller = &self.cx.controller;
        let mut records = controller.cluster().groups().flat_map(|(_, group)| group.records());
        controller.shape().origin().down && !records.any(|record| record.may_own())
    }

    /// True if logs outlast `down`: those that `dev` keeps, and the access logs of gateways.
    fn leaves_logs(&self) -> bool {
        let shape = self.cx.controller.shape();
        !shape.origin().kept_logs.is_empty()
            || shape.services().any(|(_, service)| service.http.is_some())
    }

    /// Refuses every request that still waits, with the journal's error if there is one. Then ends every
    /// watch, and rejects further requests.
    pub fn close(&mut self, error: Option<&DriveError>) {
        let error = error.map(|DriveError::Journal(error)| error);
        let refusal = error.map_or_else(Refusal::driver_stopped, journal_refusal);
        self.cx.journal.abandon_replies(error);
        self.requests.refuse_all(&refusal);
        self.cx.work.preparations.refuse_all(&refusal);
        self.inbox.close();
        while let Ok(message) = self.inbox.try_recv() {
            if let Message::Request(request) | Message::Refreshed(request) = message {
                request.refuse(&refusal);
            }
        }
        self.publisher.close();
    }
}
