//! Containers that this very provider made, with nothing beside them: no listing is needed to know whose they are.
//!
//! Id and labels of a container never change. How it fares is not kept here, and to forget one only costs a question.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};

use super::labels::Labels;

/// What a container was made as.
#[derive(Clone, Debug)]
pub(crate) struct Made {
    pub(crate) name: String,
    pub(crate) labels: Labels,
    /// True until a start is asked for.
    is_fresh: bool,
}

/// The containers by their ids.
#[derive(Debug, Default)]
pub(crate) struct Lone(Mutex<BTreeMap<String, Made>>);

impl Lone {
    pub(crate) fn note(&self, id: &str, name: String, labels: Labels) {
        self.all().insert(id.to_owned(), Made { name, labels, is_fresh: true });
    }

    pub(crate) fn get(&self, id: &str) -> Option<Made> {
        self.all().get(id).cloned()
    }

    /// The container, for its first start alone.
    pub(crate) fn take_fresh(&self, id: &str) -> Option<Made> {
        let mut all = self.all();
        let made = all.get_mut(id)?;
        std::mem::take(&mut made.is_fresh).then(|| made.clone())
    }

    /// It is gone, or something is made beside it.
    pub(crate) fn forget(&self, id: &str) {
        self.all().remove(id);
    }

    /// Forgets what a listing lacks: nobody gives back what somebody else removed.
    pub(crate) fn keep(&self, listed: &BTreeSet<&str>) {
        self.all().retain(|id, _| listed.contains(id.as_str()));
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Made>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
