//! Finds the journal that a directory belongs to.
//!
//! The released interfaces give a provider nothing but the path of its directory, so a process
//! keeps a table of the state directories that it has opened.

use std::{
    path::Path,
    sync::{Arc, Mutex},
};

use super::store::DocumentStore;
use crate::mutex::locked;

/// Of two stores for one directory, the later one applies.
static STORES: Mutex<Vec<Arc<dyn DocumentStore>>> = Mutex::new(Vec::new());

/// Detaches its store when it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Attachment(Arc<dyn DocumentStore>);

impl Drop for Attachment {
    fn drop(&mut self) {
        locked(&STORES).retain(|store| !Arc::ptr_eq(store, &self.0));
    }
}

/// Makes `store` the place of its directory's documents, for handles that are made from now on.
pub fn attach(store: Arc<dyn DocumentStore>) -> Attachment {
    locked(&STORES).push(Arc::clone(&store));
    Attachment(store)
}

/// Sets the store that `dir` has while no other is attached. Only the first call has an effect.
pub fn attach_default(dir: &Path, store: impl FnOnce() -> Arc<dyn DocumentStore>) {
    let mut stores = locked(&STORES);
    if !stores.iter().any(|store| store.dir() == dir) {
        stores.push(store());
    }
}

/// The store of the innermost attached directory that contains `dir`, and the path within it.
pub(super) fn find(dir: &Path) -> Option<(Arc<dyn DocumentStore>, &Path)> {
    let stores = locked(&STORES);
    let outer = stores.iter().filter_map(|it| Some((it, dir.strip_prefix(it.dir()).ok()?)));
    let (store, within) = outer.max_by_key(|(store, _)| store.dir().iter().count())?;
    Some((Arc::clone(store), within))
}
