//! The rented machines of a provider, with their documents.
//!
//! An attempt has a request from its create until its node exists, and a record from the moment
//! that its SSH address is known.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard, Once, OnceLock},
};

use executor_plugin::{Provider as _, ProviderEnv, ResourceDirectory};
use executor_util::{
    documents::{Document, Documents},
    mutex::locked,
};
use reconciler_model::{
    effect::NodeRequest,
    id::Uuid,
    observed::{LeaseFacts, LeaseId, ProviderMetadata},
};

use super::machine::{Connection, Machine, Record, metadata};
use crate::link::{LinkError, SshOptions};

pub(super) struct Machines {
    pub(super) options: SshOptions,
    pub(super) env: ProviderEnv,
    documents: Documents,
    by_attempt: Mutex<BTreeMap<Uuid, Machine>>,
    loaded: Once,
    pub(super) resources: OnceLock<ResourceDirectory>,
}

impl Machines {
    pub(super) fn new(options: SshOptions, env: &ProviderEnv) -> Self {
        let (loaded, resources) = (Once::new(), OnceLock::new());
        let documents = Documents::of(&env.state_dir).folder("ssh/machines");
        Self {
            options,
            env: env.clone(),
            documents,
            by_attempt: Mutex::default(),
            loaded,
            resources,
        }
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<Uuid, Machine>> {
        self.loaded.call_once(|| {
            let all = self.documents.list().into_iter().flatten();
            let records = all.filter(|it| matches!(it.name.split_once('.'), Some((_, "record"))));
            let read = |it: Document| serde_json::from_slice::<Record>(&it.content).ok();
            let machines = records.filter_map(read).map(|it| (it.attempt.uuid, self.machine(it)));
            locked(&self.by_attempt).extend(machines);
        });
        locked(&self.by_attempt)
    }

    fn machine(&self, record: Record) -> Machine {
        let connection = Arc::new(Connection::new(&record, &self.options, &self.env));
        if let Some(resources) = self.resources.get() {
            connection.remote.set_resources(resources.clone());
        }
        Machine { record: Arc::new(record), connection }
    }

    /// Tells the driver to restart a crashed workload before it rents another machine, and that another
    /// attempt can have this one.
    pub(super) fn allow_restarts(&self, lease: &mut LeaseFacts) {
        let restarts = self.options.restarts_in_place.to_string();
        let entry = (ProviderMetadata::RESTARTS_IN_PLACE, restarts.as_str());
        lease.handle =
            metadata(lease.handle.iter().chain([entry, (ProviderMetadata::REUSABLE, "true")]));
    }

    pub(super) fn all(&self) -> Vec<Machine> {
        self.known().values().cloned().collect()
    }

    pub(super) fn get(&self, attempt: Uuid) -> Option<Machine> {
        self.known().get(&attempt).cloned()
    }

    /// The machine of a lease. If its document is missing, the record in `workload` replaces it.
    pub(super) fn of_lease(
        &self,
        lease: &LeaseId,
        workload: Option<&ProviderMetadata>,
    ) -> Option<Machine> {
        let known = self.known().values().find(|it| it.record.lease == *lease).cloned();
        known.or_else(|| {
            let record = Record::of(workload?)?;
            // The journal has the record, so nothing waits for this copy.
            self.documents.put_json_async(&name(record.attempt.uuid, "record"), &record).detach();
            Some(self.remember(record))
        })
    }

    /// Stores a record.
    pub(super) async fn save(&self, record: Record) -> Result<Machine, LinkError> {
        let attempt = record.attempt.uuid;
        if let Some(same) = self.get(attempt).filter(|known| *known.record == record) {
            return Ok(same);
        }
        let saved = self.documents.put_json_async(&name(attempt, "record"), &record);
        saved.await.map_err(|error| unwritable(&error))?;
        Ok(self.remember(record))
    }

    /// A machine whose address has changed gets new connections.
    fn remember(&self, record: Record) -> Machine {
        let attempt = record.attempt.uuid;
        let mut known = self.known();
        let machine = match known.get(&attempt).cloned() {
            Some(before) if before.record.target == record.target => {
                Machine { record: Arc::new(record), ..before }
            }
            Some(moved) => {
                moved.connection.remote.discard();
                self.machine(record)
            }
            None => self.machine(record),
        };
        known.insert(attempt, machine.clone());
        machine
    }

    /// Gives the machine `before` to the attempt of `record` and `request`, in one write.
    pub(super) async fn replace(
        &self,
        before: &Machine,
        record: Record,
        request: &NodeRequest,
    ) -> Result<(), LinkError> {
        let old = before.record.attempt.uuid;
        let new = record.attempt.uuid;
        let written = async {
            let changes = [
                (name(new, "record"), Some(serde_json::to_vec(&record)?)),
                (name(new, "request"), Some(serde_json::to_vec(request)?)),
                (name(old, "record"), None),
                (name(old, "request"), None),
            ];
            self.documents.write_async(changes).await
        };
        written.await.map_err(|error| unwritable(&error))?;
        let mut known = self.known();
        known.remove(&old);
        known.insert(new, Machine { record: Arc::new(record), ..before.clone() });
        Ok(())
    }

    /// Stores the lease that a machine has given its node.
    pub(super) async fn save_node(
        &self,
        machine: &Machine,
        node: LeaseFacts,
    ) -> Result<Machine, LinkError> {
        let saved =
            self.save(Record { node: Some(node), ..Record::clone(&machine.record) }).await?;
        drop(self.documents.remove_async(&name(saved.record.attempt.uuid, "request")).await);
        Ok(saved)
    }

    pub(super) async fn save_request(&self, request: &NodeRequest) -> Result<(), LinkError> {
        if self.get(request.attempt.uuid).is_some_and(|it| it.record.node.is_some()) {
            return Ok(());
        }
        self.documents
            .put_json_async(&name(request.attempt.uuid, "request"), request)
            .await
            .map_err(|error| unwritable(&error))
    }

    /// The request of an attempt whose node does not exist yet.
    pub(super) fn request(&self, attempt: Uuid) -> Option<NodeRequest> {
        self.documents.get_json(&name(attempt, "request")).ok()?
    }

    /// Closes the connections of an attempt whose machine is gone, and removes its documents.
    pub(super) async fn remove(&self, attempt: Uuid) {
        if let Some(machine) = self.get(attempt) {
            machine.connection.remote.discard();
            machine.connection.provider.close_tunnels().await;
            machine.connection.link.discard().await;
        }
        self.known().remove(&attempt);
        let removals = ["request", "record"].map(|kind| (name(attempt, kind), None));
        drop(self.documents.write_async(removals).await);
    }
}

fn name(attempt: Uuid, kind: &str) -> String {
    format!("{attempt}.{kind}")
}

fn unwritable(error: &io::Error) -> LinkError {
    LinkError::unreachable(format!("cannot record the machine: {error}"))
}
