//! Properties of placement over random sequences of edits, crashes and driver restarts.

use std::collections::BTreeMap;

use proptest::prelude::*;
use reconciler_core::{desired::SiteMark, placement::has_data, reconcile::standing};

use super::fleet::{Fleet, Group, file, name};

#[derive(Clone, Debug)]
enum Edit {
    Scale(usize, u32),
    Update(usize),
    Mark(usize, Option<SiteMark>),
    Crash(usize),
    RestartDriver,
}

fn edit() -> impl Strategy<Value = Edit> {
    let mark = prop::option::of(prop_oneof![Just(SiteMark::Cordoned), Just(SiteMark::Draining)]);
    prop_oneof![
        3 => (0..3_usize, 0..6_u32).prop_map(|(group, count)| Edit::Scale(group, count)),
        1 => (0..3_usize).prop_map(Edit::Update),
        2 => (0..3_usize, mark).prop_map(|(host, mark)| Edit::Mark(host, mark)),
        1 => (0..20_usize).prop_map(Edit::Crash),
        1 => Just(Edit::RestartDriver),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    /// The fleet itself asserts that no host is ever overfilled, and that no slot is overlooked.
    #[test]
    fn plans_predict_placement_and_data_stays_put(
        [a, b, c] in [1..4_u64, 1..4_u64, 1..4_u64],
        edits in prop::collection::vec(edit(), 1..12),
    ) {
        let hosts = [("a", "east", a), ("b", "east", b), ("c", "west", c)];
        let mut groups = [
            Group::new("api", 0).in_zone("east"),
            Group::new("db", 0).with_data().overflowing(),
            Group::new("web", 0).overflowing().with(|it| it.rules.spread = vec!["zone".into()]),
        ];
        let (mut fleet, mut homes) = (Fleet::up(&hosts, &groups), BTreeMap::new());
        for (n, edit) in edits.into_iter().enumerate() {
            let mut next = groups.clone();
            match edit {
                Edit::Scale(group, count) => next[group].count = count,
                Edit::Update(group) => next[group].spec.shape.image = Some(format!("v{}", n + 2)),
                Edit::Crash(nth) => {
                    let slot = fleet.records().nth(nth).map(|it| it.slot.to_string());
                    if let Some(slot) = slot { fleet.crash(&slot); }
                }
                Edit::RestartDriver => fleet.restart_driver(),
                Edit::Mark(..) => {}
            }
            let mut target = fleet.target(&file(&hosts, &next));
            if let Edit::Mark(host, mark) = edit {
                target = target.with_site_mark(&name("own"), hosts[host].0, mark);
            }
            let (plan, forecast) = fleet.plan(&target);
            prop_assert_eq!(&(plan, forecast.clone()), &fleet.plan(&target));
            if forecast.unplaced.iter().any(|it| it.is_hopeless) {
                continue;
            }
            groups = next;
            fleet.change(target);
            let converged = standing(&fleet.state, &fleet.shape).converged;
            prop_assert_eq!(converged, forecast.unplaced.is_empty(), "{}", fleet.layout());
            for (slot, location) in forecast.placed {
                prop_assert_eq!(fleet.state.record(&slot).and_then(|it| it.spec.location()), Some(location));
            }
            for record in fleet.records().filter(|it| !it.spec.awaits_place()) {
                let location = record.spec.location();
                prop_assert_eq!(record.spec.declared().revision(), record.revision);
                prop_assert!(record.slot.group.as_str() != "api" || record.spec.site() != Some("c"));
                if has_data(&fleet.shape, record) {
                    homes.entry(record.slot.clone()).or_insert_with(|| location.clone());
                }
                prop_assert_eq!(homes.get(&record.slot).unwrap_or(&location), &location);
            }
        }
    }
}
