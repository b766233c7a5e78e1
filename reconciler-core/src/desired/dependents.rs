//! Gates read backwards: who waits for a group, itself or through others (R168).

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use super::dependency::Gates;
use crate::id::GroupId;

/// The groups that wait for each one. Gates of different generations may form a circle here.
#[derive(Debug)]
pub(crate) struct Waiters<'a>(BTreeMap<&'a GroupId, Vec<&'a GroupId>>);

impl<'a> Waiters<'a> {
    /// Reads the gates of each group.
    pub(crate) fn of(gates: impl Iterator<Item = (&'a GroupId, &'a Gates)>) -> Self {
        let mut waiters: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, after) in gates {
            for on in after.keys() {
                waiters.entry(on).or_default().push(name);
            }
        }
        Self(waiters)
    }

    /// True without any gate.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// On each chain of those that wait for `group`, the first that `counts`.
    pub(crate) fn nearest(
        &self,
        group: &GroupId,
        counts: impl Fn(&GroupId) -> bool,
    ) -> BTreeSet<&'a GroupId> {
        let (mut found, mut met, mut open) =
            (BTreeSet::new(), BTreeSet::from([group]), vec![group]);
        while let Some(on) = open.pop() {
            for &name in self.0.get(on).into_iter().flatten().filter(|name| met.insert(name)) {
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
