//! Volumes that move to another host with their nodes.

use reconciler_core::{
    desired::{ClusterShape, ResourceSpec, SiteMark, VolumeAccess, VolumeMount, VolumeSpec},
    id::{ResourceId, ResourceName},
    observed::ProviderMetadata,
    reconcile::{resource_steps, standing},
    redact::Redacted,
    resource::{ResourceFact, ResourceState, ResourceStep},
    run_record::{Arrival, RunFact},
    time::Millis,
    volume_move::{self, MoveFailure, MoveRefusal, MoveRequest, Progress, Verdict},
};

use super::fleet::{Fleet, Group, Host, file, name};
use crate::support::builders::{FENCE, T0, slot};

const HOSTS: &[Host<'_>] = &[("a", "east", 4), ("b", "east", 4), ("c", "west", 4)];

pub(super) fn volume(text: &str) -> ResourceName {
    text.parse().expect("a volume name")
}

/// Three nodes with the volumes `data` and `dumps`.
pub(super) fn database() -> Group {
    let mounts = ["data", "dumps"].map(|text| VolumeMount::new(volume(text), None));
    Group::new("db", 3).with(|db| db.spec = db.spec.clone().with_volume_mounts(&mounts))
}

fn file_with(group: Group, host: &str) -> ClusterShape {
    let mut spec = VolumeSpec::new(name("own")).on_host(host);
    spec.access = VolumeAccess::Shared;
    ["data", "dumps"].into_iter().fold(file(HOSTS, &[group]), |shape, text| {
        shape.with_resource(volume(text), ResourceSpec::Volume(spec.clone()))
    })
}

/// Lets every step of a volume succeed, and then settles the nodes.
fn settle(fleet: &mut Fleet) {
    for (id, step) in resource_steps(&fleet.state, &fleet.shape, T0) {
        if let ResourceStep::Act(action, spec) = step {
            fleet.state.fold_resource(&id, ResourceFact::Began(action, spec, FENCE), T0);
            let done = ResourceFact::Finished(Ok(ProviderMetadata::default()));
            fleet.state.fold_resource(&id, done, T0);
        }
    }
    fleet.settle();
}

pub(super) fn on_a(group: Group) -> Fleet {
    let mut fleet = Fleet::empty();
    fleet.apply(&file_with(group, "a"));
    settle(&mut fleet);
    assert_eq!(running(&fleet), "a a a");
    fleet
}

pub(super) fn running(fleet: &Fleet) -> String {
    let nodes = fleet.records().filter(|node| node.may_run());
    nodes.filter_map(|node| node.spec.site()).collect::<Vec<_>>().join(" ")
}

fn begin(fleet: &Fleet, to: &str, is_restored: bool) -> Result<ClusterShape, MoveRefusal> {
    let request =
        MoveRequest { volume: volume("data"), to: to.into(), is_restored, abandon_data: false };
    volume_move::begin(&fleet.state, &fleet.shape, &request)
}

fn progress(fleet: &Fleet, waited: Millis) -> Progress {
    let open = fleet.shape.volume_moves.open.as_ref().expect("a move");
    volume_move::progress(&fleet.state, &fleet.shape, open, waited)
}

fn copy(fleet: &mut Fleet) {
    let open = fleet.shape.volume_moves.open.clone().expect("a move");
    fleet.shape = volume_move::finish(&mut fleet.state, &fleet.shape, &open, T0);
    settle(fleet);
}

fn finish(fleet: &mut Fleet) {
    copy(fleet);
    if let Some(arrival) = &fleet.state.run_record().arrival {
        assert_eq!(verdict(fleet, arrival), Verdict::Done);
        fleet.state.fold_run_record(RunFact::Arrival(None));
    }
}

fn verdict(fleet: &Fleet, arrival: &Arrival) -> Verdict {
    volume_move::judge_arrival(&fleet.state, &fleet.shape, arrival, Millis::from_secs(3_600))
}

/// Each record of a volume as `NAME on HOST`.
fn records(fleet: &Fleet) -> Vec<String> {
    let records = fleet.state.resources();
    records
        .map(|record| {
            let host = record.spec.as_volume().and_then(|spec| spec.site.as_ref()).expect("a host");
            format!("{} on {host}", record.id.name)
        })
        .collect()
}

#[test]
fn all_nodes_are_gone_before_the_copy_and_start_only_after_it() {
    let mut fleet = on_a(database());
    let target = begin(&fleet, "b", false).unwrap();
    let (_, forecast) = fleet.plan(&target);
    assert_eq!((forecast.placed.len(), forecast.left_behind.len()), (3, 0));
    fleet.shape = target;
    assert_eq!(progress(&fleet, Millis::ZERO), Progress::Wait);
    let too_long = Millis::from_secs(3_600);
    assert_eq!(progress(&fleet, too_long), Progress::Fail(MoveFailure::NodeStays(slot("db-0"))));

    settle(&mut fleet);
    assert_eq!((running(&fleet), progress(&fleet, too_long)), (String::new(), Progress::Copy));
    assert!(!standing(&fleet.state, &fleet.shape).converged);
    finish(&mut fleet);
    assert_eq!(running(&fleet), "b b b");
    assert_eq!(records(&fleet), ["data on b", "data-old-1 on a", "dumps on b", "dumps-old-1 on a"]);
    assert!(standing(&fleet.state, &fleet.shape).converged);
}

#[test]
fn old_copies_are_sealed_with_the_host_that_has_the_volume() {
    let seals = |fleet: &Fleet| -> Vec<String> {
        let seals = volume_move::seals(&fleet.state, &fleet.shape).into_iter();
        let of_data = seals.filter(|(_, seal)| seal.volume == volume("data"));
        of_data
            .map(|(_, seal)| format!("{} -> {}", seal.copy.site.unwrap(), seal.current))
            .collect()
    };
    let mut fleet = on_a(database());
    fleet.change(begin(&fleet, "b", false).unwrap());
    assert!(seals(&fleet).is_empty(), "the move may still fail");
    finish(&mut fleet);
    assert_eq!(seals(&fleet), ["a -> b"]);
    fleet.change(begin(&fleet, "c", false).unwrap());
    finish(&mut fleet);
    assert_eq!(seals(&fleet), ["a -> c", "b -> c"]);
}

#[test]
fn the_old_host_in_the_file_is_ignored_until_the_file_has_changed_it() {
    let mut fleet = on_a(database());
    fleet.change(begin(&fleet, "b", false).unwrap());
    finish(&mut fleet);
    let host_after = |fleet: &Fleet, host| {
        let target = fleet.target(&file_with(database(), host));
        target.volume(&volume("data")).unwrap().site.clone().unwrap()
    };
    assert_eq!([host_after(&fleet, "a"), host_after(&fleet, "c")], ["b", "c"]);
    fleet.shape = fleet.shape.clone().with_hosts_of_file(&file_with(database(), "b"));
    assert_eq!(host_after(&fleet, "a"), "a");
}

#[test]
fn the_nodes_return_to_their_data_after_a_failure_or_a_cancellation() {
    let mut fleet = on_a(database());
    fleet.change(begin(&fleet, "b", false).unwrap());
    assert!(matches!(begin(&fleet, "c", false), Err(MoveRefusal::OtherMove { .. })));
    fleet.change(begin(&fleet, "a", false).unwrap());
    assert_eq!(running(&fleet), "a a a");

    fleet.change(begin(&fleet, "b", false).unwrap());
    let open = fleet.shape.volume_moves.open.clone().unwrap();
    let why = Redacted::new("the disk is full");
    let undone = volume_move::fail(&mut fleet.state, &fleet.shape, &open, &[volume("data")], &why);
    fleet.change(undone);
    assert_eq!(running(&fleet), "a a a");
    assert_eq!(records(&fleet), ["data on a", "data-old-1 on b", "dumps on a"]);

    // The next try waits until its plan has deleted that copy.
    fleet.change(begin(&fleet, "b", false).unwrap());
    assert_eq!(progress(&fleet, Millis::ZERO), Progress::Wait);
}

#[test]
fn a_move_that_breaks_a_rule_or_leaves_data_behind_is_refused() {
    let fleet = on_a(database().in_zone("east"));
    assert!(matches!(begin(&fleet, "c", false), Err(MoveRefusal::Barred { .. })));
    assert_eq!(begin(&fleet, "nowhere", false), Err(MoveRefusal::UnknownHost));
    assert_eq!(begin(&fleet, "b", true), Err(MoveRefusal::NotLost("a".into())));
    let fleet = on_a(database().with_data());
    assert_eq!(begin(&fleet, "b", false), Err(MoveRefusal::SlotData(slot("db-0"))));
}

#[test]
fn a_deploy_of_a_group_that_is_moving_disturbs_the_move() {
    let mut fleet = on_a(database());
    fleet.change(begin(&fleet, "b", false).unwrap());
    let disturbs = |fleet: &Fleet, group| {
        let target = fleet.target(&file_with(group, "a"));
        volume_move::disturbed(&fleet.state, &fleet.shape, &target).is_some()
    };
    let changed = || database().with(|db| db.spec.boot.command.push("--new".into()));
    assert!(!disturbs(&fleet, database()));
    assert!(disturbs(&fleet, changed()));

    let moved = fleet.shape.volume_moves.open.clone().unwrap();
    fleet.shape = volume_move::finish(&mut fleet.state, &fleet.shape, &moved, T0);
    assert!(disturbs(&fleet, changed()), "the nodes may still go back");
    fleet.state.fold_run_record(RunFact::Arrival(Some(Arrival { moved, has_served: true })));
    assert!(!disturbs(&fleet, changed()));
}

#[test]
fn nodes_wait_until_every_volume_of_a_forgotten_host_is_restored() {
    let mut fleet = on_a(database());
    let own = name("own");
    fleet.state.fold_sites(&own, [("a".into(), Redacted::new("off"))].into(), T0);
    let target = fleet.shape.with_site_mark(&own, "a", Some(SiteMark::Abandoned));
    fleet.state.forget_volumes(&target, &own, "a", T0);
    fleet.state.forget_site(&own, "a", T0);
    assert!(!fleet.plan(&target).1.unplaced[0].is_hopeless);
    fleet.change(target);
    assert_eq!(begin(&fleet, "b", false), Err(MoveRefusal::Lost(volume("data"))));

    fleet.change(begin(&fleet, "b", true).unwrap());
    assert_eq!(progress(&fleet, Millis::ZERO), Progress::Finish);
    finish(&mut fleet);
    let dumps = ResourceId::volume(volume("dumps"));
    assert_eq!(fleet.state.resource(&dumps).unwrap().state, ResourceState::Lost);
    assert_eq!(running(&fleet), "");

    let request =
        MoveRequest { volume: dumps.name, to: "b".into(), is_restored: true, abandon_data: false };
    fleet.change(volume_move::begin(&fleet.state, &fleet.shape, &request).unwrap());
    finish(&mut fleet);
    assert_eq!(running(&fleet), "b b b");
    assert_eq!(records(&fleet), ["data on b", "dumps on b"]);
}

#[test]
fn nodes_that_do_not_get_ready_go_back_unless_a_writer_has_served() {
    let mut fleet = on_a(database());
    fleet.change(begin(&fleet, "b", false).unwrap());
    let open = fleet.shape.volume_moves.open.clone().unwrap();
    fleet.shape = volume_move::finish(&mut fleet.state, &fleet.shape, &open, T0);
    let arrival = fleet.state.run_record().arrival.clone().unwrap();
    assert_eq!(volume_move::seals(&fleet.state, &fleet.shape), []);
    let served = Arrival { has_served: true, ..arrival.clone() };
    assert!(matches!(verdict(&fleet, &served), Verdict::Stay(_)));

    let Verdict::GoBack(why) = verdict(&fleet, &arrival) else { panic!("no return") };
    fleet.state.fold_run_record(RunFact::Arrival(None));
    let next = volume_move::go_back(&mut fleet.state, &fleet.shape, &open, &why);
    fleet.change(next);
    assert_eq!(fleet.state.run_record().failed_moves.values().next(), Some(&why));
    assert_eq!(volume_move::seals(&fleet.state, &fleet.shape), []);
    assert_eq!(progress(&fleet, Millis::ZERO), Progress::Finish, "nothing is copied");
    copy(&mut fleet);
    assert_eq!(running(&fleet), "a a a");
    assert!(records(&fleet).contains(&"data-old-2 on b".to_owned()), "{:?}", records(&fleet));
}
