//! Compares the schedule of maintenance windows with a model that tries every moment.

use std::collections::BTreeSet;

use reconciler_core::{
    desired::{Disruption, Disruptions, Schedule, Window},
    reconcile::Wait,
    time::Millis,
};

use super::generator::Generator;
use crate::support::builders::at;

/// All generated windows have closed by this time.
const END: u64 = 30;

fn kinds(rng: &mut Generator) -> Disruptions {
    Disruption::ALL.into_iter().filter(|_| rng.one_in(2)).collect()
}

/// A window, and a time at which it opens.
fn opening(rng: &mut Generator) -> (Window, u64) {
    let mut window = Window::default();
    (window.length, window.allow) = (Millis::new(1 + rng.below(10)), kinds(rng));
    (window, rng.below(20))
}

/// Whether each of `kinds` is allowed by a window that has opened and not yet closed at `time`.
fn allows(openings: &[(Window, u64)], kinds: &Disruptions, time: u64) -> bool {
    let open =
        openings.iter().filter(|(it, start)| (*start..start + it.length.get()).contains(&time));
    kinds.is_subset(&open.flat_map(|(window, _)| window.allow.iter().copied()).collect())
}

#[test]
fn model_agrees_on_when_a_change_may_begin() {
    let mut seen = BTreeSet::new();
    for seed in 0..1_000 {
        let mut rng = Generator::new(seed);
        let openings: Vec<_> = (0..rng.below(6)).map(|_| opening(&mut rng)).collect();
        let (kinds, now) = (kinds(&mut rng), rng.below(20));
        let first = (now..END).find(|time| allows(&openings, &kinds, *time));
        let schedule = Schedule::new(openings.iter().map(|it| (&it.0, at(it.1))), at(now));
        assert_eq!(schedule.first_allowing(&kinds), first.map(at), "seed {seed}");
        let wait = (first != Some(now)).then(|| Wait::MaintenanceWindow { kinds: kinds.clone() });
        assert_eq!(schedule.wait_of(&kinds), wait, "seed {seed}");
        let one_is_enough = |time| openings.chunks(1).any(|one| allows(one, &kinds, time));
        seen.insert(match first {
            _ if kinds.is_empty() => "harmless",
            Some(time) if !one_is_enough(time) => "by several windows",
            Some(time) if time == now => "now",
            _ if now > 0 && allows(&openings, &kinds, now - 1) => "just closed",
            Some(_) => "later",
            None => "never",
        });
    }
    assert_eq!(
        seen,
        ["by several windows", "harmless", "just closed", "later", "never", "now"].into()
    );
}
