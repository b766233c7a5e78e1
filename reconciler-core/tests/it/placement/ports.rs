//! A host has one node on each fixed port. The fleet asserts that after every pass.

use proptest::prelude::*;
use reconciler_core::{
    desired::{ClusterShape, SiteMark, UpdateMode},
    reconcile::standing,
};

use super::fleet::{Fleet, Group, Host, file, name};
use crate::support::builders::of;

const HOSTS: &[Host<'_>] = &[("a", "east", 9), ("b", "east", 9), ("c", "west", 9)];
const PORT: &str = "80:80";

fn fixed(group: &'static str, count: u32) -> Group {
    Group::new(group, count).on_port(PORT)
}

fn updated(group: Group, version: usize) -> Group {
    group.with(|it| it.spec.shape.image = Some(format!("v{version}")))
}

fn is_converged(fleet: &Fleet) -> bool {
    standing(&fleet.state, &fleet.shape).converged
}

fn marked(fleet: &Fleet, host: &str, mark: SiteMark) -> ClusterShape {
    fleet.shape.with_site_mark(&name("own"), host, Some(mark))
}

#[test]
fn clashing_ports_are_kept_apart_in_one_pass_and_later() {
    let api = |port| Group::new("api", 2).on_port(port);
    let web = |port| Group::new("web", 2).on_port(port);
    let cases = [
        ("one group", vec![fixed("web", 3)], "a b c"),
        ("more nodes than hosts", vec![fixed("web", 4)], "a b c -"),
        ("the rest overflows", vec![fixed("web", 4).overflowing()], "a b c cloud"),
        ("two groups", vec![api(PORT), web(PORT)], "a b c -"),
        ("another port", vec![api(PORT), web("81:80")], "a b c a"),
        ("another protocol", vec![api(PORT), web("80:80/udp")], "a b c a"),
        ("other addresses", vec![api("10.0.0.1:80:80"), web("10.0.0.2:80:80")], "a b c a"),
        ("every address", vec![api("10.0.0.1:80:80"), web("*:80:80")], "a b c -"),
        ("no fixed port", vec![api(PORT), Group::new("web", 2)], "a b c a"),
    ];
    for (case, groups, layout) in cases {
        assert_eq!(Fleet::up(HOSTS, &groups).layout(), layout, "{case}");
        let mut fleet = Fleet::empty();
        let mut grown: Vec<_> =
            groups.iter().map(|it| it.clone().with(|it| it.count = 0)).collect();
        for (n, group) in groups.iter().enumerate() {
            for count in 1..=group.count {
                grown[n].count = count;
                fleet.apply(&file(HOSTS, &grown));
                fleet.restart_driver();
            }
        }
        assert_eq!(fleet.layout(), layout, "{case}, one node at a time");
    }
}

#[test]
fn an_update_or_a_crash_keeps_the_host_of_each_node() {
    for (count, layout) in [(2, "a b"), (3, "a b c")] {
        let mut fleet = Fleet::up(HOSTS, &[fixed("web", count)]);
        fleet.apply(&file(HOSTS, &[updated(fixed("web", count), 2)]));
        assert_eq!((fleet.layout().as_str(), fleet.least_ready), (layout, count - 1));
        assert_eq!(fleet.created, count as usize);
        fleet.crash("web-1");
        assert_eq!(fleet.layout(), layout);
        assert!(is_converged(&fleet));
    }
}

#[test]
fn nodes_that_share_a_host_part_when_they_get_one_port() {
    let mut fleet = Fleet::up(&HOSTS[..1], &[Group::new("api", 1), Group::new("web", 1)]);
    fleet.apply(&file(&HOSTS[..2], &[fixed("api", 1), fixed("web", 1)]));
    assert_eq!((fleet.layout().as_str(), fleet.created), ("b a", 2));
    assert!(is_converged(&fleet));
}

#[test]
fn a_port_passes_from_a_removed_group_to_a_new_one() {
    let mut fleet = Fleet::up(HOSTS, &[fixed("web", 3)]);
    fleet.apply(&file(HOSTS, &[fixed("api", 3)]));
    assert_eq!(fleet.layout(), "a b c");
    assert!(is_converged(&fleet));
}

#[test]
fn a_node_that_fits_nowhere_names_the_port_and_starts_on_a_new_host() {
    let (web, mut fleet) = ([fixed("web", 3)], Fleet::empty());
    assert!(fleet.plan(&fleet.target(&file(&HOSTS[..2], &web))).1.unplaced[0].is_hopeless);
    fleet.apply(&file(&HOSTS[..2], &web));
    let text = fleet.explain("web-2");
    let why = "a place: own/a has another node on port 80; own/b has another node on port 80";
    assert!(text.contains(why), "{text}");
    fleet.apply(&file(HOSTS, &web));
    assert_eq!((fleet.layout().as_str(), fleet.created), ("a b c", 1));
}

#[test]
fn a_node_without_a_place_keeps_the_port_from_no_other() {
    let groups = |web| [fixed("api", 1).in_zone("north"), web];
    let mut fleet = Fleet::up(HOSTS, &groups(fixed("web", 2)));
    fleet.apply(&file(HOSTS, &groups(updated(fixed("web", 2), 2))));
    assert_eq!((fleet.layout().as_str(), fleet.created), ("- a b", 2));
    assert!(of(&fleet.state, "web-0").is_ready() && of(&fleet.state, "web-1").is_ready());
}

#[test]
fn a_drain_needs_a_host_where_the_port_is_free() {
    let mut fleet = Fleet::up(HOSTS, &[fixed("web", 2), Group::new("worker", 1)]);
    fleet.change(marked(&fleet, "a", SiteMark::Draining));
    assert_eq!((fleet.layout().as_str(), fleet.least_ready), ("c b c", 2));
    let drained = marked(&fleet, "b", SiteMark::Draining);
    assert!(fleet.plan(&drained).1.unplaced[0].is_hopeless);
    fleet.change(drained);
    assert!(of(&fleet.state, "web-1").is_ready());
    assert!(fleet.explain("web-1").contains("own/c has another node on port 80"));
}

/// A file in which `cloud` has the host `site`, or no hosts, and `own` has only `a`.
fn on_two_providers(site: Option<&str>, web: Group) -> ClusterShape {
    let shape = file(&HOSTS[..1], &[web.overflowing()]);
    let mut settings = shape.run_settings().clone();
    let cloud = settings.placement.pools.get_mut(&name("cloud")).expect("a pool");
    cloud.sites.extend(site.map(|site| (site.into(), reconciler_core::desired::Site::default())));
    shape.with_run_settings(settings)
}

#[test]
fn a_group_on_two_providers_is_updated() {
    for (site, layout) in [(Some("b"), "a b"), (None, "a cloud")] {
        let mut fleet = Fleet::empty();
        fleet.apply(&on_two_providers(site, fixed("web", 2)));
        fleet.apply(&on_two_providers(site, updated(fixed("web", 2), 2)));
        assert_eq!((fleet.layout().as_str(), fleet.created), (layout, 2));
        assert!(is_converged(&fleet));
    }
}

#[test]
fn a_host_that_two_providers_list_has_the_port_once() {
    let mut fleet = Fleet::empty();
    fleet.apply(&on_two_providers(Some("a"), fixed("web", 2)));
    assert_eq!(fleet.layout(), "a -");
}

#[test]
fn groups_that_exchange_ports_are_blocked_by_their_budgets_until_one_is_recreated() {
    let other = |group, count| Group::new(group, count).on_port("81:80");
    let mut fleet = Fleet::up(HOSTS, &[fixed("api", 2), other("web", 2)]);
    let exchanged = fleet.target(&file(HOSTS, &[other("api", 2), fixed("web", 3)]));
    assert!(!fleet.plan(&exchanged).0.blocked.is_empty());

    let recreated = other("api", 2).with(|it| it.policy.update.mode = UpdateMode::Recreate);
    fleet.apply(&file(HOSTS, &[recreated, fixed("web", 3)]));
    assert!(is_converged(&fleet));
}

/// True if each group wants the port that the other has.
fn exchanges_ports(before: &ClusterShape, after: &ClusterShape) -> bool {
    let ports = |shape: &ClusterShape| -> Vec<_> {
        shape.groups().map(|group| group.spec.fixed_ports()).filter(|it| !it.is_empty()).collect()
    };
    matches!((&ports(before)[..], &ports(after)[..]), ([a, b], [c, d]) if a != b && a == d && b == c)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn every_edit_that_a_plan_accepts_converges(
        edits in prop::collection::vec([(0..3_u32, 0..3_usize, 2..4_usize), (0..4_u32, 0..3_usize, 2..4_usize)], 1..6),
    ) {
        let mut fleet = Fleet::empty();
        for [api, web] in edits {
            let group = |name, (count, port, version): (u32, usize, usize)| {
                updated(Group::new(name, count).on_port([PORT, "81:80", "auto"][port]), version)
            };
            let target = fleet.target(&file(HOSTS, &[group("api", api), group("web", web)]));
            let (plan, forecast) = fleet.plan(&target);
            let is_blocked = exchanges_ports(&fleet.shape, &target) && !plan.blocked.is_empty();
            if forecast.unplaced.is_empty() && !is_blocked {
                fleet.change(target);
                let slots: Vec<_> = fleet.records().map(|it| fleet.explain(&it.slot.to_string())).collect();
                prop_assert!(is_converged(&fleet), "{}", slots.join("\n"));
            }
        }
    }
}
