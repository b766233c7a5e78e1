//! Caches the containers that this process created and that have no helpers, which saves a listing
//! to prove ownership.
//!
//! The id and labels of a container never change, and its state is not cached. Dropping an entry
//! only costs a request.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};

use executor_docker_engine::container::{labels::Labels, listed::ListedContainer};

/// The name and labels that a container was created with.
#[derive(Clone, Debug)]
pub(crate) struct CreatedContainer {
    pub(crate) name: String,
    pub(crate) labels: Labels,
    /// True until the first start request.
    is_fresh: bool,
}

impl CreatedContainer {
    /// The container `id`, assumed to be running. Stopping one that has exited or is paused is
    /// harmless.
    pub(crate) fn assumed_running(self, id: &str) -> ListedContainer {
        ListedContainer {
            id: id.to_owned(),
            name: self.name,
            created: 0,
            labels: self.labels,
            runs: true,
            paused: false,
            is_unclear: false,
        }
    }
}

/// The cached containers, by id.
#[derive(Debug, Default)]
pub(crate) struct CreatedCache(Mutex<BTreeMap<String, CreatedContainer>>);

impl CreatedCache {
    pub(crate) fn note(&self, id: &str, name: String, labels: Labels) {
        self.all().insert(id.to_owned(), CreatedContainer { name, labels, is_fresh: true });
    }

    pub(crate) fn get(&self, id: &str) -> Option<CreatedContainer> {
        self.all().get(id).cloned()
    }

    /// Returns the container only on the first call, for its first start.
    pub(crate) fn take_fresh(&self, id: &str) -> Option<CreatedContainer> {
        let mut all = self.all();
        let created = all.get_mut(id)?;
        std::mem::take(&mut created.is_fresh).then(|| created.clone())
    }

    /// Drops a container that is gone or is getting a helper.
    pub(crate) fn forget(&self, id: &str) {
        self.all().remove(id);
    }

    /// Drops the containers that a listing lacks, since one that was removed from outside is never
    /// destroyed.
    pub(crate) fn retain(&self, listed: &BTreeSet<&str>) {
        self.all().retain(|id, _| listed.contains(id.as_str()));
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, CreatedContainer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
