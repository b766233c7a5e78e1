//! Starts a task for each backup that the journal has as open, and journals its result.
//!
//! A driver that stops cancels its tasks. The backups stay open, so the next driver makes them.

use std::{collections::BTreeMap, sync::Arc};

use driver_api::mailbox::message::{BackedUp, Message};
use driver_controller::options::Options;
use reconciler_core::{
    desired::{Firings, RunEnd, RunOutcome, Scheduled},
    id::ResourceName,
    redact::Redacted,
    time::Timestamp,
};
use tokio::task::JoinSet;

use super::task::Task;
use crate::context::Context;

/// The backups that this driver is making.
pub(crate) struct Backups {
    options: Arc<Options>,
    /// A backup that began before this time was interrupted.
    since: Timestamp,
    /// Dropping a set cancels its task.
    running: BTreeMap<ResourceName, JoinSet<()>>,
}

impl Backups {
    pub(crate) fn new(options: &Options, now: Timestamp) -> Self {
        Self { options: Arc::new(options.clone()), since: now, running: BTreeMap::new() }
    }

    /// Starts the open backups that have no task, if their beginning is durable.
    pub(crate) fn poll(&mut self, cx: &Context) {
        let shape = cx.controller.shape();
        for (volume, settings) in &shape.run_settings().backups {
            let firings = shape.firings(&Scheduled::Backup(volume.clone()));
            let Some((firings, run)) = firings.zip(firings.and_then(Firings::open)) else {
                continue;
            };
            if self.running.contains_key(volume) || !cx.journal.is_idle() {
                continue;
            }
            let started = run.started.unwrap_or_default();
            let task = Task {
                options: Arc::clone(&self.options),
                shape: Arc::clone(shape),
                volume: volume.clone(),
                settings: settings.clone(),
                started,
                is_resumed: started < self.since,
            };
            let (number, mut archives) = (run.number, firings.archives.clone());
            let (volume, mailbox) = (volume.clone(), cx.mailbox.clone());
            self.running.entry(volume.clone()).or_default().spawn(async move {
                let result = task.run(&mut archives).await;
                let done = BackedUp { volume, number, result, archives };
                drop(mailbox.send(Message::BackedUp(Box::new(done))));
            });
        }
    }

    pub(crate) fn handle_result(&mut self, cx: &mut Context, done: BackedUp) {
        let BackedUp { volume, number, result, archives } = done;
        self.running.remove(&volume);
        let (outcome, detail) = match result {
            Ok(archive) => (RunOutcome::Succeeded, archive),
            Err(why) => (RunOutcome::Failed, why),
        };
        let end = RunEnd::new(cx.now(), outcome, Some(Redacted::new(&cx.secrets.cleaned(&detail))));
        if let Some(commit) = cx.controller.end_backup((&volume, number), end, archives) {
            cx.submit(commit);
        }
    }
}
