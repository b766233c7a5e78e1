//! The count of a group follows its load.

use reconciler_core::{
    cost::Ledger,
    desired::{
        Autoscale, ClusterShape, Demand, DesiredRunState, GroupSettings, GuardedAction, Guardrail,
    },
    observed::{ClusterState, LoadReading},
    run::{RunDecision, RunReconciler, RunRule},
    time::Millis,
};

use super::support::explained;
use crate::{
    cost::{HOUR, budgeted, dollars, ready, renting},
    support::builders::{FENCE, T0, at, group, shape},
};

/// The group `a`, whose nodes each carry 10 connections, and go after 20 seconds.
fn scaled(count: u32, min: u32, max: u32) -> ClusterShape {
    let mut settings = GroupSettings::default();
    settings.autoscale =
        Some(Autoscale { min, max, target: 10, command: None, down_after: Millis::from_secs(20) });
    shape(&[("a", count)]).with_settings(&group("a"), settings)
}

struct Run {
    state: ClusterState,
    live: ClusterShape,
    now: u64,
}

impl Run {
    /// Only the first node exists, and it is ready.
    fn new(live: ClusterShape) -> Self {
        Self { state: renting(&[&live], [ready(&live, "a-0", "1")]), live, now: 0 }
    }

    /// Takes a reading ten seconds after the last one, and returns the count.
    fn read(&mut self, reading: LoadReading) -> u32 {
        self.now += 10_000;
        let (now, ledger) = (at(self.now), Ledger::default());
        self.state.fold_load(&self.live, &group("a"), reading, now);
        for decision in RunReconciler::new(&self.state, &self.live, &ledger, FENCE)
            .decide_by(RunRule::Autoscale, now)
        {
            let RunDecision::Scale(scaling) = decision else { panic!("{decision:?}") };
            self.live = self.live.scaled(&scaling);
        }
        self.live.counts()[&group("a")]
    }

    /// The count after each of `loads`, in which `?` is a missing reading.
    fn counts(&mut self, loads: &str) -> String {
        let reading = |load: &str| {
            load.parse().map_or_else(|_| LoadReading::missing("down"), LoadReading::of)
        };
        loads
            .split(' ')
            .map(|load| self.read(reading(load)).to_string())
            .collect::<Vec<_>>()
            .join(" ")
    }
}

#[test]
fn the_count_rises_at_once_and_falls_to_the_peak_of_the_delay() {
    let table = [
        ("30 31 999", "3 4 5"),
        ("0 0 0", "3 3 1"),
        ("0 15 0 0 0 0", "3 3 2 2 2 1"),
        ("0 0 30 0 0 0", "3 3 3 3 3 1"),
        ("? ? ? ?", "3 3 3 3"),
        ("0 0 ? 0 0 0", "3 3 3 3 3 1"),
    ];
    for (loads, counts) in table {
        assert_eq!(Run::new(scaled(3, 1, 5)).counts(loads), counts, "{loads}");
    }
}

#[test]
fn a_partial_reading_can_add_nodes_and_a_suspend_removes_none() {
    let mut run = Run::new(scaled(1, 0, 5));
    assert_eq!(run.read(LoadReading::of(25).and(LoadReading::missing("one host is down"))), 3);
    assert_eq!(run.counts("0 0"), "3 3");
    run.now += HOUR;
    assert_eq!(run.counts("0 0 0"), "3 3 0");
}

#[test]
fn the_first_node_comes_alone_and_has_time_to_boot() {
    let mut run = Run { state: ClusterState::default(), live: scaled(0, 0, 5), now: 0 };
    assert_eq!(run.counts("0 50 50 0 0 0 0"), "0 1 1 1 1 1 1");
    assert!(run.counts(&["0"; 30].join(" ")).ends_with('0'));
}

#[test]
fn guardrails_limit_both_directions() {
    let open = || Guardrail {
        group: None,
        deny: [].into(),
        confirm: None,
        max_destroy: None,
        reason: String::new(),
    };
    let table = [
        (Guardrail { deny: [GuardedAction::Create].into(), ..open() }, "3 3 3 0"),
        (Guardrail { deny: [GuardedAction::Destroy].into(), ..open() }, "5 5 5 5"),
        (Guardrail { confirm: Some(Demand::Yes), ..open() }, "5 5 5 5"),
        (Guardrail { max_destroy: Some(2), ..open() }, "5 5 5 3"),
        (Guardrail { max_destroy: Some(0), group: Some(group("b")), ..open() }, "5 5 5 0"),
    ];
    for (rail, counts) in table {
        assert_eq!(Run::new(scaled(3, 0, 5).guarded(vec![rail])).counts("50 0 0 0"), counts);
    }
}

#[test]
fn the_budget_counts_nodes_that_have_no_lease_yet() {
    let mut run =
        Run::new(budgeted(&scaled(1, 0, 9), |budget| budget.max_per_hour = Some(dollars("5.50"))));
    let mut prices = run.state.prices().clone();
    for price in prices.providers.values_mut().flat_map(|of_revisions| of_revisions.values_mut()) {
        *price = dollars("2");
    }
    run.state.set_prices(prices);
    assert_eq!(run.counts("90 90"), "3 3");
    let fact = explained(&run.state, &run.live, "a-0").concat();
    assert!(
        fact.contains("stays 3 for a load of 90 at 10 per node; budget.max_per_hour"),
        "{fact}"
    );
}

#[test]
fn a_stopped_or_expired_group_gets_no_nodes() {
    let stopped =
        scaled(1, 1, 5).with_power([(group("a"), DesiredRunState::switched_off())].into());
    assert_eq!(Run::new(stopped).counts("50"), "1");
    let mut run =
        Run::new(budgeted(&scaled(1, 1, 5), |budget| budget.max_total = Some(dollars("1"))));
    let ledger = Ledger::default().updated(&run.state, &run.live, T0).unwrap();
    run.live = ledger.expire(&run.state, &run.live, at(HOUR)).unwrap();
    assert_eq!(run.counts("50"), "0");
    assert_eq!(run.state.wake_time(&run.live, &group("a")), None);
}

#[test]
fn a_file_keeps_the_count_within_its_range() {
    let files = [scaled(0, 0, 5), scaled(0, 0, 2), scaled(6, 6, 9), shape(&[("a", 1)])];
    let counts = files.map(|file| file.with_live_edits_of(&scaled(4, 0, 5)).counts()[&group("a")]);
    assert_eq!(counts, [4, 2, 6, 1]);
}
