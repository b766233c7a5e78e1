//! The counters behind the driver's metrics.

use std::{collections::BTreeMap, sync::Arc};

use checkpoint::store::StoreStats;
use driver_protocol::PassView;

/// The upper bounds of the pass duration buckets, in microseconds.
pub const PASS_BOUNDS: [u64; 8] = [100, 500, 1_000, 5_000, 25_000, 100_000, 500_000, 2_500_000];

/// Totals since the driver started.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    pub passes: u64,
    pub micros: u64,
    pub facts: u64,
    pub transitions: u64,
    pub failures: u64,
    /// The number of passes in each bucket of `PASS_BOUNDS`. The counts are not cumulative.
    pub took: [u64; PASS_BOUNDS.len()],
    /// The journal's commit and sync statistics.
    pub store: StoreStats,
    /// The number of effects, by action.
    pub effects: Arc<BTreeMap<&'static str, u64>>,
}

impl Totals {
    /// Counts a pass and the effects that it sent.
    pub fn count(&mut self, pass: &PassView, effects: impl Iterator<Item = &'static str>) {
        add(&mut self.passes, 1);
        add(&mut self.micros, pass.micros);
        add(&mut self.facts, u64::from(pass.facts));
        add(&mut self.transitions, u64::from(pass.transitions));
        add(&mut self.failures, u64::from(pass.failures));
        let bucket = PASS_BOUNDS.iter().position(|bound| pass.micros <= *bound);
        if let Some(took) = bucket.and_then(|bucket| self.took.get_mut(bucket)) {
            add(took, 1);
        }
        for action in effects {
            add(Arc::make_mut(&mut self.effects).entry(action).or_default(), 1);
        }
    }
}

fn add(counter: &mut u64, by: u64) {
    *counter = counter.saturating_add(by);
}
