//! Generates a scenario from a seed: a fleet, a random subset of fault kinds, and timed inputs.

use reconciler_core::{
    desired::{GateCondition, GroupKind},
    effect::{CommandKind, FailureClass},
    time::Millis,
};

use super::{
    fleet::{ATTACHED_GROUP, PROVIDER_NAMES, RUN_SUBJECT, VOLUMES_SUBJECT},
    model::{CrashPoint, EffectFault, Group, Input, ListingFault, Scenario, Timed},
    rng::Rng,
};

/// The period in which inputs are scheduled, in milliseconds. The liveness phase follows.
pub(crate) const LENGTH_MS: u64 = 300_000;

/// Every fourth seed from this one on has a volume and networks. Seeded bugs use lower seeds.
const FIRST_WITH_RESOURCES: u64 = 128;

/// The kinds of input. Each scenario omits some, so that the others interact more often.
#[derive(Clone, Copy)]
enum Kind {
    Counts,
    Revisions,
    Power,
    Updates,
    Files,
    Releases,
    Effects,
    Listings,
    Inspections,
    Nodes,
    ForeignResources,
    Crashes,
    Drivers,
    Clocks,
    Disks,
}

const KINDS: [Kind; 15] = [
    Kind::Counts,
    Kind::Revisions,
    Kind::Power,
    Kind::Updates,
    Kind::Files,
    Kind::Releases,
    Kind::Effects,
    Kind::Listings,
    Kind::Inspections,
    Kind::Nodes,
    Kind::ForeignResources,
    Kind::Crashes,
    Kind::Drivers,
    Kind::Clocks,
    Kind::Disks,
];

/// Generates the scenario for a seed.
pub fn generate(seed: u64) -> Scenario {
    let mut rng = Rng::new(seed, "story");
    let has_resources = seed >= FIRST_WITH_RESOURCES && seed % 4 == 3;
    let groups = fleet(if has_resources { ATTACHED_GROUP } else { "db" }, &mut rng);
    let mut kinds: Vec<Kind> = KINDS.into_iter().filter(|_| !rng.one_in(2)).collect();
    kinds.extend([Kind::Effects, Kind::Counts, Kind::Nodes, Kind::Crashes]);
    let n = rng.between(6, 36);
    let mut last = 0;
    let mut inputs: Vec<Timed> = (0..n)
        .map(|_| {
            // Favour the start, while the fleet comes up, and the moments just after the previous
            // input.
            let at = match rng.below(4) {
                0 => rng.below(LENGTH_MS / 10),
                1 => rng.below(LENGTH_MS),
                _ => last + rng.below(4_000),
            };
            last = at;
            let kind = *rng.pick(&kinds);
            Timed { at, input: random_input(kind, &groups, &mut rng) }
        })
        .collect();
    let groups = add_probes(groups, &mut inputs, seed);
    if has_resources {
        inputs.extend(resource_inputs(seed));
    }
    inputs.sort_by_key(|timed| timed.at);
    Scenario { seed, bug: None, groups, inputs }
}

/// A fault of the driver, its disk or its inspections. It changes no node.
pub(super) fn driver_fault(groups: &[Group], rng: &mut Rng) -> Input {
    let kind =
        *rng.pick(&[Kind::Crashes, Kind::Crashes, Kind::Drivers, Kind::Disks, Kind::Inspections]);
    random_input(kind, groups, rng)
}

fn fleet(first: &str, rng: &mut Rng) -> Vec<Group> {
    let n = rng.between(1, 3);
    let names = [first, "web", "zip"];
    let mut groups: Vec<Group> = Vec::new();
    for name in names.into_iter().take(usize::try_from(n).unwrap_or(1)) {
        let kind = if rng.one_in(6) { GroupKind::Job } else { GroupKind::Service };
        let on = groups.last().filter(|_| rng.one_in(3));
        let after = on.map(|on| {
            let condition = match on.kind {
                GroupKind::Job => GateCondition::Completed,
                GroupKind::Service => *rng.pick(&[GateCondition::Started, GateCondition::Ready]),
            };
            (on.name.clone(), condition)
        });
        groups.push(Group {
            name: name.to_owned(),
            count: small(rng.between(1, 4)),
            provider: (*rng.pick(&PROVIDER_NAMES)).to_owned(),
            kind,
            surge: small(rng.below(2)),
            after,
            probed: false,
        });
    }
    groups
}

/// Adds probes and probe faults to some groups.
///
/// This uses its own random stream, so it does not affect the rest of a seed's scenario.
fn add_probes(groups: Vec<Group>, inputs: &mut Vec<Timed>, seed: u64) -> Vec<Group> {
    let mut rng = Rng::new(seed, "probes");
    let groups: Vec<Group> =
        groups.into_iter().map(|group| Group { probed: rng.one_in(3), ..group }).collect();
    for group in groups.iter().filter(|group| group.probed) {
        for _ in 0..rng.below(5) {
            let slot = format!("{}-{}", group.name, rng.below(4));
            let length = rng.between(1_000, 90_000);
            let mute = rng.one_in(3);
            let input = if mute { Input::Mute(slot, length) } else { Input::Ill(slot, length) };
            inputs.push(Timed { at: rng.below(LENGTH_MS), input });
        }
    }
    groups
}

/// Inputs that change, remove and lose volumes and networks. They have their own random stream too.
fn resource_inputs(seed: u64) -> Vec<Timed> {
    let mut rng = Rng::new(seed, "resources");
    let (group, mut at) = (|| ATTACHED_GROUP.to_owned(), 0);
    let count = rng.between(2, 8);
    let timed = |_| {
        at = if rng.one_in(2) { at + rng.below(3_000) } else { rng.below(LENGTH_MS) };
        let input = match rng.below(7) {
            0 => Input::Vanish((*rng.pick(&["network.even", "network.odd", "volume.data"])).into()),
            1 => Input::Stop((*rng.pick(&[RUN_SUBJECT, VOLUMES_SUBJECT])).into()),
            2 => Input::Scale(group(), 2),
            3 => Input::Rollback(group()),
            _ => Input::Revise(group(), small(rng.below(4))),
        };
        Timed { at, input }
    };
    (0..count).map(timed).collect()
}

pub(super) fn small(n: u64) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

fn random_input(kind: Kind, groups: &[Group], rng: &mut Rng) -> Input {
    let group = rng.pick(groups).name.clone();
    let slot = format!("{group}-{}", rng.below(4));
    match kind {
        Kind::Counts => Input::Scale(group, small(rng.below(6))),
        Kind::Revisions => Input::Revise(group, small(rng.below(4))),
        Kind::Power => {
            let subject = if rng.one_in(2) { group } else { slot };
            match rng.below(3) {
                0 => Input::Restart(subject),
                1 => Input::Stop(subject),
                _ => Input::Start(subject),
            }
        }
        Kind::Updates => match rng.below(4) {
            0 => Input::Pause(group),
            1 => Input::Resume(group),
            2 => Input::Rollback(group),
            _ => Input::Revise(group, small(rng.below(4))),
        },
        Kind::Files if rng.one_in(4) => Input::BadFile,
        Kind::Files => Input::File(group, small(rng.below(6))),
        Kind::Releases => Input::Release(if rng.one_in(2) { group } else { slot }),
        Kind::Effects => Input::Fault(*rng.pick(&CommandKind::ALL), effect_fault(rng)),
        Kind::Listings => {
            Input::Listing((*rng.pick(&PROVIDER_NAMES)).to_owned(), listing_fault(rng))
        }
        Kind::Inspections => Input::BlindLook,
        Kind::Nodes if rng.one_in(3) => Input::Vanish(slot),
        Kind::Nodes => Input::Exit(slot, i32::from(rng.one_in(2))),
        Kind::ForeignResources => Input::Foreign(group, small(rng.below(6))),
        Kind::Crashes => Input::Crash(moment(rng), rng.between(1, 5_000)),
        Kind::Drivers => match rng.below(3) {
            0 => Input::Stall(rng.between(100, 30_000)),
            1 => Input::Takeover(rng.between(1, 20_000)),
            _ => Input::Quit(rng.between(1, 5_000)),
        },
        Kind::Clocks => {
            let length = i64::try_from(rng.between(1, 200_000)).unwrap_or(0);
            Input::Clock(if rng.one_in(2) { length } else { -length })
        }
        Kind::Disks if rng.one_in(3) => Input::FullDisk,
        // Stay below the time that a driver allows between an intent and its effect.
        Kind::Disks => Input::SlowDisk(rng.between(50, 4_000)),
    }
}

fn effect_fault(rng: &mut Rng) -> EffectFault {
    let class = *rng.pick(&[
        FailureClass::Unavailable,
        FailureClass::Capacity,
        FailureClass::Quota,
        FailureClass::Workload,
        FailureClass::Invalid,
        FailureClass::RateLimited { retry_after: Millis::from_secs(20) },
        FailureClass::RateLimited { retry_after: Millis::ZERO },
    ]);
    match rng.below(9) {
        0..=2 => EffectFault::Refused(class),
        3 => EffectFault::LostUndone,
        4 => EffectFault::LostDone,
        5 => EffectFault::DeniedDone,
        6 => EffectFault::ClaimedUndone,
        7 => EffectFault::Late,
        _ => EffectFault::Crashed(rng.one_in(2)),
    }
}

fn listing_fault(rng: &mut Rng) -> ListingFault {
    match rng.below(6) {
        0 => ListingFault::Empty,
        1 => ListingFault::Short,
        2 => ListingFault::Partial,
        3 => ListingFault::Failed,
        4 => ListingFault::Ended,
        _ => ListingFault::Slow(rng.between(1, 90)),
    }
}

fn moment(rng: &mut Rng) -> CrashPoint {
    *rng.pick(&[
        CrashPoint::Now,
        CrashPoint::BeforeCommit,
        CrashPoint::AfterCommit,
        CrashPoint::BeforeEffect,
        CrashPoint::DuringEffect,
        CrashPoint::AfterEffect,
    ])
}
