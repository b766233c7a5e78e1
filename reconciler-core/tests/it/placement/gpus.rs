//! Each node gets its own GPUs.

use reconciler_core::{
    desired::{Amount, GroupKind},
    observed::{DeviceMemory, GpuSurvey, NodeRecord},
};

use super::fleet::{Fleet, Group, Host, file, name};

const HOSTS: &[Host<'_>] = &[("a", "east", 9), ("b", "east", 9)];

fn needing(gpus: u32, group: &'static str, count: u32) -> Group {
    Group::new(group, count).with(|group| group.spec.shape.gpus = Some(gpus))
}

/// A file whose hosts have no `capacity`.
fn unlimited(groups: &[Group]) -> reconciler_core::desired::ClusterShape {
    let shape = file(HOSTS, groups);
    let mut settings = shape.run_settings().clone();
    for site in settings.placement.pools.values_mut().flat_map(|pool| pool.sites.values_mut()) {
        site.capacity = None;
    }
    shape.with_run_settings(settings)
}

fn found(devices: &[u32]) -> GpuSurvey {
    GpuSurvey::Found(devices.to_vec())
}

fn survey(fleet: &mut Fleet, [a, b]: [GpuSurvey; 2]) {
    fleet.state.expect_gpus(name("own"), false, None);
    fleet.state.fold_gpus(&name("own"), [(Some("a".into()), a), (Some("b".into()), b)].into());
}

fn up(surveys: [GpuSurvey; 2], groups: &[Group]) -> Fleet {
    let mut fleet = Fleet::empty();
    survey(&mut fleet, surveys);
    fleet.apply(&unlimited(groups));
    fleet
}

/// The host and the devices of each slot, or `-` if it waits.
fn layout(fleet: &Fleet) -> String {
    let word = |record: &NodeRecord| {
        let devices: String = record.spec.assigned_gpus().iter().map(u32::to_string).collect();
        if record.is_ready() {
            format!("{}{devices}", record.spec.site().unwrap_or("cloud"))
        } else {
            "-".to_owned()
        }
    };
    fleet.records().map(word).collect::<Vec<_>>().join(" ")
}

/// Reports the MiB in use on the devices of each host. Each has 24,000.
fn measure(fleet: &mut Fleet, [a, b]: [&[u64]; 2], is_listed: bool) {
    let device = |used: &u64| DeviceMemory { used_mib: *used, total_mib: Some(24_000), is_listed };
    let memory = [("a", a), ("b", b)]
        .map(|(host, used)| (Some(host.to_owned()), (0..).zip(used.iter().map(device)).collect()));
    fleet.state.fold_gpu_memory(&name("own"), Some(memory.into()));
}

fn job() -> Group {
    needing(1, "train", 1).with(|group| group.policy.kind = GroupKind::Job)
}

#[test]
fn node_gets_the_least_used_device_and_a_job_waits_if_that_is_over_half_full() {
    for (group, used, is_listed, expected) in [
        (job(), [23_900, 3], false, "a1"),
        (job(), [12_000, 23_900], false, "a0"),
        (job(), [12_001, 23_900], false, "-"),
        (job().overflowing(), [12_001, 23_900], false, "-"),
        (job(), [12_001, 23_900], true, "a0"),
        (needing(1, "web", 1), [12_001, 23_900], false, "a0"),
    ] {
        let mut fleet = Fleet::empty();
        survey(&mut fleet, [found(&[0, 1]), found(&[])]);
        measure(&mut fleet, [&used, &[]], is_listed);
        fleet.apply(&unlimited(&[group]));
        assert_eq!(layout(&fleet), expected, "{used:?}, listed: {is_listed}");
    }
}

#[test]
fn waiting_job_takes_the_first_device_that_another_program_leaves() {
    for (a, b, expected) in [(3, 20_000, "a0"), (20_000, 3, "b0")] {
        let mut fleet = Fleet::empty();
        survey(&mut fleet, [found(&[0]), found(&[0])]);
        measure(&mut fleet, [&[20_000], &[20_000]], false);
        fleet.apply(&unlimited(&[job()]));
        assert_eq!(layout(&fleet), "-");

        measure(&mut fleet, [&[a], &[b]], false);
        fleet.settle();
        assert_eq!(layout(&fleet), expected);
    }
}

#[test]
fn nodes_go_where_devices_are_free() {
    let (none, broken) = (|| GpuSurvey::Unsupported, GpuSurvey::Failed("no driver".into()));
    let cases = [
        ([found(&[0]), found(&[0, 1, 5])], needing(1, "web", 5), "a0 b0 b1 b5 -"),
        ([found(&[0]), found(&[0, 1, 2, 3])], needing(2, "web", 2), "b01 b23"),
        ([found(&[0]), none()], needing(1, "web", 2).overflowing(), "a0 cloud"),
        ([broken, found(&[0, 0, 1, 1])], needing(1, "web", 5), "b0 b1 b0 b1 -"),
        ([found(&[0, 0]), found(&[])], needing(2, "web", 1), "-"),
        ([none(), none()], needing(1, "web", 3), "a b a"),
    ];
    for (surveys, group, expected) in cases {
        assert_eq!(layout(&up(surveys, &[group])), expected);
    }
}

#[test]
fn nothing_is_rented_before_the_hosts_have_been_asked() {
    let mut fleet = Fleet::empty();
    fleet.state.expect_gpus(name("own"), false, None);
    fleet.apply(&unlimited(&[needing(1, "web", 2).overflowing()]));
    assert_eq!(layout(&fleet), "- -");
    survey(&mut fleet, [found(&[0]), found(&[0])]);
    fleet.settle();
    assert_eq!(layout(&fleet), "a0 b0");
}

#[test]
fn a_new_driver_knows_the_devices_in_use() {
    let surveys = || [found(&[0, 1, 2]), found(&[])];
    let mut fleet = up(surveys(), &[needing(1, "web", 2)]);
    fleet.restart_driver();
    survey(&mut fleet, surveys());
    fleet.apply(&unlimited(&[needing(1, "api", 1), needing(1, "web", 2)]));
    assert_eq!((layout(&fleet).as_str(), fleet.created), ("a2 a0 a1", 1));
    fleet.crash("web-1");
    assert_eq!(layout(&fleet), "a2 a0 a1");
}

#[test]
fn nodes_without_an_assignment_stay_and_count_as_the_first_devices() {
    let mut fleet = Fleet::empty();
    fleet.apply(&unlimited(&[needing(1, "web", 2)]));
    survey(&mut fleet, [found(&[0, 1]), found(&[0])]);
    fleet.apply(&unlimited(&[needing(1, "web", 3)]));
    assert_eq!((layout(&fleet).as_str(), fleet.created), ("a b a1", 1));
}

#[test]
fn a_plan_finds_a_surge_without_a_spare_device() {
    let fleet = up([found(&[0]), found(&[])], &[needing(1, "web", 1)]);
    let surging = needing(1, "web", 1).with(|group| {
        group.spec.role = "new".into();
        group.policy.update.max_surge = Amount::Nodes(1);
        group.policy.update.max_unavailable = Amount::Nodes(0);
    });
    let stuck = fleet.plan(&fleet.target(&unlimited(&[surging]))).1.unplaced.remove(0);
    assert!(stuck.is_surge && stuck.is_hopeless, "{stuck:?}");
    assert_eq!(stuck.what.as_str(), "GPUs on own/a (1 needed, 0 of 1 free; used by web-0)");
}

#[test]
fn a_waiting_trial_takes_the_first_free_device_on_any_host() {
    let trials = needing(1, "job", 4).with(|group| group.policy.kind = GroupKind::Job);
    let mut fleet = up([found(&[0]), found(&[0])], &[trials]);
    assert_eq!(layout(&fleet), "a0 b0 - -");
    for slot in ["job-1", "job-3"] {
        fleet.exit(slot, 0);
    }
    assert_eq!(layout(&fleet), "a0 b0 b0 b0");
}
