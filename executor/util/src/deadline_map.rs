//! A map whose entries expire. Finding the expired ones does not scan the others.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use tokio::time::Instant;

/// Values by key, each with a deadline.
#[derive(Debug)]
pub struct DeadlineMap<K, V> {
    values: BTreeMap<K, (Instant, V)>,
    /// The same keys, ordered by deadline.
    times: BTreeSet<(Instant, K)>,
}

impl<K: Ord + Clone, V> Default for DeadlineMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord + Clone, V> DeadlineMap<K, V> {
    pub const fn new() -> Self {
        Self { values: BTreeMap::new(), times: BTreeSet::new() }
    }

    /// Inserts `value` with the deadline `until`, replacing any entry for `key`.
    pub fn insert(&mut self, key: K, until: Instant, value: V) {
        self.remove(&key);
        self.times.insert((until, key.clone()));
        self.values.insert(key, (until, value));
    }

    pub fn remove(&mut self, key: &K) -> Option<(Instant, V)> {
        let (until, value) = self.values.remove(key)?;
        self.times.remove(&(until, key.clone()));
        Some((until, value))
    }

    /// Removes and returns the entries with keys in `range`.
    pub fn take_range(&mut self, range: RangeInclusive<K>) -> Vec<(Instant, V)> {
        let keys: Vec<K> = self.values.range(range).map(|(key, _)| key.clone()).collect();
        keys.iter().filter_map(|key| self.remove(key)).collect()
    }

    /// Removes and returns the values that have expired by `now`, earliest first.
    pub fn take_due(&mut self, now: Instant) -> Vec<V> {
        let mut due = Vec::new();
        while self.next_at().is_some_and(|at| at <= now) {
            let Some((_, key)) = self.times.pop_first() else { break };
            due.extend(self.values.remove(&key).map(|(_, value)| value));
        }
        due
    }

    /// Extends every deadline.
    pub fn postpone(&mut self, by: std::time::Duration) {
        for (key, (until, value)) in std::mem::take(self).values {
            self.insert(key, until + by, value);
        }
    }

    /// The earliest deadline.
    pub fn next_at(&self) -> Option<Instant> {
        self.times.first().map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn entries_expire_once_and_in_deadline_order() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let mut map = DeadlineMap::new();
        for (key, seconds) in [(1, 3), (2, 1), (3, 2), (4, 9)] {
            map.insert(key, at(seconds), key);
        }
        map.insert(2, at(4), 20);
        assert_eq!(map.remove(&3), Some((at(2), 3)));
        assert_eq!(map.next_at(), Some(at(3)));
        assert_eq!(map.take_due(at(2)), Vec::<i32>::new());
        assert_eq!(map.take_due(at(4)), [1, 20]);
        assert_eq!(map.take_range(1..=9), [(at(9), 4)]);
        assert_eq!(map.next_at(), None);
    }
}
