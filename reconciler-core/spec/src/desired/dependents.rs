//! Finds the groups that depend on a group, directly or transitively.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use super::dependency::Gates;
use crate::id::GroupId;

/// The reverse dependency graph. It may have cycles, because it can mix several generations.
#[derive(Debug)]
#[doc(hidden)]
pub struct Dependents<'a>(BTreeMap<&'a GroupId, Vec<&'a GroupId>>);

impl<'a> Dependents<'a> {
    /// Builds the graph from the gates of each group.
    pub fn of(gates: impl Iterator<Item = (&'a GroupId, &'a Gates)>) -> Self {
        let mut waiters: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, after) in gates {
            for on in after.keys() {
                waiters.entry(on).or_default().push(name);
            }
        }
        Self(waiters)
    }

    #[doc(hidden)]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The nearest group that satisfies `counts` on each chain of dependents of `group`.
    pub fn nearest(
        &self,
        group: &GroupId,
        counts: impl Fn(&GroupId) -> bool,
    ) -> BTreeSet<&'a GroupId> {
        let (mut found, mut seen, mut open) =
            (BTreeSet::new(), BTreeSet::from([group]), vec![group]);
        while let Some(on) = open.pop() {
            for &name in self.0.get(on).into_iter().flatten().filter(|name| seen.insert(name)) {
                if counts(name) {
                    found.insert(name);
                } else {
                    open.push(name);
                }
            }
        }
        found
    }
}
