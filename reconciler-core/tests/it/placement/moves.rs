//! Nodes that leave their location, and updates of placed groups.

use reconciler_core::{
    desired::{Amount, ClusterShape, SiteMark},
    plan::ChangeKind,
    reconcile::standing,
};

use super::fleet::{Fleet, Group, Host, file, name};
use crate::support::builders::{group, of};

const HOSTS: &[Host<'_>] = &[("a", "east", 3), ("b", "east", 3), ("c", "west", 3)];

fn surging(group: Group) -> Group {
    group.with(|it| {
        (it.policy.update.max_surge, it.policy.update.max_unavailable) =
            (Amount::Nodes(1), Amount::Nodes(0));
    })
}

fn marked(fleet: &Fleet, host: &str, mark: SiteMark) -> ClusterShape {
    fleet.shape.with_site_mark(&name("own"), host, Some(mark))
}

#[test]
fn a_drain_moves_nodes_within_the_update_budget() {
    for (web, least_ready) in [(Group::new("web", 6), 5), (surging(Group::new("web", 6)), 6)] {
        let mut fleet = Fleet::up(HOSTS, &[web]);
        fleet.change(marked(&fleet, "a", SiteMark::Cordoned));
        assert_eq!(fleet.created, 0);
        let drained = marked(&fleet, "a", SiteMark::Draining);
        assert!(!standing(&fleet.state, &drained).converged);
        let (plan, forecast) = fleet.plan(&drained);
        assert_eq!(
            plan.changes.iter().map(|it| it.kind).collect::<Vec<_>>(),
            [ChangeKind::Replace; 2]
        );
        assert_eq!((forecast.placed.len(), plan.blocked.len()), (2, 0));
        fleet.change(drained);
        assert_eq!(fleet.layout(), "b b c c b c");
        assert_eq!((fleet.created, fleet.least_ready), (2, least_ready));
        assert!(standing(&fleet.state, &fleet.shape).converged);
    }
}

#[test]
fn a_node_keeps_running_while_it_has_nowhere_to_go() {
    let mut fleet = Fleet::up(HOSTS, &[Group::new("web", 7)]);
    let drained = marked(&fleet, "a", SiteMark::Draining);
    assert!(fleet.plan(&drained).1.unplaced[0].is_hopeless);
    fleet.change(drained);
    assert_eq!(fleet.layout(), "b b c c b c a");
    assert!(of(&fleet.state, "web-6").is_ready());
    assert!(fleet.explain("web-6").contains("waiting for a place: own/a is drained"));
}

#[test]
fn data_is_left_behind_only_when_it_is_abandoned() {
    let db = Group::new("db", 3).with_data();
    let mut fleet = Fleet::up(HOSTS, std::slice::from_ref(&db));
    fleet.change(marked(&fleet, "a", SiteMark::Draining));
    fleet.apply(&file(HOSTS, &[db.in_zone("west")]));
    fleet.crash("db-0");
    assert_eq!(fleet.layout(), "a b c");
    assert!(standing(&fleet.state, &fleet.shape).converged);
    let abandoned = marked(&fleet, "a", SiteMark::Abandoned);
    assert_eq!(fleet.plan(&abandoned).1.left_behind.len(), 1);
    fleet.change(abandoned);
    assert_eq!(fleet.layout(), "c b c");
}

#[test]
fn nodes_leave_a_provider_or_a_zone_that_their_group_no_longer_allows() {
    let mut fleet = Fleet::up(&HOSTS[2..], &[Group::new("web", 4).overflowing()]);
    fleet.apply(&file(HOSTS, &[Group::new("web", 4)]));
    assert_eq!(fleet.layout(), "c c c a");
    fleet.apply(&file(HOSTS, &[Group::new("web", 4).in_zone("east")]));
    assert_eq!((fleet.layout().as_str(), fleet.least_ready), ("b a b a", 3));
}

#[test]
fn an_update_keeps_the_layout_and_can_roll_back_to_the_declared_spec() {
    let v2 = |it: Group| it.with(|it| it.spec.shape.image = Some("v2".into()));
    for web in [Group::new("web", 9), surging(Group::new("web", 5))] {
        let mut fleet = Fleet::up(HOSTS, std::slice::from_ref(&web));
        let before = fleet.layout();
        fleet.apply(&file(HOSTS, &[v2(web.clone())]));
        assert_eq!((fleet.layout(), fleet.created), (before, web.count as usize));
    }
    let web = surging(Group::new("web", 9));
    let mut fleet = Fleet::up(HOSTS, std::slice::from_ref(&web));
    let target = fleet.target(&file(HOSTS, &[v2(web.clone())]));
    let (_, forecast) = fleet.plan(&target);
    assert!(forecast.unplaced[0].is_surge && forecast.unplaced[0].is_hopeless);
    fleet.change(target);
    let prior = fleet.state.rollout(&group("web")).and_then(|it| it.prior.as_ref()).unwrap();
    assert_eq!((&*prior.spec, prior.revision), (&web.spec, web.spec.revision()));
}
