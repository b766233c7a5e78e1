//! The only place where intents become [`Durable`]. Stores call it after their sync.

use std::sync::Arc;

use reconciler_model::{
    durable::Durable,
    effect::Intent,
    id::{OperationId, StepId},
    resource::ResourceRecord,
};

use super::{
    resources::ResourceWrite,
    write::{Committed, Ticket},
};

/// Marks `intents` as written to disk.
pub fn seal(intents: Vec<Intent>) -> Vec<Durable<Intent>> {
    let seal_one = |intent: Intent| {
        let (operation, step, fence) = (intent.operation, intent.step, intent.fence);
        Durable::seal(intent, operation, step, fence)
    };
    intents.into_iter().map(seal_one).collect()
}

/// The intents for resources, from their submission until the driver takes them.
#[derive(Debug, Default)]
pub struct ResourceIntents {
    submitted: Vec<(Ticket, Arc<ResourceRecord>)>,
    durable: Vec<Durable<Arc<ResourceRecord>>>,
}

impl ResourceIntents {
    /// Notes the intents among the `writes` of a commit.
    pub fn submit(&mut self, ticket: Ticket, writes: &[ResourceWrite]) {
        for write in writes {
            if let ResourceWrite::Begin(record) = write {
                self.submitted.push((ticket, Arc::clone(record)));
            }
        }
    }

    /// Marks the intents of a commit as written to disk, or drops them if it failed.
    pub fn settle(&mut self, committed: &Committed) {
        for (_, record) in self.submitted.extract_if(.., |(of, _)| *of == committed.ticket) {
            let fence = record.pending.as_ref().map(|intent| intent.fence);
            if let Some(fence) = fence.filter(|_| committed.result.is_ok()) {
                let (operation, step) = (OperationId::new(0), StepId::new(0));
                self.durable.push(Durable::seal(record, operation, step, fence));
            }
        }
    }

    pub fn take(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        std::mem::take(&mut self.durable)
    }
}
