//! Applies deltas to a shared view without copying it each time.
//!
//! Readers hold the newest view, so it cannot be changed in place, and copying a large fleet's view
//! is expensive. By the next delta, readers have usually released the previous view. The cache then
//! reuses that one and applies the deltas that it missed.

use std::sync::Arc;

use driver_protocol::{RunDelta, RunView};

/// The number of deltas that the previous view may miss before a copy is cheaper than catching up.
const MISSED_MAX: usize = 8;

/// The newest view and the one before it.
#[derive(Debug, Default)]
pub(crate) struct ViewCache {
    newest: Option<Arc<RunView>>,
    /// The previous view and the deltas that it has missed.
    before: Option<(Arc<RunView>, Vec<RunDelta>)>,
}

impl ViewCache {
    /// Starts over from a full view.
    pub(crate) fn reset(&mut self, view: RunView) {
        (self.newest, self.before) = (Some(Arc::new(view)), None);
    }

    pub(crate) const fn newest(&self) -> Option<&Arc<RunView>> {
        self.newest.as_ref()
    }

    /// Applies a delta. Returns false if there is no view yet.
    pub(crate) fn apply(&mut self, delta: RunDelta) -> bool {
        let Some(mut newest) = self.newest.take() else { return false };
        if let Some(own) = Arc::get_mut(&mut newest) {
            // No reader holds it, so change it in place.
            if let Some((_, missed)) = &mut self.before {
                missed.push(delta.clone());
            }
            self.before = self.before.take().filter(|(_, missed)| missed.len() <= MISSED_MAX);
            delta.apply(own);
            self.newest = Some(newest);
            return true;
        }
        let unheld = |(view, missed): (_, Vec<RunDelta>)| Some((Arc::into_inner(view)?, missed));
        let mut next = match self.before.take().and_then(unheld) {
            Some((mut view, missed)) => {
                for delta in missed {
                    delta.apply(&mut view);
                }
                view
            }
            None => newest.as_ref().clone(),
        };
        delta.clone().apply(&mut next);
        (self.newest, self.before) = (Some(Arc::new(next)), Some((newest, vec![delta])));
        true
    }
}

#[cfg(test)]
mod tests {
    use reconciler_core::{
        id::{Generation, PassNumber, Uuid},
        time::Timestamp,
    };

    use super::*;
    use driver_protocol::{Difference, RunState, VIEW_SCHEMA, diff};

    fn view(pass: u64) -> RunView {
        RunView {
            schema: VIEW_SCHEMA,
            run: "demo".parse().unwrap(),
            uuid: Uuid::from_bytes([7; 16]),
            driver: None,
            generation: Generation::new(1),
            changed_by: None,
            changed_who: None,
            requested: None,
            autoscales: false,
            pass: PassNumber::new(pass),
            at: Timestamp::from_millis(pass),
            state: RunState::Converging,
            want: 3,
            ready: u32::try_from(pass % 4).unwrap(),
            due: None,
            ribbon_len: 8,
            file: None,
            groups: Vec::new(),
            nodes: Vec::new(),
            holds: Vec::new(),
            outstanding: Vec::new(),
            passes: Vec::new(),
            events: Vec::new(),
            orphans: Vec::new(),
            providers: Vec::new(),
            drift: Vec::new(),
        }
    }

    fn to(pass: u64) -> RunDelta {
        match diff(view(pass - 1), &view(pass)) {
            Difference::Changed(delta) => *delta,
            other @ (Difference::Still | Difference::Unrelated) => {
                panic!("pass {pass} changes something, not {other:?}")
            }
        }
    }

    #[test]
    fn held_views_never_change_and_the_newest_is_current() {
        let mut cache = ViewCache::default();
        assert!(!cache.apply(to(1)), "there is nothing to change yet");
        cache.reset(view(0));
        let mut held: Vec<(u64, Arc<RunView>)> = Vec::new();
        for pass in 1..60_u64 {
            if pass % 3 != 0 {
                held.push((pass - 1, Arc::clone(cache.newest().unwrap())));
            }
            // Readers release views early or late, and some views have no reader.
            held.retain(|(of, _)| of % 5 == 0 && of + 20 > pass || of + 2 > pass);
            if (30..45).contains(&pass) {
                held.clear();
            }
            assert!(cache.apply(to(pass)));
            assert_eq!(**cache.newest().unwrap(), view(pass));
            for (of, seen) in &held {
                assert_eq!(**seen, view(*of));
            }
        }
    }
}
