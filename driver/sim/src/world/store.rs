//! The simulated journal. It writes commits in delayed, atomic batches, and loses unwritten ones
//! when their driver dies.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use checkpoint::{
    model::{record::RecordWrite, recovered::Recovered},
    store::{
        BackendError, BackendErrorKind, Commit, Committed, ResourceStore, ResourceWrite, Store,
        StoreError, Ticket,
    },
};
use driver_event_loop::assemble::StoreWake;
use executor_util::mutex::locked;
use reconciler_core::{
    durable::Durable,
    effect::Intent,
    id::{Fence, LogicalNodeId, PlanHash},
    observed::{NodeRecord, Shared},
    resource::ResourceRecord,
};
use tokio::time::Instant;

use super::resources::Origin;
use crate::{
    bugs::{
        catalog::Bug,
        defects::{self, Defect},
        store::{acks_early, fake_ack, taken_over, torn},
    },
    invariants::{registry, truth},
    scenario::{
        event::{Event, Written},
        model::CrashPoint,
        rng::Rng,
    },
    simulation::{SharedSim, Simulation},
};

/// The journal as used by one driver.
pub(crate) struct SimStore {
    shared: SharedSim,
    process: usize,
    fence: Fence,
    defect: Option<Defect>,
    last: Ticket,
    queue: Vec<Job>,
    answers: Answers,
    durable: Arc<Mutex<Vec<Durable<Arc<ResourceRecord>>>>>,
    /// When the writer finishes the batches submitted so far.
    free_at: Instant,
    /// A batch waits for room on the disk until this time.
    failing_until: u64,
    wake: Arc<Mutex<StoreWake>>,
}

type Job = (Ticket, Commit, Vec<ResourceWrite>);
type Answers = Arc<Mutex<VecDeque<Committed>>>;

impl SimStore {
    /// Takes over the run for a new driver, and returns the durable state.
    pub(crate) fn take(shared: &SharedSim, process: usize, wake: StoreWake) -> (Self, Recovered) {
        let (fence, bug, recovered) = shared.with(|sim| {
            let (disk, mut recovered) = sim.disk.restart();
            sim.history.held_steps = crate::invariants::lanes::held_steps(&recovered);
            defects::corrupt(sim.defect, &mut recovered);
            if sim.defect == Some(Defect::RecordsRevived) {
                recovered.records = sim.recovery.copy.restart().1.records;
            }
            sim.disk = disk;
            sim.taken_at = sim.now();
            let now = sim.taken_at;
            sim.history.taken(now);
            (recovered.fence, sim.bug, recovered)
        });
        let store = Self {
            shared: shared.clone(),
            process,
            fence,
            defect: shared.with(|sim| sim.defect),
            last: Ticket(0),
            queue: Vec::new(),
            answers: Arc::default(),
            durable: Arc::default(),
            free_at: Instant::now(),
            failing_until: 0,
            wake: Arc::new(Mutex::new(wake)),
        };
        let recovered = taken_over(bug, through_bytes(recovered));
        if bug == Some(Bug::StepReplayed) {
            store.replay(shared.with(|sim| sim.history.replayable(fence)));
        } else if store.defect == Some(Defect::CreateReplayed)
            && let Some(first) = shared.with(|sim| sim.history.intents.first().cloned())
        {
            store.replay(vec![Intent { fence, ..first }]);
        }
        (store, recovered)
    }

    /// Acknowledges settled intents again.
    fn replay(&self, intents: Vec<Intent>) {
        if let Some(answer) = fake_ack(Ticket(0), self.fence, intents) {
            locked(&self.answers).push_back(answer);
        }
    }

    fn delay(&self) -> Duration {
        self.shared.with(|sim| {
            if let Some(slow) = sim.slow_write.take() {
                sim.slow_until = sim.slow_until.max(sim.full_until).max(sim.now()) + slow;
                return Duration::from_millis(slow);
            }
            let mut rng = Rng::new(sim.seed, ("disk", self.process, self.last.0));
            Duration::from_millis(rng.between(1, 15))
        })
    }
}

/// Round-trips the records through JSON, as a real journal does.
fn through_bytes(recovered: Recovered) -> Recovered {
    let read = |record: &NodeRecord| {
        let text = serde_json::to_string(record).expect("a record is written as JSON");
        serde_json::from_str(&text).expect("a written record can be read back")
    };
    let records = recovered.records.iter().map(read).collect();
    Recovered { records, ..recovered }
}

impl ResourceStore for SimStore {
    fn recovered_resources(&self) -> Vec<ResourceRecord> {
        let records = self.shared.with(|sim| sim.disk.recovered_resources());
        let text = serde_json::to_string(&records).expect("a record is written as JSON");
        serde_json::from_str(&text).expect("a written record can be read back")
    }

    fn recovered_ledger(&self) -> reconciler_core::cost::Ledger {
        self.shared.with(|sim| defects::recovered_ledger(sim.defect, &sim.disk.recovered_ledger()))
    }

    fn take_durable(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        std::mem::take(&mut locked(&self.durable))
    }

    fn submit_with(&mut self, commit: Commit, writes: Vec<ResourceWrite>) -> Ticket {
        self.last = Ticket(self.last.0 + 1);
        let lost = self.shared.with(|sim| {
            sim.is_dead(self.process)
                || (!commit.is_empty() && sim.dies_at(CrashPoint::BeforeCommit, self.process))
        });
        if lost {
            return self.last;
        }
        let bug = self.shared.with(|sim| sim.bug);
        if acks_early(bug, &commit)
            && let Some(answer) = fake_ack(self.last, self.fence, commit.intents.clone())
        {
            locked(&self.answers).push_back(answer);
        }
        if self.shared.with(|sim| permits_early(sim, &commit, &writes)) {
            locked(&self.answers)
                .push_back(Committed { ticket: self.last, result: Ok(Vec::new()) });
            locked(&self.wake)();
        }
        self.queue.push((self.last, commit, writes));
        self.last
    }
}

impl Store for SimStore {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.submit_with(commit, Vec::new())
    }

    fn resources(&mut self) -> Option<&mut dyn ResourceStore> {
        Some(self)
    }

    #[expect(clippy::disallowed_methods, reason = "the simulated writer is a task")]
    fn flush(&mut self) {
        let batch = std::mem::take(&mut self.queue);
        if batch.is_empty() || self.shared.is_dead(self.process) {
            return;
        }
        let (now, full_until) = self.shared.with(|sim| (sim.now(), sim.full_until));
        if full_until > now.max(std::mem::replace(&mut self.failing_until, full_until)) {
            locked(&self.wake)();
        }
        let room_at = Instant::now() + Duration::from_millis(full_until.saturating_sub(now));
        self.free_at = self.free_at.max(room_at) + self.delay();
        let (shared, process, fence) = (self.shared.clone(), self.process, self.fence);
        let (answers, wake, at) = (Arc::clone(&self.answers), Arc::clone(&self.wake), self.free_at);
        let durable = Arc::clone(&self.durable);
        tokio::spawn(async move {
            tokio::time::sleep_until(at).await;
            let done = shared.with(|sim| write(sim, process, fence, batch));
            let intents = shared.with(|sim| std::mem::take(&mut sim.attachments.durable));
            if let Some(done) = done {
                locked(&durable).extend(intents);
                locked(&answers).extend(done);
                locked(&wake)();
            }
        });
    }

    fn poll(&mut self) -> Option<Committed> {
        self.flush();
        if self.defect == Some(Defect::JournalAlwaysWakes) {
            locked(&self.wake)();
        }
        locked(&self.answers).pop_front()
    }

    fn outage(&self) -> Option<BackendError> {
        let lag = if self.defect == Some(Defect::RoomUnnoticed) { 10_000 } else { 0 };
        let is_full = self.shared.with(|sim| {
            sim.now() < lag + if sim.is_seen_full { sim.full_until } else { self.failing_until }
        });
        is_full.then(|| BackendError::new(BackendErrorKind::Full, "the disk is full"))
    }

    fn is_used(&self, hash: &PlanHash) -> bool {
        self.shared.with(|sim| sim.disk.is_used(hash))
    }
}

/// True if the commit is acknowledged before it is written, for [`Defect::PermitEarly`].
fn permits_early(sim: &Simulation, commit: &Commit, writes: &[ResourceWrite]) -> bool {
    sim.defect == Some(Defect::PermitEarly)
        && commit.intents.is_empty()
        && !writes.iter().any(|write| matches!(write, ResourceWrite::Begin(_)))
}

/// Fills the disk for a time that depends on the seed.
pub(crate) fn fill_disk(sim: &mut Simulation) {
    let mut rng = Rng::new(sim.seed, ("full", sim.now()));
    sim.full_until = sim.full_until.max(sim.now() + rng.between(1_000, 60_000));
    sim.is_seen_full = rng.one_in(2);
}

/// Writes a batch with one sync. Returns `None` if the driver dies before or just after it.
fn write(
    sim: &mut Simulation,
    process: usize,
    fence: Fence,
    batch: Vec<Job>,
) -> Option<Vec<Committed>> {
    if sim.is_dead(process) {
        sim.log(&format!("lost: {} commits of driver {process}", batch.len()));
        return None;
    }
    let mut done = Vec::new();
    for (ticket, mut commit, writes) in batch {
        sim.attachments.writes = writes;
        crate::bugs::writes::corrupt(sim, &mut commit);
        let acked =
            acks_early(sim.bug, &commit) || permits_early(sim, &commit, &sim.attachments.writes);
        let result = commit_fenced(sim, process, fence, commit);
        if let Err(error) = &result {
            sim.log(&format!("commit of driver {process} failed: {error}"));
        }
        if !acked || result.is_err() {
            done.push(Committed { ticket, result });
        }
    }
    (!sim.dies_at(CrashPoint::AfterCommit, process)).then_some(done)
}

type CommitResult = Result<Vec<Durable<Intent>>, StoreError>;

fn commit_fenced(
    sim: &mut Simulation,
    process: usize,
    mine: Fence,
    commit: Commit,
) -> CommitResult {
    let present = sim.disk.fence();
    if mine != present && sim.bug != Some(Bug::UnfencedWrites) {
        return Err(StoreError::Fenced { mine, present });
    }
    if let Some((first, second)) = torn(sim.bug, &commit) {
        commit_atomic(sim, process, mine, first)?;
        return commit_atomic(sim, process, mine, second);
    }
    commit_atomic(sim, process, mine, commit)
}

/// Marks resources as stray if the driver dropped them while they were not visible yet.
fn disown(sim: &mut Simulation, before: &BTreeMap<LogicalNodeId, Option<Shared<NodeRecord>>>) {
    let leases = |record: Option<&NodeRecord>| -> BTreeSet<String> {
        let attempts = record.into_iter().flat_map(|it| it.attempts().chain(it.left_behind()));
        attempts.filter_map(|one| Some(one.stage.lease()?.id.to_string())).collect()
    };
    for (slot, before) in before {
        let kept = leases(sim.disk.record(slot).map(AsRef::as_ref));
        for lease in leases(before.as_deref()).difference(&kept) {
            let hidden =
                sim.resources.leases.get(lease).is_some_and(|resource| sim.hides(resource));
            if let Some(resource) = sim.resources.leases.get_mut(lease).filter(|_| hidden) {
                resource.origin = Origin::Stray;
            }
        }
    }
}

fn commit_atomic(
    sim: &mut Simulation,
    process: usize,
    mine: Fence,
    commit: Commit,
) -> CommitResult {
    let slots = commit.records.iter().map(|write| match write {
        RecordWrite::Put(record) => record.slot.clone(),
        RecordWrite::Remove(slot) => slot.clone(),
    });
    let before: BTreeMap<LogicalNodeId, Option<Shared<NodeRecord>>> = slots
        .map(|slot| {
            let record = sim.disk.record(&slot).cloned();
            (slot, record)
        })
        .collect();
    let all =
        if commit.intents.is_empty() { Vec::new() } else { sim.disk.records().cloned().collect() };
    let kept = commit.clone();
    let shape_before = sim.disk.shape().map(|row| Arc::clone(&row.shape));
    let resources = &sim.disk.recovered_resources();
    let run_record = &super::data_tasks::stored_record(sim);
    sim.disk.submit_with(commit, std::mem::take(&mut sim.attachments.writes));
    let result = sim.disk.poll().map_or(Err(StoreError::WriterGone), |done| done.result);
    if result.is_ok() {
        let numbers = sim.history.newest;
        let written = Written {
            process,
            mine,
            commit: &kept,
            before: &before,
            all: &all,
            resources,
            shape: shape_before.as_deref(),
            run_record,
            numbers,
        };
        sim.log(&written.to_string());
        truth::wrote(sim, &written);
        registry::check(sim, &Event::Written(&written));
        let shape = sim.disk.shape().map(|row| Arc::clone(&row.shape));
        sim.history.wrote(&kept, shape.as_deref());
        disown(sim, &before);
        truth::count_spend(sim);
        let intents = sim.disk.take_durable();
        if !kept.intents.is_empty() || !intents.is_empty() {
            sim.start_takeover(process);
        }
        sim.attachments.durable.extend(intents);
    }
    result
}
