//! Compares the rules for slots and for a whole run with the model, over a few passes of random runs
//! on hosts. No effect is performed, but the passes change records, hosts come and go, and time passes.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    fold::{Fact, Verdict},
    id::GroupId,
    limits,
    observed::{ClusterState, DeleteReason, NodeRecord},
    reconcile::{Rule, connection_wait, decide, serving},
    run::{ImageCheck, RunDecision, RunReconciler, RunRule},
    time::{Millis, Timestamp},
};

use super::{
    compare::agrees_on_pass,
    expiry::{self, Account, Reached},
    generator::{Generator, NOW},
    group::GroupView,
    hosted::STEP,
    hosts::Hosts,
    node::{Answer, Cause, is_destroyed, serves},
    supply::{Change, Checks},
};
use crate::support::{
    builders::{FENCE, at},
    checks::verdict,
};

const PASSES: u64 = 4;

/// A run, with the driver's and the model's own accounts of it.
struct Run {
    rng: Generator,
    state: ClusterState,
    shape: ClusterShape,
    now: Timestamp,
    ledger: Ledger,
    account: Account,
    checks: Checks,
    /// The groups whose migration is not committed.
    migrating: BTreeSet<GroupId>,
    /// The names of the rules that were compared.
    seen: BTreeSet<String>,
}

/// Compares one run, and returns the names of the rules that it reached.
fn compare(seed: u64) -> BTreeSet<String> {
    let mut rng = Generator::new(seed);
    let (state, shape) = rng.hosted();
    let migrating = shape.origin().migrations.keys().cloned().collect();
    let (ledger, account, checks, names) = Default::default();
    let mut run =
        Run { rng, state, shape, now: at(NOW), ledger, account, checks, migrating, seen: names };
    for pass in 0..PASSES {
        run.now = at(NOW + pass * STEP);
        run.disturb(pass);
        run.compare_expiry();
        run.compare_checks();
        run.compare_traffic();
        run.compare_slots();
        run.compare_migrations();
    }
    run.seen
}

impl Run {
    fn decide_by(&self, rule: RunRule) -> Vec<RunDecision> {
        RunReconciler::new(&self.state, &self.shape, &self.ledger, FENCE).decide_by(rule, self.now)
    }

    /// Changes which hosts are reachable, ends some checks, and may restart the driver.
    fn disturb(&mut self, pass: u64) {
        if pass == 0 || self.rng.one_in(4) {
            self.rng.cut_hosts(&mut self.state, self.now);
        }
        if pass == 0 && self.rng.one_in(8) {
            let records = self.state.groups().flat_map(|(_, group)| group.records());
            let mut next =
                ClusterState::restore(records.map(|it| NodeRecord::clone(it)), [], self.now);
            next.set_prices(self.state.prices().clone());
            self.state = next;
        }
        for check in self.checks.running() {
            let ago = self.rng.of(&[None, Some(9_999), Some(10_000)]);
            let Some(ended) = ago.map(|ago| at(NOW + pass * STEP - ago)) else { continue };
            let is_allowed = self.rng.one_in(2);
            self.state.fold_verdicts(&check, &[verdict(is_allowed)], ended);
            self.checks.end(check, is_allowed, ended);
        }
    }

    fn charge(&mut self) {
        self.account.update(&self.state, &self.shape, self.now);
        if let Some(ledger) = self.ledger.updated(&self.state, &self.shape, self.now) {
            self.ledger = ledger;
        }
    }

    fn compare_expiry(&mut self) {
        self.charge();
        let expected = self.account.reached(&self.state, &self.shape);
        let cleanups = expiry::cleanups(&self.state, &self.shape, self.now);
        let mut counts = self.shape.counts();
        counts.extend(expected.groups.keys().map(|name| (name.clone(), 0)));
        let (mut reached, mut retried) = (Reached::default(), Vec::new());
        for decision in self.decide_by(RunRule::Expiry) {
            self.state.fold_run(&decision, self.now);
            if let RunDecision::RetryCleanup(slot) = decision {
                retried.push(slot);
            } else if let RunDecision::Expire(it) = decision {
                let groups = it.groups.iter().map(|(name, expired)| (name.clone(), expired.cause));
                reached = Reached { groups: groups.collect(), total: it.spent.is_some() };
                self.shape = it.target;
            }
        }
        assert_eq!((&reached, &retried), (&expected, &cleanups), "the limits that are reached");
        assert_eq!(self.shape.counts(), counts, "only expired groups are emptied");
        self.seen.extend(reached.groups.values().map(|cause| format!("expiry: {cause:?}")));
        self.seen.extend(retried.first().map(|_| "expiry: cleanup".into()));
    }

    fn compare_checks(&mut self) {
        let expected = self.checks.follow(&self.state, &self.shape, self.now);
        let mut changes = BTreeMap::new();
        for decision in self.decide_by(RunRule::SupplyCheck) {
            self.state.fold_run(&decision, self.now);
            if let RunDecision::CheckImages(check) = decision {
                changes.insert(check, Change::Begin);
            } else if let RunDecision::ForgetCheck(check) = decision {
                changes.insert(check, Change::Forget);
            } else if let RunDecision::HoldUpdate { group, revision, .. } = decision {
                changes.insert(ImageCheck::Update(group, revision), Change::Hold);
            }
        }
        assert_eq!(changes, expected, "the supply checks");
        for (check, change) in changes {
            let of = if matches!(check, ImageCheck::Update(..)) { "update" } else { "restart" };
            self.seen.insert(format!("supply: {change:?} {of}"));
        }
    }

    fn compare_traffic(&mut self) {
        let hosts = Hosts::new(&self.state, &self.shape);
        for name in self.shape.groups().map(|spec| &spec.group) {
            let view = GroupView::of(&hosts, name, self.now);
            let routed: Vec<_> = serving(&self.state, name).map(|(one, _)| one.attempt).collect();
            assert_eq!(routed, view.routed(), "the nodes of {name} that get traffic");
            let wait = connection_wait(&self.state, &self.shape, name);
            assert_eq!(wait, view.connection_wait(), "the wait of a connection to {name}");
            self.seen.extend(routed.first().map(|_| "traffic: routed".into()));
            let running = view.records().filter(|it| serves(it) && !it.is_completed());
            let mut stopping = running.filter(|it| !routed.contains(&it.attempt));
            self.seen.extend(stopping.next().map(|_| "traffic: stopping".into()));
            let is_short = Millis::ZERO < wait && wait < limits::SERVICE_WAIT;
            self.seen.extend(is_short.then(|| "traffic: all failing".into()));
        }
    }

    fn compare_slots(&mut self) {
        let mut pass = decide(&self.state, &self.shape, self.now);
        let run = (&self.state, &self.shape);
        let (present, beside) = agrees_on_pass(run, &self.checks, self.now, &pass);
        let hosts = Hosts::new(&self.state, &self.shape);
        for (slot, answer) in &present {
            let Some(record) = self.state.record(slot) else { continue };
            self.seen.extend(name_of(
                &GroupView::of(&hosts, &slot.group, self.now),
                record,
                answer,
            ));
        }
        let gives_up = beside.iter().any(|(slot, answer)| {
            let second = self.state.record(slot).and_then(|record| record.second.as_ref());
            answer.acts && second.is_some_and(|it| it.record.outage().is_some())
        });
        self.seen.extend(gives_up.then(|| "host: surge left behind".into()));
        self.state.spend_restarts(&pass.plan, &self.shape, self.now);
        for (slot, transition) in pass.plan.take_transitions() {
            let context = format!("{slot}: {transition:?}");
            let verdict = self.state.fold(Fact::Decided { slot, transition }, self.now);
            assert_eq!(verdict, Verdict::Applied, "{context}");
        }
        self.charge();
    }

    fn compare_migrations(&mut self) {
        let (hosts, mut expected) = (Hosts::new(&self.state, &self.shape), Vec::new());
        for spec in self.shape.groups().filter(|spec| self.migrating.contains(&spec.group)) {
            let is_over = GroupView::of(&hosts, &spec.group, self.now).has_migrated(spec);
            let (group, provider) = (spec.group.clone(), spec.spec.provider.clone());
            let outcome = if is_over { "commits" } else { "waits" };
            let when = if self.state.rollout(&group).is_some() { "during" } else { "without" };
            self.seen.insert(format!("migration: {outcome} {when} its update"));
            expected.extend(is_over.then_some(RunDecision::CommitMigration {
                group,
                provider,
                generation: 2,
            }));
        }
        assert_eq!(self.decide_by(RunRule::Migration), expected, "the migrations that commit");
        for decision in expected {
            if let RunDecision::CommitMigration { group, generation, .. } = decision {
                self.shape = self.shape.with_migration_committed(&group, generation);
                self.migrating.remove(&group);
            }
        }
    }
}

/// The name of the rule behind an answer, if it is one that runs without hosts and limits lack.
fn name_of(view: &GroupView<'_>, record: &NodeRecord, answer: &Answer) -> Option<String> {
    let (rule, moves) = (&answer.why.rung, view.update.is_none() && view.must_move(record));
    let replaces = *rule == Rule::BeginDelete(DeleteReason::Replaced);
    let name = match &answer.cause {
        Some(Cause::Host(need, ..)) => return Some(format!("host: {need:?}")),
        Some(Cause::NoPlace) if moves && serves(record) => "move: no place",
        Some(Cause::NoPlace) => "place: none",
        Some(Cause::Crowded(_)) => "place: crowded",
        Some(Cause::RestartBudget) if is_destroyed(record) => "restart budget: new attempt",
        Some(Cause::RestartBudget) => "restart budget: same lease",
        Some(Cause::SupplyCheck) if view.update.is_some() => "supply: update waits",
        Some(Cause::SupplyCheck) => "supply: restart waits",
        Some(money) => return Some(format!("cost: {money:?}")),
        None if *rule == Rule::TimeOut && record.outage().is_some() => "host: left behind",
        None if moves && *rule == Rule::Candidate => "move: surge",
        None if moves && replaces && serves(record) => "move: replace",
        None if *rule == Rule::Retune && answer.place.is_some() => "place: found later",
        None if answer.place.is_some() && view.hosts.has_data(record) => "place: with its data",
        None if answer.place.is_some() => "place: chosen",
        None => return None,
    };
    Some(name.into())
}

/// Every rule that these runs must reach. Otherwise the comparison could miss one entirely.
const RULES: &[&str] = &[
    "cost: HourlyLimit",
    "cost: NoPrice",
    "cost: TotalReached",
    "expiry: MaxTotal",
    "expiry: Ttl",
    "expiry: cleanup",
    "host: Data",
    "host: MayRun",
    "host: NoOtherHost",
    "host: OldCopy",
    "host: ReplaceAfter",
    "host: left behind",
    "host: surge left behind",
    "migration: commits during its update",
    "migration: commits without its update",
    "migration: waits during its update",
    "migration: waits without its update",
    "move: no place",
    "move: replace",
    "move: surge",
    "place: chosen",
    "place: crowded",
    "place: found later",
    "place: none",
    "place: with its data",
    "restart budget: new attempt",
    "restart budget: same lease",
    "supply: Begin restart",
    "supply: Begin update",
    "supply: Forget restart",
    "supply: Forget update",
    "supply: Hold update",
    "supply: restart waits",
    "supply: update waits",
    "traffic: all failing",
    "traffic: routed",
    "traffic: stopping",
];

#[test]
fn model_agrees_on_runs_that_reach_every_rule() {
    let mut seen = BTreeSet::new();
    for seed in 0..500 {
        let reached = std::panic::catch_unwind(|| compare(seed));
        seen.extend(reached.unwrap_or_else(|_| panic!("seed {seed} differs from the model")));
    }
    let missing: Vec<_> = RULES.iter().filter(|name| !seen.contains(**name)).collect();
    assert!(missing.is_empty(), "no run reaches {missing:?}");
    assert_eq!(seen.len(), RULES.len(), "{seen:?}");
}

/// These seeds once differed: a placement that missed the new nodes of another revision, and a
/// restart that was decided in the pass in which the slot's other attempt changed.
#[test]
fn model_agrees_on_rare_runs() {
    for seed in [2316, 4011, 4107, 4925, 5267, 8172] {
        compare(seed);
    }
}
