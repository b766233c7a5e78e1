//! Moves between the stores, and restores of etcd.

use checkpoint::{
    etcd::{Cluster, EtcdError, Kept, Location, Settings, location},
    sqlite::Journal,
};

use super::machine::Machine;
use crate::support::{
    builders::{RUN, claim, facts, first_commit, open, persist, populate_journal, step_commit},
    etcd::Etcd,
};

#[test]
fn journal_moves_both_ways_and_the_old_store_refuses_drivers() {
    let etcd = Etcd::start(1, &[]);
    let (first, second) = (Machine::new(&etcd), Machine::new(&etcd));
    let before = populate_journal(&first.dir());
    assert!(matches!(first.try_lead(), Err(EtcdError::NotMoved)));
    first.elected().move_to_etcd().unwrap();
    first.elected().move_to_etcd().unwrap();
    assert_eq!(location(&first.dir()).unwrap(), Location::Etcd("/test".to_owned()));
    assert!(Journal::open(&first.dir(), &claim(), Box::new(|| {})).is_err());
    assert_eq!(second.current_rows(), first.rows());
    let elsewhere = Cluster::new(Settings::new(etcd.endpoints(), "/other"), RUN, &first.dir());
    assert!(matches!(elsewhere.unwrap().catch_up(), Err(EtcdError::OtherPrefix(_))));

    second.elected().move_to_sqlite().unwrap();
    assert!(matches!(first.try_lead(), Err(EtcdError::MovedAway(_))));
    assert!(matches!(first.elected().move_to_sqlite(), Err(EtcdError::MovedAway(_))));
    assert_eq!(facts(open(&second.dir()).1).records, facts(before).records);
    second.elected().move_to_etcd().unwrap();
    assert_eq!(first.current_rows(), second.rows());
}

#[test]
fn move_does_not_overwrite_a_journal_in_use() {
    let etcd = Etcd::start(1, &[]);
    let (first, second) = (Machine::new(&etcd), Machine::new(&etcd));
    drop(first.lead());
    populate_journal(&second.dir());
    assert!(matches!(second.elected().move_to_etcd(), Err(EtcdError::Occupied)));
}

#[test]
fn restored_etcd_is_refused_until_accepted_and_repeats_no_fence() {
    for is_noticed_by_the_old_leader in [true, false] {
        let mut etcd = Etcd::start(3, &[]);
        let (old, new) = (Machine::new(&etcd), Machine::new(&etcd));
        let (mut journal, recovered) = old.lead();
        persist(&mut journal, first_commit()).unwrap();
        for step in 1..=40 {
            persist(&mut journal, step_commit(step, 1, 0, recovered.fence)).unwrap();
        }
        drop(journal);
        etcd.save();
        let (mut journal, lost) = old.lead();
        persist(&mut journal, step_commit(41, 1, 0, lost.fence)).unwrap();
        drop(journal);
        etcd.restore();

        let found = if is_noticed_by_the_old_leader {
            old.cluster.catch_up().err()
        } else {
            new.try_lead().err()
        };
        assert!(matches!(found, Some(EtcdError::Restored(_))), "{found:?}");
        assert!(matches!(new.try_lead(), Err(EtcdError::Restored(_))));
        assert_eq!(old.elected().accept_restore().unwrap(), Kept::LocalCopy);
        let (_journal, after) = new.lead();
        assert!(after.fence > lost.fence);
        assert_eq!(after.open_operations[0].steps.len(), 41);
    }
}
