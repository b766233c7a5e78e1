//! Which driver should lead, and how long a leader waits before it hands over.

#![cfg(test)]

use proptest::prelude::*;
use reconciler_core::{
    leadership::{
        CALM, Obstacle, Obstacles, Standby, Tenure, Verdict, best, can_replace, is_better, is_older,
    },
    time::{Millis, Timestamp},
};

const LEASE: Millis = Millis::from_secs(10);
const NAMES: [&str; 9] =
    ["disk", "startup", "cloud", "ssh", "host-1", "host-2", "local", "secret", "version"];

fn obstacle(name: &str) -> Obstacle {
    match name {
        "disk" => Obstacle::Disk,
        "startup" => Obstacle::Startup,
        "cloud" | "ssh" => Obstacle::Provider { provider: name.parse().unwrap() },
        "local" => Obstacle::LocalNodes { provider: "process".parse().unwrap() },
        "secret" => Obstacle::Secret { group: "web".parse().unwrap() },
        "version" => Obstacle::Version,
        host => Obstacle::Host { provider: "ssh".parse().unwrap(), host: host.to_owned() },
    }
}

fn set(names: &str) -> Obstacles {
    names.split_whitespace().map(obstacle).collect()
}

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_millis(seconds * 1_000)
}

/// Decides once a second from `from` on, with fresh checks. Returns the time and the streak of the
/// handover.
fn hand_over(mut tenure: Tenure, own: &Obstacles, from: u64) -> (u64, u32) {
    let standby = Standby { obstacles: &Obstacles::new(), compared_with: own };
    for now in from..from + 1_000 {
        let verdict;
        (tenure, verdict) = tenure.decide((own, at(now)), &[standby], at(now));
        if let Verdict::HandOver { streak, .. } = verdict {
            return (now, streak);
        }
    }
    panic!("the leader never hands over");
}

#[test]
fn a_standby_is_better_only_if_it_can_do_all_that_the_leader_can_and_more() {
    for (leader, standby, expected) in [
        ("", "", false),
        ("cloud", "", true),
        ("cloud", "cloud", false),
        ("local", "", true),
        ("cloud", "local", false),
        ("cloud local", "local", true),
        ("cloud", "secret", false),
        ("cloud", "version", false),
        ("host-1 host-2", "host-1", true),
        ("host-1", "host-2", false),
        ("ssh", "host-1", true),
        ("disk", "cloud local secret version", true),
        ("disk", "startup", false),
        ("disk cloud", "disk", false),
    ] {
        assert_eq!(is_better(&set(standby), &set(leader)), expected, "{leader} | {standby}");
    }
}

#[test]
fn each_handover_in_a_row_waits_longer_unless_the_leader_can_do_nothing() {
    for (streak, own, seconds) in [
        (0, "cloud", 10),
        (1, "cloud", 40),
        (2, "cloud", 160),
        (3, "cloud", 600),
        (u32::MAX - 1, "cloud", 600),
        (3, "disk", 10),
    ] {
        let tenure = Tenure::new(LEASE, streak, at(0));
        assert_eq!(hand_over(tenure, &set(own), 0), (seconds, streak + 1), "{streak} {own}");
    }
    let calm = CALM.get() / 1_000;
    assert_eq!(hand_over(Tenure::new(LEASE, 3, at(0)), &set("cloud"), calm), (calm + 10, 1));
}

#[test]
fn a_handover_needs_a_lasting_advantage_and_current_checks_on_both_sides() {
    let (blind, none) = (set("cloud"), set(""));
    let stale = Standby { obstacles: &none, compared_with: &none };
    let current = Standby { obstacles: &none, compared_with: &blind };
    let mut tenure = Tenure::new(LEASE, 0, at(0));
    for (now, checked, own, standbys, expected) in [
        (0, 0, &blind, &[stale][..], Verdict::Stay),
        (50, 50, &blind, &[stale], Verdict::Stay),
        (51, 50, &blind, &[current], Verdict::Stay),
        (55, 55, &none, &[current], Verdict::Stay),
        (56, 56, &blind, &[current], Verdict::Stay),
        (65, 56, &blind, &[current], Verdict::Stay),
        (66, 56, &blind, &[current], Verdict::CheckAgain),
        (67, 66, &blind, &[stale, current], Verdict::HandOver { to: 1, streak: 1 }),
    ] {
        let verdict;
        (tenure, verdict) = tenure.decide((own, at(checked)), standbys, at(now));
        assert_eq!(verdict, expected, "at {now}");
    }
}

#[test]
fn versions_are_compared_by_number() {
    assert!(is_older("0.9.1", "0.10.0") && is_older("1.2.3", "1.2.4-rc.1"));
    assert!(!is_older("0.2.0", "0.2.0") && !is_older("1.0.0", "0.9.9"));
}

#[test]
fn an_obstacle_of_a_newer_version_prevents_a_handover() {
    let newer: Obstacles = serde_json::from_str(r#"[{"kind":"clock","ms":9}]"#).unwrap();
    assert!(!is_better(&newer, &set("cloud")));
}

fn obstacles() -> impl Strategy<Value = Obstacles> {
    prop::collection::btree_set(prop::sample::select(&NAMES[..]).prop_map(obstacle), 0..4)
}

proptest! {
    #[test]
    fn the_lead_never_returns_while_the_obstacles_stay(
        drivers in prop::collection::vec(obstacles(), 1..6),
    ) {
        let mut led = vec![0];
        loop {
            let own = &drivers[*led.last().unwrap()];
            let better = drivers.iter().enumerate().filter(|(_, it)| is_better(it, own));
            let Some(next) = best(better) else { break };
            prop_assert!(!led.contains(&next) && can_replace(&drivers[next], own));
            led.push(next);
        }
        prop_assert!(led.len() <= 2, "the first handover goes to a best standby: {led:?}");
    }

    #[test]
    fn a_fault_that_follows_the_leader_moves_the_lead_ever_less_often(lease in 2..=600_u64) {
        let (mut now, mut streak, mut handovers) = (0, 0, 0);
        while now < 3_600 {
            let tenure = Tenure::new(Millis::from_secs(lease), streak, at(now));
            (now, streak) = hand_over(tenure, &set("cloud"), now);
            handovers += 1;
        }
        prop_assert!(handovers <= 10, "{handovers} in an hour");
    }
}
