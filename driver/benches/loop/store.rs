//! Fixtures: a store that discards commits, a prefilled journal, and the benchmark's shape.

use std::{
    collections::VecDeque,
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use checkpoint::{
    model::{
        owner::OwnerClaim,
        record::{RecordWrite, ShapeRow, ShapeSource},
    },
    sqlite::Journal,
    store::{Commit, Committed, Store, Ticket},
};
use driver::{StoreWake, system_clock};
use reconciler_core::{
    desired::{
        BootSpec, ClusterShape, DesiredNodeShape, JoinMode, NodeSpec, Policy, RunNodeGroupSpec,
    },
    durable::Durable,
    effect::Intent,
    id::{Generation, PlanHash, RunName, Uuid},
    observed::{NodeRecord, Shared},
    time::Millis,
};

pub(crate) const RUN: Uuid = Uuid::from_bytes([7; 16]);

/// Acknowledges every commit immediately and discards it, so that no storage cost is measured.
pub(crate) struct NullStore {
    queue: VecDeque<(Ticket, Commit)>,
    last: u64,
    wake: StoreWake,
    /// The number of steps submitted.
    steps: Arc<AtomicU64>,
}

impl NullStore {
    pub(crate) fn new(wake: StoreWake, steps: Arc<AtomicU64>) -> Self {
        Self { queue: VecDeque::new(), last: 0, wake, steps }
    }
}

impl Store for NullStore {
    fn submit(&mut self, commit: Commit) -> Ticket {
        self.last += 1;
        let steps = u64::try_from(commit.intents.len()).unwrap_or(u64::MAX);
        self.steps.fetch_add(steps, Ordering::Relaxed);
        let ticket = Ticket(self.last);
        self.queue.push_back((ticket, commit));
        (self.wake)();
        ticket
    }

    fn poll(&mut self) -> Option<Committed> {
        let (ticket, commit) = self.queue.pop_front()?;
        let seal = |intent: Intent| {
            let Intent { operation, step, fence, .. } = intent;
            Durable::seal(intent, operation, step, fence)
        };
        Some(Committed { ticket, result: Ok(commit.intents.into_iter().map(seal).collect()) })
    }

    fn is_used(&self, _hash: &PlanHash) -> bool {
        false
    }
}

pub(crate) fn run_name() -> io::Result<RunName> {
    "bench".parse().map_err(io::Error::other)
}

/// A shape of `n` nodes that are ready as soon as they run.
pub(crate) fn shape(n: u32) -> io::Result<Arc<ClusterShape>> {
    let spec = NodeSpec {
        role: "worker".to_owned(),
        provider: "instant".parse().map_err(io::Error::other)?,
        shape: DesiredNodeShape::default(),
        boot: BootSpec { command: vec!["node".to_owned()], ..BootSpec::default() },
        join: JoinMode::None,
    };
    let policy = Policy { settle: Millis::ZERO, stable: Millis::ZERO, ..Policy::default() };
    let width = 1_000;
    let groups = (0..n.div_ceil(width)).map(|at| {
        let name = format!("group{at:03}").parse().map_err(io::Error::other)?;
        let count = width.min(n - at * width);
        Ok(RunNodeGroupSpec::new(name, count, spec.clone(), policy.clone()))
    });
    let groups = groups.collect::<io::Result<Vec<_>>>()?;
    let shape = ClusterShape::new(run_name()?, RUN, Generation::new(1), groups);
    shape.map(Arc::new).map_err(io::Error::other)
}

/// The journal row for [`shape`].
pub(crate) fn shape_row(n: u32) -> io::Result<ShapeRow> {
    Ok(ShapeRow {
        shape: shape(n)?,
        source: ShapeSource::Cli,
        who: "bench".into(),
        plan: None,
        file_digest: None,
        at: system_clock()(),
    })
}

/// The claim with which the benchmark opens the journal.
pub(crate) fn claim() -> io::Result<OwnerClaim> {
    Ok(OwnerClaim {
        run: RUN,
        name: run_name()?,
        pid: std::process::id(),
        started: system_clock()(),
        host: "bench".to_owned(),
        machine: String::new(),
    })
}

/// Fills a journal with `records` and a shape of `n` nodes.
pub(crate) fn fill(dir: &Path, records: &[Shared<NodeRecord>], n: u32) -> io::Result<()> {
    let opened = Journal::open(dir, &claim()?, Box::new(|| {}));
    let (mut journal, _) = opened.map_err(io::Error::other)?;
    journal.submit(Commit {
        shape: Some(shape_row(n)?),
        records: records.iter().map(|record| RecordWrite::Put(Shared::clone(record))).collect(),
        ..Commit::default()
    });
    let done = journal.wait().ok_or_else(|| io::Error::other("the journal did not answer"))?;
    done.result.map_err(io::Error::other)?;
    drop(journal);
    // Ownership rows are normally written with intents. There were none, so open the journal once
    // more to create them outside the measurement.
    Journal::open(dir, &claim()?, Box::new(|| {})).map(drop).map_err(io::Error::other)
}
