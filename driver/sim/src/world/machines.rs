//! The machines of the provider `rented`, in a script with `stop_after`.
//!
//! Each runs the rules of the real watchdog. At its deadline it stops or destroys itself, and it
//! stops once it has had no workload and no driver for `stop_after`. A boot voids its deadline.

use std::{collections::BTreeMap, time::Duration};

use executor_plugin::{BoxFuture, MachineLimit, NodeRef, RentedMachines, permit::Permit};
use reconciler_core::{
    cost::Money, effect::ExitStatus, id::LogicalNodeId, job::Chore, observed::ProviderMetadata,
    redact::Redacted,
};

use super::{
    config::HOURLY_DOLLARS,
    resources::Resource,
    work::{Effect, Worker},
};
use crate::{
    Defect,
    invariants::{
        machines::{self, Overdue},
        truth,
    },
    scenario::{rng::Rng, script::MachineCall},
    simulation::{SharedSim, Simulation},
};

/// The time between two checks of a watchdog, in milliseconds.
pub(crate) const TICK_MS: u64 = 2_000;
/// How long after its deadline a machine acts, so that a running driver comes first.
pub(crate) const HEAD_START_MS: u64 = 3_000;
/// The contacts that a driver makes within `stop_after`.
const CONTACTS: u64 = 4;
/// The longest time from the boot of a machine to its first login.
const LOGIN_MS: u64 = 8_000;
const RUNNING_PRICE: Money = Money::from_micros(HOURLY_DOLLARS * 1_000_000);
const DISK_PRICE: Money = Money::from_micros(HOURLY_DOLLARS * 10_000);

#[derive(Default)]
pub(crate) struct Machines {
    pub(crate) by_lease: BTreeMap<String, Machine>,
    pub(crate) failing_until: BTreeMap<MachineCall, u64>,
    /// True once a machine has reached its deadline with outputs that were not fetched.
    pub(crate) has_ended_with_outputs: bool,
    /// A node whose machine destroyed itself with outputs that were not fetched.
    pub(crate) lost_outputs: Option<LogicalNodeId>,
}

/// One machine. Times are simulated milliseconds.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) deadline: Option<u64>,
    keeps_disk: bool,
    /// When it last booted, had a workload or was contacted.
    used_at: u64,
    stopped_itself_at: Option<u64>,
    /// True while it is stopped because a driver asked for that.
    pub(crate) is_parked: bool,
    /// True if the last try of a transfer that its node waits for has failed.
    pub(crate) is_transfer_failing: bool,
    pub(crate) overdue: Overdue,
}

pub(crate) fn fails(sim: &Simulation, call: MachineCall) -> bool {
    sim.machines.failing_until.get(&call).is_some_and(|until| sim.now() < *until)
}

pub(crate) fn stop_after_ms(sim: &Simulation) -> Option<u64> {
    Some(sim.setup()?.stop_after? * 1_000)
}

/// Runs the watchdogs of all machines until the simulation ends.
#[expect(clippy::disallowed_methods, reason = "the simulated machines are a task")]
pub(crate) fn watch(shared: SharedSim) {
    let Some(stop_after) = shared.with(|sim| stop_after_ms(sim)) else { return };
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(Duration::from_millis(TICK_MS)).await;
            shared.with(|sim| tick(sim, stop_after));
        }
    });
}

fn tick(sim: &mut Simulation, stop_after: u64) {
    let now = sim.now();
    sim.machines.by_lease.retain(|id, _| sim.resources.leases.contains_key(id));
    let has_no_driver = sim.processes.iter().all(|process| process.dead);
    let mut ending = Vec::new();
    for (id, lease) in &sim.resources.leases {
        if lease.is_stopped || lease.handle.get(ProviderMetadata::STOPPABLE).is_none() {
            continue;
        }
        let machine =
            sim.machines.by_lease.entry(id.clone()).or_insert_with(|| Machine::booted(now));
        if lease.runs() {
            machine.used_at = now;
        }
        // A driver that dies during a start leaves the journal with the price of the disk.
        let record = sim.disk.record(&lease.slot);
        if has_no_driver && record.is_some_and(|record| record.is_machine_stopped()) {
            sim.truth.spend.unseen_ms += TICK_MS;
        }
        if machine.deadline.is_some_and(|at| at <= now) {
            sim.machines.has_ended_with_outputs |=
                sim.truth.training.unfetched.contains(&lease.attempt);
            ending.push((id.clone(), machine.keeps_disk));
        } else if now >= machine.used_at + stop_after {
            ending.push((id.clone(), true));
        }
    }
    for (id, keeps_disk) in ending {
        if keeps_disk {
            stop(sim, &id, Machine { stopped_itself_at: Some(now), ..Machine::default() });
        } else {
            destroy(sim, &id);
        }
    }
    truth::count_spend(sim);
    machines::count_overdue(sim);
}

impl Machine {
    fn booted(now: u64) -> Self {
        Self { used_at: now, ..Self::default() }
    }
}

fn destroy(sim: &mut Simulation, id: &str) {
    let Some(lease) = sim.resources.leases.remove(id) else { return };
    sim.log(&format!("the machine of {} destroys itself", lease.slot));
    sim.history.causes.insert(lease.attempt);
    // A driver counts it until the deadline in the journal, which a crash can leave one change behind.
    let journaled = sim.disk.record(&lease.slot).and_then(|record| record.job()?.destroys_at);
    let late_ms = journaled.map_or(0, |at| sim.wall().since(at).get());
    sim.truth.spend.unseen_ms += late_ms.max(HEAD_START_MS + TICK_MS);
    if sim.truth.training.unfetched.contains(&lease.attempt) {
        sim.machines.lost_outputs = Some(lease.slot);
    }
    sim.record_activity();
}

/// Stops a machine that runs, and leaves it in the state `stopped`.
fn stop(sim: &mut Simulation, id: &str, stopped: Machine) {
    let Some(lease) = sim.resources.leases.get_mut(id).filter(|lease| !lease.is_stopped) else {
        return;
    };
    if lease.runs() {
        lease.exit = Some(ExitStatus::Unknown);
    }
    lease.is_stopped = true;
    if sim.defect != Some(Defect::StopUnreported) {
        report_power(lease);
    }
    sim.history.causes.insert(lease.attempt);
    let how = if stopped.is_parked { "is stopped" } else { "stops itself" };
    let line = format!("the machine of {} {how}", lease.slot);
    sim.machines.by_lease.insert(id.to_owned(), stopped);
    sim.log(&line);
    sim.record_activity();
}

/// Starts a stopped machine. If it had stopped itself, returns how long ago.
fn start(sim: &mut Simulation, id: &str) -> Option<Duration> {
    let now = sim.now();
    let lease = sim.resources.leases.get_mut(id)?;
    let machine = sim.machines.by_lease.get_mut(id)?;
    let stopped_itself_at = machine.stopped_itself_at;
    if lease.is_stopped {
        lease.is_stopped = false;
        sim.truth.spend.unseen_ms += LOGIN_MS;
        report_power(lease);
        *machine = Machine { stopped_itself_at, ..Machine::booted(now) };
        let line = format!("the machine of {} starts", lease.slot);
        sim.log(&line);
        sim.record_activity();
    }
    stopped_itself_at.map(|at| Duration::from_millis(now - at))
}

/// Makes listings and inspections show whether the machine of `lease` is stopped.
fn report_power(lease: &mut Resource) {
    let facts = lease.handle.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    let mut facts: BTreeMap<_, _> = facts.collect();
    if lease.is_stopped {
        facts.insert(ProviderMetadata::STOPPED.to_owned(), "true".to_owned());
        DISK_PRICE.store_as_price(&mut facts);
    } else {
        facts.remove(ProviderMetadata::STOPPED);
        RUNNING_PRICE.store_as_price(&mut facts);
    }
    lease.handle = ProviderMetadata::new(facts);
}

/// Stores a limit on a machine, and returns the time until the next contact.
fn arm(sim: &mut Simulation, id: &str, limit: MachineLimit) -> Option<Duration> {
    let now = sim.now();
    let stop_after = stop_after_ms(sim)?;
    let machine = sim.machines.by_lease.entry(id.to_owned()).or_default();
    machine.used_at = now;
    machine.keeps_disk = limit.keeps_disk && sim.defect != Some(Defect::DiskNotKept);
    // A driver that keeps in contact has the time to fetch the outputs.
    let least = if machine.keeps_disk { stop_after } else { 0 };
    if sim.defect != Some(Defect::DeadlineDropped) {
        let left = limit.left.and_then(|left| u64::try_from(left.as_millis()).ok());
        machine.deadline = left.map(|left| now + left.max(least) + HEAD_START_MS);
    }
    Some(Duration::from_millis(stop_after / CONTACTS))
}

/// The machines as one driver reaches them.
pub(crate) struct SimMachines {
    pub(crate) shared: SharedSim,
    pub(crate) process: usize,
}

type Outcome<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

impl SimMachines {
    /// Runs one call, from request to response. `act` gets the ID of the lease.
    async fn call<T>(
        &self,
        permit: &Permit,
        effect: Effect<'_>,
        call: MachineCall,
        node: &NodeRef,
        act: impl FnOnce(&mut Simulation, &str) -> T,
    ) -> Result<T, Redacted> {
        Worker { shared: self.shared.clone(), process: self.process }.enter(permit, effect).await;
        let id = node.lease.id.as_str();
        let mut rng = self.shared.with(|sim| Rng::new(sim.seed, (id, sim.now())));
        tokio::time::sleep(Duration::from_millis(rng.between(1, 400))).await;
        let result = self.shared.with(|sim| {
            let Some(lease) = sim.resources.leases.get(id) else {
                return Err(Redacted::new("the machine does not exist"));
            };
            if fails(sim, call) || (call == MachineCall::Limit && lease.is_stopped) {
                return Err(Redacted::new("the machine does not respond"));
            }
            Ok(act(sim, id))
        });
        // A start returns only after a login, so a listing may show its result first.
        let longest = if call == MachineCall::Start { LOGIN_MS } else { 100 };
        tokio::time::sleep(Duration::from_millis(rng.between(1, longest))).await;
        result
    }
}

impl RentedMachines for SimMachines {
    fn claim<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        let effect = Effect::Chore(node, Chore::Claim);
        Box::pin(self.call(permit, effect, MachineCall::Start, node, |sim, id| {
            sim.resources.labels.remove(id);
        }))
    }

    fn start<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, Option<Duration>> {
        let effect = Effect::Chore(node, Chore::StartMachine);
        Box::pin(self.call(permit, effect, MachineCall::Start, node, start))
    }

    fn stop<'a>(&'a self, permit: &'a Permit, node: &'a NodeRef) -> Outcome<'a, ()> {
        let effect = Effect::Chore(node, Chore::StopMachine);
        Box::pin(self.call(permit, effect, MachineCall::Stop, node, |sim, id| {
            if sim.defect != Some(Defect::StopFaked) {
                stop(sim, id, Machine { is_parked: true, ..Machine::default() });
            }
        }))
    }

    fn limit<'a>(
        &'a self,
        permit: &'a Permit,
        node: &'a NodeRef,
        limit: MachineLimit,
    ) -> Outcome<'a, Option<Duration>> {
        let effect = Effect::Limit(node, limit);
        Box::pin(
            self.call(permit, effect, MachineCall::Limit, node, move |sim, id| arm(sim, id, limit)),
        )
    }
}
