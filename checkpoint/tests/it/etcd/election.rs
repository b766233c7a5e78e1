//! One leader at a time, and no write from a former one.

use checkpoint::{
    etcd::{EtcdError, Member, Peers, Readiness},
    store::{Store as _, StoreError},
};
use reconciler_core::leadership::Obstacle;

use super::machine::Machine;
use crate::support::{
    builders::{first_commit, persist, step_commit},
    etcd::{Etcd, eventually},
};

#[test]
fn standby_wins_once_the_leader_is_dropped() {
    let etcd = Etcd::start(3, &[]);
    let (first, second) = (Machine::new(&etcd), Machine::new(&etcd));
    let leader = first.elected();
    let standby = second.cluster.join(Member::default()).unwrap();
    assert!(standby.campaign().unwrap().is_none());
    let drivers = first.cluster.drivers().unwrap();
    assert_eq!((drivers.leader.is_some(), drivers.standbys.len()), (true, 1));
    drop(leader);
    assert!(standby.campaign().unwrap().is_some());
}

#[test]
fn former_leader_cannot_write_and_its_operations_are_taken_over() {
    let etcd = Etcd::start(3, &[]);
    let (first, second) = (Machine::new(&etcd), Machine::new(&etcd));
    let (mut stale, before) = first.lead();
    persist(&mut stale, first_commit()).unwrap();
    etcd.ctl(&["del", "/test/leader"]);
    let (mut journal, after) = second.lead();
    assert!(after.fence > before.fence);
    assert_eq!(after.open_operations.len(), 1);
    let refused = persist(&mut stale, step_commit(1, 1, 0, before.fence));
    assert!(matches!(refused, Err(StoreError::Fenced { .. })), "{refused:?}");
    assert!(stale.is_in_doubt() && !journal.is_in_doubt());
    assert!(stale.fence_reader()() > before.fence);
    persist(&mut journal, step_commit(1, 1, 0, after.fence)).unwrap();
    drop(stale);
    assert_eq!(first.current_rows(), second.rows());
}

#[test]
fn leader_without_etcd_stops_by_its_own_clock() {
    let mut etcd = Etcd::start(3, &[]);
    let machine = Machine::with_short_lease(&etcd);
    let (journal, recovered) = machine.lead();
    etcd.kill(0);
    etcd.kill(1);
    eventually("the end of the lease", || {
        (journal.fence_reader()() > recovered.fence).then_some(())
    });
    etcd.restart(0);
    etcd.await_quorum();
    assert!(journal.fence_reader()() > recovered.fence);
}

#[test]
fn only_the_leader_sets_files() {
    let etcd = Etcd::start(1, &[]);
    let machine = Machine::new(&etcd);
    let leader = machine.elected();
    leader.set_file("hosts/a", Some(b"key")).unwrap();
    leader.set_file("hosts/b", Some(b"")).unwrap();
    leader.set_file("hosts/b", None).unwrap();
    assert!(machine.cluster.swap_file("tokens", 0, b"one").unwrap());
    assert!(!machine.cluster.swap_file("tokens", 0, b"two").unwrap());
    etcd.ctl(&["del", "/test/leader"]);
    assert!(matches!(leader.set_file("hosts/a", None), Err(EtcdError::Deposed)));
    let files = machine.cluster.files("hosts/").unwrap();
    assert_eq!(files.keys().collect::<Vec<_>>(), ["hosts/a"]);
    assert_eq!(files["hosts/a"].content, b"key");
}

#[test]
fn handover_names_the_successor_and_fences_the_former_leader() {
    let etcd = Etcd::start(1, &[]);
    let machine = Machine::new(&etcd);
    let (cluster, leader) = (&machine.cluster, machine.elected());
    let [other, chosen] = [(); 2].map(|()| cluster.join(Member::default()).unwrap());
    let readiness = Readiness::new([Obstacle::Version].into());
    chosen.report(readiness.clone(), [Obstacle::Disk].into()).unwrap();
    let Peers { leader: Some(first), standbys } = cluster.peers().unwrap() else { panic!() };
    assert_eq!(standbys[0].obstacles(), None);
    assert_eq!(standbys[1].obstacles(), Some(&readiness.obstacles));

    cluster.request_handover(&first, &standbys[1]).unwrap();
    assert_eq!(cluster.requested_successor(leader.id()).unwrap(), Some(chosen.id()));
    leader.hand_over(&standbys[1], 3).unwrap();
    assert!(matches!(leader.set_file("a", Some(b"late")), Err(EtcdError::Deposed)));
    assert!(other.campaign().unwrap().is_none());
    let successor = chosen.campaign().unwrap().unwrap();
    successor.set_file("a", Some(b"new")).unwrap();
    assert_eq!(cluster.requested_successor(successor.id()).unwrap(), None);
    let after = cluster.peers().unwrap();
    assert_eq!((after.leader.unwrap().streak, after.standbys.len()), (3, 1));
}
