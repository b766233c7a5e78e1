//! Compares placement with a naive model of the order that `docs/concepts/placement.md` describes.

use proptest::prelude::*;
use reconciler_core::desired::SiteMark;

use super::fleet::{Fleet, Group, Host, file, name};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Clone, Copy, Debug)]
struct Rules {
    needs_east: bool,
    spreads: bool,
    overflows: bool,
}

/// Places `count` nodes one after the other, and returns their hosts as a fleet's layout has them.
fn model(hosts: &[Host<'_>], closed: &[bool], rules: Rules, count: u32) -> String {
    let mut placed: Vec<(&str, &str)> = Vec::new();
    for _ in 0..count {
        let on_host = |host: &str| placed.iter().filter(|it| it.0 == host).count() as u64;
        let in_zone = |zone: &str| placed.iter().filter(|it| rules.spreads && it.1 == zone).count();
        let open = hosts.iter().zip(closed).filter(|((host, zone, most), is_closed)| {
            !**is_closed && on_host(host) < *most && (!rules.needs_east || *zone == "east")
        });
        let best =
            open.map(|(host, _)| *host).min_by_key(|it| (in_zone(it.1), on_host(it.0), it.0));
        // The cloud has no zone.
        let otherwise = if rules.overflows && !rules.needs_east { "cloud" } else { "-" };
        placed.push(best.map_or((otherwise, ""), |(host, zone, _)| (host, zone)));
    }
    placed.iter().map(|it| it.0).collect::<Vec<_>>().join(" ")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn model_agrees_on_the_host_of_each_new_node(
        sites in prop::collection::vec((any::<bool>(), 1..4_u64, prop::bool::weighted(0.2)), 1..=4),
        [needs_east, spreads, overflows] in any::<[bool; 3]>(),
        count in 1..8_u32,
    ) {
        let zone = |is_east| if is_east { "east" } else { "west" };
        let hosts: Vec<_> = NAMES.iter().zip(&sites).map(|(host, it)| (*host, zone(it.0), it.1)).collect();
        let closed: Vec<_> = sites.iter().map(|it| it.2).collect();
        let mut web = Group::new("web", count);
        web = if needs_east { web.in_zone("east") } else { web };
        web = if overflows { web.overflowing() } else { web };
        web.rules.spread.extend(spreads.then(|| "zone".to_owned()));
        let mut fleet = Fleet::empty();
        let mut target = fleet.target(&file(&hosts, &[web]));
        for (host, _) in NAMES.iter().zip(&closed).filter(|(_, is_closed)| **is_closed) {
            target = target.with_site_mark(&name("own"), host, Some(SiteMark::Cordoned));
        }
        fleet.change(target);
        let rules = Rules { needs_east, spreads, overflows };
        prop_assert_eq!(fleet.layout(), model(&hosts, &closed, rules, count));
    }
}
