//! Sends standing orders to a host.

use executor_plugin::permit::Permit;
use executor_util::mutex::locked;
use reconciler_model::{id::Uuid, redact::Redacted, standing_order::Order};

use super::{
    host::{Host, RemoteProvider},
    session::finish,
};
use crate::wire::calls::{Call, Effect, SuppliedOrder, Supplies};

impl RemoteProvider {
    /// Returns false if the host has no orders from this driver.
    pub async fn renew_orders(&self, permit: &Permit, run: Uuid) -> Result<bool, Redacted> {
        // Each list of orders follows a renewal, so no stop between the two is missed.
        locked(&self.0.stopped).get_or_insert_default();
        let session = self.0.session(run, None).await.map_err(|failure| failure.message)?;
        let renewed = session.call(Call::RenewOrders(permit.fence()), Supplies::default()).await;
        renewed.map_err(|error| self.0.failure(error).message)
    }

    /// Replaces the host's orders. Calls must not overlap.
    pub async fn give_orders(
        &self,
        permit: &Permit,
        run: Uuid,
        orders: Vec<Order>,
    ) -> Result<(), Redacted> {
        let session = self.0.session(run, None).await.map_err(|failure| failure.message)?;
        let supply =
            |order: Order| SuppliedOrder { supplies: self.0.supplies(Some(&order.request)), order };
        let mut orders: Vec<_> = orders.into_iter().map(supply).collect();
        // The list may be older than a stop that has overtaken it. The lock keeps the calls in order.
        let begun = {
            let mut stopped = locked(&self.0.stopped);
            if let Some(stopped) = stopped.as_mut() {
                stopped.retain(|lease| orders.iter().any(|one| one.order.lease.id == *lease));
                orders.retain(|one| !stopped.contains(&one.order.lease.id));
            }
            session.begin(Call::GiveOrders(permit.fence(), orders), Supplies::default())
        };
        let given = async { finish(&mut begun?.receiver, |_, _| ()).await };
        given.await.map_err(|error| self.0.failure(error).message)
    }
}

impl Host {
    /// Remembers a stop, so that a list of orders which is already on its way cannot undo it.
    pub(super) fn note_stop_or_start(&self, effect: &Effect) {
        let mut stopped = locked(&self.stopped);
        let Some(stopped) = stopped.as_mut() else { return };
        if let Effect::Start(start) = effect {
            stopped.remove(&start.lease.id);
        }
        stopped.extend(effect.stopped_lease().cloned());
    }
}
