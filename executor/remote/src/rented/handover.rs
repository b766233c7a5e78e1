//! Passes a rented machine from one attempt to another.
//!
//! The plugin that rents knows a machine only by the attempt that it was created for, and nothing
//! changes at the backend. So calls to that plugin name the first attempt, and its listings are
//! translated back. The old node and its `{data}` are removed when the new node is created.

use executor_plugin::{EffectContext, NodeRef, Provider as _};
use reconciler_model::{
    effect::{EffectFailure, FailureClass, LeaseRevision, OwnedLease},
    id::Uuid,
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
};
use tokio::time::timeout;

use super::{
    logs,
    machine::{FormerNode, Inherited, Machine, Notes, Record},
    machines::Machines,
    workloads::not_prepared,
};

impl Machines {
    /// The machine of an attempt. Before its claim, the record is still that of its predecessor.
    pub(super) fn of_attempt(&self, attempt: Uuid, lease: &LeaseFacts) -> Option<Machine> {
        let own = self.get(attempt);
        if own.is_none() && lease.handle.get(ProviderMetadata::UNCLAIMED).is_some() {
            return self.of_lease(&lease.id, None);
        }
        own
    }

    /// `ctx` as the plugin that rents must see it.
    pub(super) fn for_renter(&self, ctx: &EffectContext, lease: &LeaseFacts) -> EffectContext {
        let machine = self.of_attempt(ctx.attempt.uuid, lease);
        let Some(machine) = machine.filter(|machine| machine.record.lease == lease.id) else {
            return ctx.clone();
        };
        let first = machine.record.rented_for();
        EffectContext { slot: first.slot, attempt: first.attempt, ..ctx.clone() }
    }

    /// `node` with the attempt that has rented its machine. The slot stays, for messages.
    pub(super) fn node_for_renter(&self, node: &NodeRef) -> NodeRef {
        let mut renamed = node.clone();
        if let Some(machine) = self.of_attempt(node.request.attempt.uuid, &node.lease)
            && machine.record.lease == node.lease.id
        {
            renamed.request.attempt = machine.record.rented_for().attempt;
        }
        renamed
    }

    /// Names the attempt that has the machine of `listed` now.
    pub(super) fn translate(&self, listed: &mut OwnedLease) {
        let Some(Machine { record, .. }) = self.of_lease(&listed.lease.id, None) else { return };
        let Some(inherited) = &record.inherited else { return };
        if inherited.rented_for.attempt.uuid != listed.attempt {
            return;
        }
        listed.slot = record.slot.clone();
        listed.attempt = record.attempt.uuid;
        listed.revision = Some(LeaseRevision::new(inherited.revision));
        listed.lease.handle = listed.lease.handle.listed(record.attempt.ordinal, None);
    }

    pub(super) async fn claim(&self, heir: &NodeRef) -> Result<(), Redacted> {
        let request = &heir.request;
        if self.get(request.attempt.uuid).is_some() {
            return Ok(());
        }
        let before = self.of_lease(&heir.lease.id, None).ok_or_else(|| not_prepared().message)?;
        let old = &before.record;
        if old.node.is_some()
            && timeout(logs::SAVE_TIME_MAX, logs::save(self, &before)).await.is_err()
        {
            tracing::debug!(slot = %old.slot, "the output of a machine was not saved whole");
        }
        let former = old.node.clone().map(|node| FormerNode { owner: old.owner(), node });
        let inherited = Inherited {
            rented_for: old.rented_for(),
            revision: request.revision,
            former: former.or_else(|| old.inherited.as_ref()?.former.clone()),
        };
        let record = Record {
            slot: request.slot.clone(),
            attempt: request.attempt,
            node: None,
            notes: Notes::default(),
            inherited: Some(inherited),
            ..Record::clone(old)
        };
        let replaced = self.replace(&before, record, request).await;
        replaced.map_err(|error| error.failure().message)
    }

    /// Removes the node that an earlier attempt has left, with its data. Installs and releases stay.
    pub(super) async fn remove_former_node(
        &self,
        ctx: &EffectContext,
        machine: &Machine,
    ) -> Result<Machine, EffectFailure> {
        let mut record = Record::clone(&machine.record);
        let former = record.inherited.as_mut().and_then(|inherited| inherited.former.take());
        let Some(FormerNode { owner, node }) = former else { return Ok(machine.clone()) };
        let of_former = EffectContext { slot: owner.slot, attempt: owner.attempt, ..ctx.clone() };
        match machine.connection.provider.destroy_lease(&of_former, &node).await {
            Err(failure) if failure.class != FailureClass::NotFound => return Err(failure),
            Ok(()) | Err(_) => {}
        }
        let remote = &machine.connection.remote;
        let deleted = async {
            let mut data = remote.list_data(ctx.run).await?;
            data.retain(|one| one.releases.is_none());
            remote.delete_data(ctx.run, data).await
        };
        deleted.await.map_err(|error| {
            let message =
                Redacted::new(&format!("cannot delete the data of the last node: {error}"));
            EffectFailure { message, ..not_prepared() }
        })?;
        self.save(record).await.map_err(|error| error.failure())
    }
}
