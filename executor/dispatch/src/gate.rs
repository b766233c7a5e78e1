//! Holds an effect back until its node is drained, or until the nodes that it lists have addresses.
//!
//! A waiting effect takes no permit, so it does not delay others, and its timeout has not begun.

use std::sync::{Arc, atomic::Ordering};

use executor_proxy::service::Services;
use executor_util::task;
use reconciler_model::effect::Intent;

use super::{dispatcher::Dispatcher, shared::Shared};

/// The most effects that wait without counting against the driver's permits. It bounds the queue
/// that forms when they all go on at once.
pub(super) const UNCOUNTED_MAX: usize = 256;

impl Dispatcher {
    /// Drains nodes through `services` before they are stopped, and fills the placeholders for
    /// addresses. Only the first call has an effect.
    pub fn set_services(&self, services: Services) {
        self.shared.services.get_or_init(|| services);
    }

    /// The services that were set.
    pub fn services(&self) -> Option<&Services> {
        self.shared.services.get()
    }

    /// True once after an effect began to wait, which frees the permit that the driver gave it.
    pub fn take_freed_permit(&self) -> bool {
        self.shared.has_freed_permit.swap(false, Ordering::SeqCst)
    }
}

impl Shared {
    /// Queues an effect that is counted as in flight, after any wait that it needs.
    pub(super) fn queue_after_gate(self: &Arc<Self>, intent: Arc<Intent>) {
        let Some(services) = self.services.get() else { return self.queue_effect(intent) };
        let wait = services.drain(&intent).or_else(|| services.peers(&intent));
        let Some(wait) = wait else { return self.queue_effect(intent) };

        // `queue_effect` rejects an unknown provider.
        let throttled = self.providers.get(&intent.provider).cloned();
        let Some(throttled) = throttled else { return self.queue_effect(intent) };
        tracing::debug!(slot = %intent.slot, "an effect waits for a drain or for addresses");

        // Beyond `UNCOUNTED_MAX`, an effect keeps its permit while it waits.
        let uncounted = Arc::clone(&self.uncounted).try_acquire_owned().ok();
        if uncounted.is_some() {
            throttled.in_flight.fetch_sub(1, Ordering::SeqCst);
            self.has_freed_permit.store(true, Ordering::SeqCst);
        }

        let shared = Arc::clone(self);
        task::spawn(async move {
            // Subscribe before the check, or a shutdown could begin unnoticed in between.
            let closing = shared.closing.notified();
            if !shared.is_closed() {
                tokio::select! {
                    biased;
                    () = wait => {}
                    () = closing => {}
                    () = shared.kills.requested(&intent.slot.group) => {}
                }
            }

            // Count the effect again, because `finish` takes it off.
            throttled.in_flight.fetch_add(usize::from(uncounted.is_some()), Ordering::SeqCst);
            if shared.is_closed() { shared.withdraw(&intent) } else { shared.queue_effect(intent) }
        });
    }
}
