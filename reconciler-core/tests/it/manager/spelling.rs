//! The accessors of shapes and records, and the conversions of times.

use std::time::Duration;

use reconciler_core::{
    desired::JoinMode,
    observed::{NodeRecord, StageName},
    time::Millis,
};

use super::cloud::{BROKEN, Program, web};

#[test]
fn shape_has_accessors_for_its_run_and_groups() {
    let shape = web(2, "v1");
    let group = shape.groups().next().unwrap();

    assert_eq!(shape.run_id(), shape.uuid);
    assert_eq!(group.group_id().as_str(), "web");
    assert_eq!((group.role(), group.provider().as_str()), ("web", "cloud"));
    assert_eq!(group.shape().image.as_deref(), Some("v1"));
    assert_eq!(group.boot(), &group.spec.boot);
    assert_eq!(group.swarm_join(), JoinMode::None);
}

/// The record of the only node after each poll and each report, until the fleet settles.
fn records(image: &str) -> Vec<NodeRecord> {
    let mut program = Program::new(web(1, image));
    let mut seen = Vec::new();

    for _ in 0..30 {
        for request in program.poll() {
            program.serve(&request);
        }
        seen.extend(program.fleet.state().nodes().map(|(_, record)| record.clone()));
    }
    seen
}

fn at(records: &[NodeRecord], stage: StageName) -> &NodeRecord {
    records.iter().find(|record| record.stage.name() == stage).expect("the stage is reached")
}

#[test]
fn record_has_each_fact_in_the_stages_that_know_it() {
    let healthy = records("v1");

    let requested = at(&healthy, StageName::LeaseRequested);
    assert_eq!(requested.desired(), Program::new(web(1, "v1")).fleet.shape().expand()[0]);
    assert_eq!((requested.lease(), requested.connection()), (None, None));

    let starting = at(&healthy, StageName::BootstrapRunning);
    assert!(starting.lease().is_some() && starting.connection().is_some());
    assert!(starting.bootstrap().is_some() && starting.swactor().is_none());

    let stable = at(&healthy, StageName::Dormant);
    assert!(stable.bootstrap().is_none() && stable.swactor().is_some());
    assert_eq!(
        (stable.failed_reason(), stable.failed_at(), stable.destroyed_at()),
        (None, None, None)
    );

    let broken = records(BROKEN);
    let failed = at(&broken, StageName::Failed);
    assert!(failed.failed_reason().unwrap().contains("exit"), "{failed:?}");
    assert!(failed.failed_at().is_some() && failed.destroyed_at().is_none());

    let destroyed = at(&broken, StageName::Destroyed);
    assert_eq!(destroyed.failed_at(), failed.failed_at());
    assert_eq!(destroyed.destroyed_at(), Some(destroyed.since));
}

#[test]
fn lengths_convert_and_saturate() {
    assert_eq!(Millis::from(Duration::from_micros(1_999)), Millis::new(1));
    assert_eq!(Millis::from(Duration::MAX), Millis::new(u64::MAX));
    assert_eq!(Duration::from(Millis::from_secs(2)), Duration::from_secs(2));
}

#[cfg(feature = "std")]
#[test]
fn times_convert_from_and_to_system_time() {
    use std::time::{SystemTime, UNIX_EPOCH};

    use reconciler_core::{ClusterManager, time::Timestamp};

    let time = UNIX_EPOCH + Duration::from_millis(1_700_000_000_123);
    assert_eq!(Timestamp::from(time), Timestamp::from_millis(1_700_000_000_123));
    assert_eq!(SystemTime::from(Timestamp::from(time)), time);
    assert_eq!(Timestamp::from(UNIX_EPOCH - Duration::from_secs(1)), Timestamp::ZERO);
    assert!(SystemTime::from(Timestamp::MAX) > time);

    assert_eq!(ClusterManager::new(web(1, "v1")).unwrap().poll(time).len(), 1);
}
