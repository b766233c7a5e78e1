//! A change waits while no maintenance window allows it.

use reconciler_core::{
    desired::{Disruption, Disruptions, Schedule, Window},
    reconcile::Wait,
    time::Millis,
};

use crate::support::builders::at;

#[test]
fn a_change_waits_unless_an_open_window_allows_all_of_it() {
    let mut window = Window::default();
    (window.length, window.allow) = (Millis::new(100), [Disruption::Update].into());
    let table: [(_, &[Disruption], _); 6] = [
        (999, &[Disruption::Update], true),
        (1_000, &[Disruption::Update], false),
        (1_099, &[Disruption::Update], false),
        (1_100, &[Disruption::Update], true),
        (1_000, &[Disruption::Update, Disruption::Remove], true),
        (999, &[], false),
    ];
    for (now, kinds, waits) in table {
        let kinds: Disruptions = kinds.iter().copied().collect();
        let wait = Schedule::new([(&window, at(1_000))], at(now)).wait_of(&kinds);
        assert_eq!(wait, waits.then_some(Wait::MaintenanceWindow { kinds }), "at {now}");
    }
}
