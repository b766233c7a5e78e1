//! Builders for the ids, intents, records and commits of a small run.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
};

use checkpoint::{
    model::{
        event::{EventWrite, PassRow, Subject},
        operation::OperationWrite,
        owner::OwnerClaim,
        record::{RecordWrite, ShapeRow, ShapeSource, UsedPlan},
        recovered::Recovered,
        step::StepWrite,
    },
    sqlite::{Journal, reader::Reader},
    store::{Commit, Store, StoreError},
};
use reconciler_core::{
    checkpoint::StepMark,
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NodeSpec, Policy, ResourceSpec,
        RunNodeGroupSpec, VolumeSpec,
    },
    durable::Durable,
    effect::{CommandKind, Intent, NodeManagerCommand, NodeRequest, idempotency_key},
    id::{
        AttemptId, AttemptOrdinal, Fence, Generation, LogicalNodeId, OperationId, PassNumber,
        PlanHash, PlanSerial, StepId, Uuid,
    },
    observed::{Backoff, NodeRecord, NodeStage},
    resource::{ResourceAction, ResourceFact, ResourceRecord},
    saga::Compensation,
    time::{Millis, Timestamp},
};
use tempfile::TempDir;

pub(crate) const RUN: Uuid = Uuid::from_bytes([7; 16]);

/// The group of all nodes. It is created once and shared, as in a driver.
static WEB: LazyLock<RunNodeGroupSpec> = LazyLock::new(|| group(1));

pub(crate) fn claim() -> OwnerClaim {
    OwnerClaim {
        run: RUN,
        name: "demo".parse().unwrap(),
        pid: 4_711,
        started: Timestamp::from_millis(1_000),
        host: "here".to_owned(),
        machine: "this".to_owned(),
    }
}

/// A temporary directory to hold the state directory.
pub(crate) fn home() -> TempDir {
    tempfile::tempdir().unwrap()
}

pub(crate) fn open(dir: &Path) -> (Journal, Recovered) {
    Journal::open(dir, &claim(), Box::new(|| {})).unwrap()
}

/// Submits one commit and waits for its result.
pub(crate) fn persist(
    journal: &mut Journal,
    commit: Commit,
) -> Result<Vec<Durable<Intent>>, StoreError> {
    let ticket = journal.submit(commit);
    let answer = journal.wait().unwrap();
    assert_eq!(answer.ticket, ticket);
    answer.result
}

pub(crate) fn slot(index: u32) -> LogicalNodeId {
    LogicalNodeId::new(WEB.group.clone(), index)
}

fn spec() -> NodeSpec {
    let boot = BootSpec { command: vec!["serve".to_owned()], ..BootSpec::default() };
    NodeSpec {
        role: "web".to_owned(),
        provider: "process".parse().unwrap(),
        shape: DesiredNodeShape::default(),
        boot,
        join: JoinMode::None,
    }
}

fn group(count: u32) -> RunNodeGroupSpec {
    RunNodeGroupSpec::new("web".parse().unwrap(), count, spec(), Policy::default())
}

pub(crate) fn shape(generation: u64, count: u32) -> ClusterShape {
    let name = "demo".parse().unwrap();
    ClusterShape::new(name, RUN, Generation::new(generation), [group(count)]).unwrap()
}

pub(crate) fn shape_row(generation: u64, count: u32) -> ShapeRow {
    ShapeRow {
        shape: Arc::new(shape(generation, count)),
        source: ShapeSource::File,
        who: "ada".into(),
        plan: Some(plan(generation)),
        file_digest: Some(format!("digest-{generation}")),
        at: Timestamp::from_millis(generation),
    }
}

pub(crate) fn plan(n: u64) -> PlanHash {
    PlanHash::of(&n.to_be_bytes())
}

/// The `n`th used plan. The first has serial 0.
pub(crate) fn used(n: u64) -> UsedPlan {
    UsedPlan { hash: plan(n), serial: PlanSerial::new(n.saturating_sub(1)) }
}

pub(crate) fn record(index: u32, at: u64) -> NodeRecord {
    let stamped = WEB.stamp(RUN, slot(index), Generation::new(1), AttemptOrdinal::new(1));
    NodeRecord::fresh(stamped, Backoff::default(), Timestamp::from_millis(at))
}

pub(crate) fn put(index: u32, at: u64) -> RecordWrite {
    RecordWrite::Put(record(index, at).into())
}

/// A record whose lease has been requested.
pub(crate) fn asked(index: u32, at: u64) -> RecordWrite {
    let mut record = record(index, at);
    record.stage = NodeStage::LeaseRequested;
    RecordWrite::Put(record.into())
}

/// A destroyed record.
pub(crate) fn gone(index: u32, at: u64) -> RecordWrite {
    let mut record = record(index, at);
    record.stage = NodeStage::Destroyed { at: Timestamp::from_millis(at), failure: None };
    RecordWrite::Put(record.into())
}

pub(crate) fn intent(step: u64, operation: u64, index: u32, fence: Fence) -> Intent {
    let attempt = AttemptId::derive(RUN, &slot(index), Generation::new(1), AttemptOrdinal::new(1));
    let request = NodeRequest {
        run: RUN,
        slot: slot(index),
        attempt,
        revision: WEB.revision,
        spec: Arc::clone(&WEB.spec),
    };
    Intent {
        operation: OperationId::new(operation),
        step: StepId::new(step),
        fence,
        slot: slot(index),
        attempt,
        provider: WEB.spec.provider.clone(),
        action: NodeManagerCommand::CreateLease(request).into(),
        key: idempotency_key(attempt.uuid, CommandKind::CreateLease, ""),
        timeout: Millis::from_secs(5),
        admission: None,
    }
}

pub(crate) fn opened(id: u64) -> OperationWrite {
    OperationWrite::Open {
        id: OperationId::new(id),
        group: "web".parse().unwrap(),
        plan: plan(id),
        goals: format!("{{\"goal\":{id}}}"),
        compensation: id.is_multiple_of(2).then_some(Compensation { before: None }),
    }
}

pub(crate) fn event(subject: Subject, text: &str, at: u64) -> EventWrite {
    EventWrite {
        subject,
        kind: "failed".into(),
        text: text.into(),
        at: Timestamp::from_millis(at),
        pass: PassNumber::new(at),
    }
}

pub(crate) fn pass(n: u64) -> PassRow {
    PassRow {
        pass: PassNumber::new(n),
        at: Timestamp::from_millis(n),
        trigger: "tick".into(),
        facts: 1,
        transitions: 0,
        effects: 1,
        failures: 0,
        micros: 10,
    }
}

/// A commit like that of a pass: a pass row, an intent, its record and an event.
pub(crate) fn step_commit(step: u64, operation: u64, index: u32, fence: Fence) -> Commit {
    Commit {
        at: Timestamp::from_millis(step),
        pass: Some(pass(step)),
        intents: vec![intent(step, operation, index, fence)],
        records: vec![asked(index, step)],
        events: vec![event(Subject::Slot(slot(index)), "sent", step)],
        ..Commit::default()
    }
}

/// A commit that marks a step as verified.
pub(crate) fn verified(step: u64) -> Commit {
    let (step, mark, result) = (StepId::new(step), StepMark::Verified, "ok".into());
    let write = StepWrite { step, mark, failure: None, result, finished_at: None };
    Commit { steps: vec![write], ..Commit::default() }
}

/// The record of a volume whose creation has begun.
pub(crate) fn begun(name: &str) -> Arc<ResourceRecord> {
    let spec = Arc::new(ResourceSpec::Volume(VolumeSpec::new("process".parse().unwrap())));
    let mut record = ResourceRecord::new(format!("volume.{name}").parse().unwrap(), spec.clone());
    record.apply(ResourceFact::Began(ResourceAction::Ensure, spec, Fence::new(1)), Timestamp::ZERO);
    Arc::new(record)
}

/// The first commit of a run: a shape, its plan, and an open operation.
pub(crate) fn first_commit() -> Commit {
    Commit {
        at: Timestamp::from_millis(1),
        shape: Some(shape_row(1, 4)),
        used_plan: Some(used(1)),
        operations: vec![opened(1)],
        ..Commit::default()
    }
}

/// The state without ownership details, for comparing two stores.
pub(crate) fn facts(mut recovered: Recovered) -> Recovered {
    recovered.fence = Fence::default();
    recovered.previous_owner = None;
    recovered.leases.iter_mut().for_each(|row| {
        row.lease.fence = Fence::default();
        row.lease.owner = "somebody".parse().unwrap();
        row.lease.until = Timestamp::ZERO;
        row.lease.handoffs = 0;
        row.machine = String::new();
    });
    for operation in &mut recovered.open_operations {
        operation.row.fence = Fence::default();
        operation.steps.iter_mut().for_each(|step| step.fence = Fence::default());
    }
    recovered
}

/// Creates a journal with rows of every kind and one open operation, closes it, and returns its
/// content.
pub(crate) fn populate_journal(dir: &Path) -> Recovered {
    let (mut journal, recovered) = open(dir);
    persist(&mut journal, first_commit()).unwrap();
    for step in 1..=20 {
        let index = u32::try_from(step % 4).unwrap();
        persist(&mut journal, step_commit(step, 1, index, recovered.fence)).unwrap();
    }
    persist(&mut journal, Commit { operations: vec![opened(2)], ..Commit::default() }).unwrap();
    drop(journal);
    Reader::open(dir).unwrap().recovered().unwrap()
}

/// The content of every file under `dir`, except the shared-memory file and an empty WAL.
pub(crate) fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            all.extend(files(&path));
            continue;
        }
        let (name, bytes) = (path.to_string_lossy(), fs::read(&path).unwrap());
        let is_scratch = name.ends_with("-shm") || (name.ends_with("-wal") && bytes.is_empty());
        if !is_scratch {
            all.insert(path.clone(), bytes);
        }
    }
    all
}
