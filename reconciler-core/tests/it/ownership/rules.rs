//! Operation leases, finalizers and provider capacity.

use reconciler_core::{
    desired::DesiredNodeShape,
    id::{Fence, GroupId, ProviderName},
    ownership::{
        Capacity, ControllerId, Demand, Finalizer, FinalizerState, Finalizers, HolderLife,
        LeaseLength, Ledger, OperationLease, Resource, ResourceStatus,
    },
    time::Timestamp,
};

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds * 1_000)
}

fn lease(begun: u64) -> OperationLease {
    let owner = ControllerId::of_process(1, "here");
    OperationLease::begun(owner, Fence::new(1), LeaseLength::default(), at(begun))
}

#[test]
fn lease_length_is_1_to_900_seconds() {
    for (secs, legal) in [(0, false), (1, true), (900, true), (901, false), (u64::MAX, false)] {
        assert_eq!(LeaseLength::from_secs(secs).is_some(), legal, "{secs}");
    }
    assert_eq!(LeaseLength::default(), LeaseLength::from_secs(900).unwrap());
}

#[test]
fn lease_can_be_taken_only_after_expiry_or_its_holders_exit() {
    let lease = lease(1_000);
    let table = [(1_000, false), (1_900, false), (1_901, true)];
    for (now, free) in table {
        assert_eq!(lease.may_be_taken(HolderLife::Unknown, at(now)).is_ok(), free, "{now}");
        assert!(lease.may_be_taken(HolderLife::Gone, at(now)).is_ok(), "{now}");
    }
    // A clock that went back by a day extends the wait by at most one lease length.
    let held = lease.may_be_taken(HolderLife::Unknown, at(1)).unwrap_err();
    assert_eq!((held.until, held.left.get()), (at(901), 900_000));
    assert_eq!(held.owner.as_str(), "1@here");
}

/// It is always renewed if the clock went back.
#[test]
fn lease_is_renewed_after_a_tenth_of_its_length() {
    let lease = lease(1_000);
    let table = [
        (1_000, None),
        (1_089, None),
        (1_090, Some(1_990)),
        (1_950, Some(2_850)),
        (500, Some(1_400)),
    ];
    for (now, until) in table {
        assert_eq!(lease.renewed(at(now)).map(|lease| lease.until), until.map(at), "{now}");
    }
    assert!(lease.given_back(at(1_100)).is_over(at(1_100)));
    assert!(!lease.is_over(at(1_100)));
}

#[test]
fn controller_name_is_one_word_for_any_host_name() {
    let odd = ControllerId::of_process(7, "a host\u{1b}[31m$(x)");
    assert_eq!(odd.as_str(), "7@a-host--31m--x-");
    assert_eq!(odd.as_str().parse::<ControllerId>().unwrap(), odd);
    for bad in ["", "a b", "a;b", &"x".repeat(81)] {
        assert!(bad.parse::<ControllerId>().is_err(), "{bad}");
    }
}

/// The second is never released before the first.
#[test]
fn finalizers_only_move_forward() {
    use FinalizerState::{Active, Quarantined, Released, Releasing};
    let since = at(1);
    let (ending, idle) = (ResourceStatus::Ending { since }, ResourceStatus::Idle { since });
    let table = [
        ((Active, Active), ResourceStatus::Active, (Active, Active)),
        ((Active, Active), ending, (Releasing, Releasing)),
        ((Active, Active), idle, (Released, Releasing)),
        ((Active, Active), ResourceStatus::Absent, (Released, Released)),
        ((Releasing, Releasing), ResourceStatus::Active, (Releasing, Releasing)),
        ((Releasing, Releasing), idle, (Released, Releasing)),
        ((Released, Releasing), ResourceStatus::Active, (Released, Releasing)),
        ((Released, Releasing), ending, (Releasing, Releasing)),
        ((Released, Releasing), ResourceStatus::Absent, (Released, Released)),
        ((Released, Released), ResourceStatus::Active, (Released, Released)),
        ((Released, Released), ending, (Released, Released)),
        ((Released, Released), idle, (Released, Released)),
        ((Active, Active), ResourceStatus::Doubtful, (Quarantined, Quarantined)),
        ((Quarantined, Quarantined), ResourceStatus::Active, (Active, Active)),
        ((Quarantined, Quarantined), idle, (Released, Releasing)),
    ];
    for ((dependents, absence), seen, expected) in table {
        let after = Finalizers::of_parts(dependents, absence).unwrap().after(seen);
        let found = Finalizer::ALL.map(|one| after.of(one));
        assert_eq!(found, [expected.0, expected.1], "{dependents:?} {absence:?} {seen:?}");
        let may = expected == (Released, Releasing);
        assert_eq!(after.allow_destroy(), may, "{dependents:?} {absence:?} {seen:?}");
    }
    // The legal pairs are exactly those that some deletion passes through.
    let pairs = FinalizerState::ALL.into_iter();
    let pairs = pairs.flat_map(|one| FinalizerState::ALL.map(|other| (one, other)));
    assert_eq!(
        pairs.filter(|(one, other)| Finalizers::of_parts(*one, *other).is_some()).count(),
        5
    );
}

fn name(text: &str) -> ProviderName {
    text.parse().expect("a valid name")
}

fn group(text: &str) -> GroupId {
    text.parse().expect("a valid name")
}

fn node(cpu_millis: u32, memory_mib: u32, gpus: u32) -> Demand {
    Demand::of(&DesiredNodeShape {
        cpu_millis: Some(cpu_millis),
        memory_mib: Some(memory_mib),
        gpus: Some(gpus),
        ..DesiredNodeShape::default()
    })
}

/// An undeclared resource has capacity zero, except for the node count.
#[test]
fn each_resource_is_limited_separately() {
    let full = Capacity {
        nodes: Some(2),
        cpu_millis: Some(1_500),
        memory_mib: Some(1_024),
        gpus: Some(1),
    };
    let table = [
        (full, node(1_500, 1_024, 1), None),
        (full, node(1_501, 0, 0), Some(Resource::Cpus)),
        (full, node(0, 1_025, 0), Some(Resource::Memory)),
        (full, node(0, 0, 2), Some(Resource::Gpus)),
        (full, node(0, 0, 0).times(3), Some(Resource::Nodes)),
        (Capacity::default(), node(0, 0, 0).times(1_000), None),
        (Capacity::default(), node(1, 0, 0), Some(Resource::Cpus)),
        (Capacity { gpus: None, ..full }, node(0, 0, 1), Some(Resource::Gpus)),
    ];
    for (capacity, asked, lacks) in table {
        assert_eq!(capacity.lacks(&Demand::default(), &asked), lacks, "{asked:?}");
    }
    // A resource that is not requested is never short, even if it is overcommitted.
    assert_eq!(full.lacks(&node(0, 2_048, 2), &node(1, 0, 0)), None);
    let most = Demand { nodes: u64::MAX, ..Demand::default() };
    assert_eq!(full.lacks(&most, &node(0, 0, 0)), Some(Resource::Nodes), "nothing wraps");
}

/// A refused request reserves nothing.
#[test]
fn shortage_names_the_request_and_the_holders() {
    let capacity = Capacity { nodes: Some(10), cpu_millis: Some(4_000), ..Capacity::default() };
    let mut ledger = Ledger::new([(name("box"), capacity)]);
    ledger.hold(&name("box"), &group("db"), node(1_500, 0, 0));
    ledger.hold(&name("box"), &group("web"), node(1_000, 0, 0).times(2));
    ledger.hold(&name("elsewhere"), &group("web"), node(9_000, 0, 0));
    let short = ledger.admit(&name("box"), &group("api"), node(1_000, 0, 0), at(1)).unwrap_err();
    assert_eq!(
        short.to_string(),
        "provider box has no capacity: 1 cpus requested, 0.5 of 4 free; used by web (2), db (1.5)"
    );
    let first = ledger.admit(&name("box"), &group("api"), node(500, 0, 0), at(1)).unwrap().unwrap();
    assert_eq!((first.used.nodes, first.used.cpu_millis, first.until), (4, 4_000, at(301)));
    assert_eq!(ledger.admit(&name("free"), &group("api"), node(1, 1, 1), at(1)), Ok(None));
    // Different inputs give a different digest.
    let mut again = Ledger::new([(name("box"), capacity)]);
    let other = again.admit(&name("box"), &group("api"), node(500, 0, 0), at(1)).unwrap().unwrap();
    assert_ne!(first.digest, other.digest);
}

#[test]
fn shortage_names_the_four_largest_holders() {
    let capacity = Capacity {
        nodes: Some(99),
        memory_mib: Some(1_024),
        gpus: Some(21),
        ..Capacity::default()
    };
    let mut ledger = Ledger::new([(name("box"), capacity)]);
    ledger.hold(&name("box"), &group("idle"), node(0, 0, 0));
    for (holder, gpus) in [("a", 3), ("b", 1), ("c", 5), ("d", 3), ("e", 2), ("f", 7)] {
        ledger.hold(&name("box"), &group(holder), node(0, 0, gpus));
    }
    let short = ledger.fits(&name("box"), node(0, 0, 1)).unwrap_err();
    assert!(short.holders.iter().all(|(group, _)| group.as_str() != "idle"), "{short:?}");
    assert_eq!(
        short.to_string(),
        "provider box has no capacity: 1 gpus requested, 0 of 21 free; \
         used by f (7), c (5), a (3), d (3) and 2 more"
    );
    let short = ledger.fits(&name("box"), node(0, 2_048, 0)).unwrap_err();
    assert_eq!(
        short.to_string(),
        "provider box has no capacity: 2048 MiB memory requested, 1024 MiB of 1024 MiB free"
    );
}

#[test]
fn ledger_covers_only_providers_with_a_declared_capacity() {
    let ledger = Ledger::new([(name("box"), Capacity::default())]);
    assert!(ledger.covers(&name("box")) && !ledger.covers(&name("elsewhere")));
    assert!(!ledger.is_empty() && Ledger::new([]).is_empty());
    ledger.fits(&name("elsewhere"), node(1, 1, 1)).unwrap();
}

#[test]
fn demands_add_and_subtract_without_underflow() {
    let (one, other) = (node(1_500, 512, 1), node(250, 64, 2));
    assert_eq!(one.and(other).less(other), one);
    assert_eq!(one.less(one.times(2)), Demand::default());
    assert_eq!(one.times(3), one.and(one).and(one));
}

#[test]
fn resources_have_names_and_readable_units() {
    let texts = Resource::ALL.map(|resource| (resource.as_str(), resource.text(2_500)));
    let words = [("nodes", "2500"), ("cpus", "2.5"), ("memory", "2500 MiB"), ("gpus", "2500")];
    assert_eq!(texts, words.map(|(word, text)| (word, text.to_owned())));
    let cpus = [0, 1, 10, 1_000, 10_000].map(|millis| Resource::Cpus.text(millis));
    assert_eq!(cpus, ["0", "0.001", "0.01", "1", "10"]);
}
