//! Where new nodes go, and why others wait.

use reconciler_core::{
    desired::{
        GroupKind, GroupSettings, JobSchedule, ResourceSpec, VolumeAccess, VolumeMount, VolumeSpec,
    },
    reconcile::standing,
};

use super::fleet::{Fleet, Group, Host, file, name};
use crate::support::builders::{T0, group, node_spec, of};

const HOSTS: &[Host<'_>] = &[("a", "east", 2), ("b", "east", 2), ("c", "west", 2)];

#[test]
fn nodes_go_where_the_rules_say() {
    let web = |count| Group::new("web", count);
    let spread = |it: Group, key: &str| it.with(|it| it.rules.spread = vec![key.into()]);
    let cases = [
        ("hosts fill evenly", vec![web(4)], "a b c a"),
        ("groups start on the emptiest host", vec![Group::new("api", 2), web(2)], "a b c a"),
        ("the rest overflows", vec![web(8).overflowing()], "a b c a b c cloud cloud"),
        ("the rest waits", vec![web(7)], "a b c a b c -"),
        ("labels are required", vec![web(3).in_zone("west").overflowing()], "c c -"),
        ("zones alternate", vec![spread(web(4), "zone")], "a c b c"),
        (
            "no label is the last resort",
            vec![spread(web(7).overflowing(), "zone")],
            "a c b c a b cloud",
        ),
        ("spread outranks the order", vec![spread(web(3).overflowing(), "provider")], "a cloud b"),
        (
            "the narrower group goes first",
            vec![Group::new("api", 4), web(2).in_zone("west")],
            "a b a b c c",
        ),
    ];
    for (case, groups, layout) in cases {
        assert_eq!(Fleet::up(HOSTS, &groups).layout(), layout, "{case}");
    }
}

#[test]
fn a_waiting_node_names_every_obstacle_and_starts_when_there_is_room() {
    let web = [Group::new("web", 5).in_zone("east")];
    let mut fleet = Fleet::empty();
    let (_, forecast) = fleet.plan(&fleet.target(&file(HOSTS, &web)));
    assert!(forecast.unplaced[0].is_hopeless);
    fleet.apply(&file(HOSTS, &web));
    let text = fleet.explain("web-4");
    for words in [
        "web-4: waiting for a place: own/a is full (nodes: 1 needed, 0 of 2 free); own/b is full",
        "rejected: own/c lacks the label zone = east",
    ] {
        assert!(text.contains(words), "{text}");
    }
    // It does not block a plan that leaves it waiting.
    assert!(!fleet.plan(&fleet.shape).1.unplaced[0].is_hopeless);
    fleet.apply(&file(&[HOSTS, &[("d", "east", 2)]].concat(), &web));
    assert_eq!((fleet.layout().as_str(), fleet.created), ("a b a b d", 1));
    assert_eq!(of(&fleet.state, "web-4").attempt.ordinal.get(), 1);
}

#[test]
fn a_location_that_reports_no_capacity_is_skipped_without_counting_a_failure() {
    let mut fleet = Fleet::empty();
    fleet.refusing = ["own/a", "own/b", "own/c"].map(String::from).into();
    let once = Group::new("web", 2).overflowing().with(|it| it.policy.restart.attempts = 1);
    fleet.apply(&file(HOSTS, &[once]));
    assert_eq!(fleet.layout(), "cloud cloud");
    assert!(standing(&fleet.state, &fleet.shape).converged);

    // If all refuse, the slot backs off and is held like any other.
    fleet.refusing.insert("cloud".into());
    fleet.apply(&file(HOSTS, &[Group::new("web", 3).overflowing()]));
    assert!(of(&fleet.state, "web-2").hold.is_some());
}

#[test]
fn adding_a_provider_or_a_host_replaces_no_node() {
    let mut fleet = Fleet::up(HOSTS, &[Group::new("web", 3)]);
    let cloud_first = Group::new("web", 4).with(|it| {
        it.rules.providers.insert(0, name("cloud"));
        it.spec.provider = name("cloud");
    });
    fleet.apply(&file(&[HOSTS, &[("d", "east", 2)]].concat(), &[cloud_first]));
    assert_eq!((fleet.layout().as_str(), fleet.created), ("a b c cloud", 1));
}

#[test]
fn room_that_is_being_freed_is_preferred_to_the_next_provider() {
    let groups = |old, new| [Group::new("new", new).overflowing(), Group::new("old", old)];
    let mut fleet = Fleet::up(HOSTS, &groups(6, 0));
    fleet.apply(&file(HOSTS, &groups(0, 6)));
    assert_eq!(fleet.layout(), "a b c a b c");
}

#[test]
fn slots_return_to_their_data() {
    let db = |count| [Group::new("db", count).with_data().overflowing()];
    let mut fleet = Fleet::up(&HOSTS[1..], &db(3));
    fleet.apply(&file(HOSTS, &db(3)));
    fleet.restart_driver();
    fleet.crash("db-2");
    assert_eq!((fleet.layout().as_str(), fleet.created), ("b c b", 1));

    fleet.apply(&file(HOSTS, &db(0)));
    fleet.restart_driver();
    fleet.state.fold_sites(&name("own"), [("c".into(), "timed out".to_owned().into())].into(), T0);
    let (_, forecast) = fleet.plan(&fleet.target(&file(HOSTS, &db(4))));
    assert!(!forecast.unplaced[0].is_hopeless);
    fleet.apply(&file(HOSTS, &db(4)));
    assert_eq!(fleet.layout(), "b - b a");
    assert!(fleet.explain("db-1").contains("a place next to its data: own/c is unreachable"));
    fleet.state.fold_sites(&name("own"), [].into(), T0);
    fleet.settle();
    assert_eq!(fleet.layout(), "b c b a");
}

#[test]
fn nodes_go_to_the_host_of_their_volumes() {
    let forecast = |volumes: &[&str], count| {
        let mounts: Vec<_> =
            volumes.iter().map(|it| VolumeMount::new(it.parse().unwrap(), None)).collect();
        let db = Group::new("db", count)
            .with(|it| it.spec = it.spec.clone().with_volume_mounts(&mounts));
        let shape =
            ["a", "b"].into_iter().fold(file(HOSTS, &[Group::new("api", 4), db]), |shape, host| {
                let mut volume = VolumeSpec::new(name("own"));
                (volume.access, volume.site) = (VolumeAccess::Shared, Some(host.into()));
                shape.with_resource(host.parse().unwrap(), ResourceSpec::Volume(volume))
            });
        Fleet::empty().plan(&shape).1
    };
    let places: Vec<_> = forecast(&["b"], 2).placed.iter().map(|(_, at)| at.to_string()).collect();
    assert_eq!(places, ["own/a", "own/c", "own/a", "own/c", "own/b", "own/b"]);
    for (volumes, count, words) in
        [(&["b"][..], 3, "own/b is full"), (&["a", "b"], 1, "both own/a and own/b")]
    {
        let unplaced = &forecast(volumes, count).unplaced[0];
        assert!(unplaced.is_hopeless && unplaced.what.as_str().contains(words), "{unplaced:?}");
    }
}

/// With a walk over the fleet for each node, this plan would take many minutes.
#[test]
fn ten_thousand_nodes_fill_their_hosts_evenly() {
    let names: Vec<_> = (0..20).map(|n| format!("h{n}")).collect();
    let hosts: Vec<_> = names.iter().map(|it| (it.as_str(), "east", 450)).collect();
    let fleet = Fleet::empty();
    let (_, forecast) = fleet.plan(&file(&hosts, &[Group::new("web", 10_000).overflowing()]));
    let counts: Vec<_> = forecast.nodes[&group("web")].values().copied().collect();
    assert_eq!(counts, [[1_000].as_slice(), &[450; 20]].concat());
}

#[test]
fn a_scheduled_job_does_not_push_other_nodes_away() {
    let hosts = [("a", "east", 9), ("b", "east", 9)];
    let mut settings = GroupSettings::default();
    settings.schedule = Some(JobSchedule::default());
    let nightly = Group::new("nightly", 1).with(|it| it.policy.kind = GroupKind::Job);
    let shape = file(&hosts, &[nightly, Group::new("web", 1)]);
    let mut fleet = Fleet::empty();
    fleet.apply(&shape.with_settings(&group("nightly"), settings));
    assert_eq!(fleet.layout(), "a");
}

#[test]
fn a_node_that_is_replaced_in_place_does_not_arrive() {
    let hosts = [("a", "east", 9), ("b", "east", 9)];
    let fleet = Fleet::up(&hosts, &[Group::new("web", 2)]);
    let revised =
        Group::new("web", 3).with(|it| it.spec = node_spec("v2").placed(name("own"), None));
    let (_, forecast) = fleet.plan(&fleet.target(&file(&hosts, &[revised])));
    let arriving: Vec<_> = forecast.arriving.iter().map(|(slot, _)| slot.to_string()).collect();
    assert_eq!((forecast.placed.len(), arriving), (3, vec!["web-2".to_owned()]));
}
