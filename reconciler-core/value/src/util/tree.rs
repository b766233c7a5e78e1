//! Collects into a `BTreeMap` or a `BTreeSet` with little machine code.
//!
//! `collect` sorts the items first, and compiles a copy of the sort for each call. That is worth it
//! only for thousands of items in a pass.

use alloc::collections::{BTreeMap, BTreeSet};

/// Adds [`collect_tree`](Self::collect_tree) to iterators.
pub trait CollectTree: Iterator + Sized {
    /// Like `collect`, but inserts the items one by one.
    fn collect_tree<T: Tree<Self::Item>>(self) -> T {
        let mut tree = T::default();
        for item in self {
            tree.add(item);
        }
        tree
    }
}

impl<I: Iterator> CollectTree for I {}

/// A map or a set. Unlike `Extend`, it has one type of item, so that the compiler can infer it.
pub trait Tree<Item>: Default {
    /// Inserts `item`, in place of one with the same key.
    fn add(&mut self, item: Item);
}

impl<K: Ord, V> Tree<(K, V)> for BTreeMap<K, V> {
    fn add(&mut self, (key, value): (K, V)) {
        self.insert(key, value);
    }
}

impl<T: Ord> Tree<T> for BTreeSet<T> {
    fn add(&mut self, item: T) {
        self.insert(item);
    }
}
