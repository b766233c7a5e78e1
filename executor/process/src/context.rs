//! The state that all calls of one process provider share.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, TryLockError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use executor_kit::{
    fence_file::{FenceFile, check_fence},
    volumes::Volumes,
};
use executor_os::held::Held;
use executor_plugin::{EffectContext, ProviderEnv};
use executor_source::{Store, Trees};
use executor_util::mutex::locked;
use executor_volume::VolumeStore;
use reconciler_model::{
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::ProviderMetadata,
};
use rustix::process::{Pid, Signal};

use super::{
    bootstrap::prepare::Inherited,
    data::Claims,
    error::Problem,
    lease::{
        cleanup::Sweeper,
        files::{LeaseDir, Owner, lease_name, parse_lease_name},
        ports::Ports,
    },
    logs::rotation::Rotation,
    os::{
        blocking_pool::BlockingPool,
        exit_status::{send, wait},
    },
    shim::Shim,
    tree::ProcessTable,
    volume::Directories,
};
use crate::source::written::Survey;

/// The number of released attempts to remember, which exceeds the number in progress at once.
const RELEASED_MAX: usize = 65_536;

/// The state of a process provider.
#[derive(Debug)]
pub(crate) struct ProcessContext {
    pub(super) env: ProviderEnv,
    pub(super) fence: FenceFile,
    pub(super) ports: Ports,
    pub(super) inherited: Inherited,
    pub(super) rotation: Arc<Rotation>,
    pub(super) sweeper: Arc<Sweeper>,
    pub(super) process_table: ProcessTable,
    pub(super) data: Claims,
    pub(super) directories: Arc<Directories>,
    pub(super) volumes: Volumes,
    pub(super) snapshots: Store,
    pub(super) sources: Trees,
    pub(super) written: Survey,
    /// Reads the exit statuses of watched workloads.
    pub(super) exit_pool: BlockingPool,
    pub(super) shim: Arc<Shim>,
    /// Runs the effects that never wait.
    pub(super) effect_pool: BlockingPool,
    /// True once the probes of earlier drivers have been killed.
    pub(super) old_probes_killed: Mutex<bool>,
    had_effect: AtomicBool,
    attempt_locks: Mutex<BTreeMap<Uuid, Arc<AttemptLock>>>,
    released: Mutex<BTreeSet<Uuid>>,
    watched: Mutex<BTreeMap<Uuid, (ProviderMetadata, Arc<Held>)>>,
}

impl ProcessContext {
    pub(super) fn new(mut env: ProviderEnv, log_max_bytes: u64) -> Self {
        let snapshots = Store::of(&env.state_dir);
        env.state_dir = resolved(&env.state_dir);
        // Nodes do not start in the driver's working directory.
        env.base_dir = std::path::absolute(&env.base_dir).unwrap_or(env.base_dir);
        let directories = Arc::new(Directories::new(&env));
        Self {
            volumes: Volumes::new(VolumeStore::within(directories.clone(), &env.state_dir)),
            directories,
            snapshots,
            sources: Trees::of_sources(&env.state_dir),
            written: Survey::default(),
            fence: FenceFile::open(&env.state_dir),
            ports: Ports::default(),
            inherited: Inherited::read(),
            rotation: Arc::new(Rotation::new(log_max_bytes)),
            sweeper: Arc::default(),
            process_table: ProcessTable::default(),
            data: Claims::new(&env.state_dir),
            exit_pool: BlockingPool::new(1),
            shim: Shim::new(env.state_dir.clone(), log_max_bytes),
            effect_pool: BlockingPool::new(pool_size()),
            old_probes_killed: Mutex::default(),
            had_effect: AtomicBool::new(false),
            attempt_locks: Mutex::default(),
            released: Mutex::default(),
            watched: Mutex::default(),
            env,
        }
    }

    /// Rejects the effect of a stale driver. Does not create the fence file.
    pub(super) fn admit(&self, fence: Fence) -> Result<(), Problem> {
        Ok(self.fence.admit(fence, false)?)
    }

    /// Returns true only on the first call.
    pub(super) fn is_first_effect(&self) -> bool {
        !self.had_effect.swap(true, Ordering::SeqCst)
    }

    /// The directory of an attempt's lease.
    pub(super) fn dir(&self, slot: &LogicalNodeId, attempt: AttemptId) -> LeaseDir {
        LeaseDir::new(self.env.state_dir.join(lease_name(slot, attempt.ordinal)))
    }

    /// The directory of the lease `name`, or `None` if that is not a lease name.
    pub(super) fn leased(&self, name: &str) -> Option<LeaseDir> {
        parse_lease_name(name)?;
        Some(LeaseDir::new(self.env.state_dir.join(name)))
    }

    /// The path to which a lease is moved before it is deleted.
    pub(super) fn gone_path(&self, name: &str) -> PathBuf {
        self.env.state_dir.join(format!(".gone.{name}"))
    }

    /// The lease directory of `ctx`, and its owner if the lease exists.
    pub(super) fn owned(&self, ctx: &EffectContext) -> Result<(LeaseDir, Option<Owner>), Problem> {
        let dir = self.dir(&ctx.slot, ctx.attempt);
        let owner = owned_by(&dir, ctx.run, &ctx.slot, ctx.attempt)?;
        if let Some(owner) = &owner {
            check_fence(ctx.fence, owner.fence)?;
        }
        Ok((dir, owner))
    }

    /// The lock of an attempt.
    pub(super) fn attempt_lock(&self, attempt: Uuid) -> Arc<AttemptLock> {
        Arc::clone(locked(&self.attempt_locks).entry(attempt).or_default())
    }

    /// True once after a recent effect on `attempt`, whose files are then in the kernel's cache.
    pub(super) fn follows_effect(&self, attempt: Uuid) -> bool {
        let entered =
            locked(&self.attempt_locks).get(&attempt).and_then(|it| locked(&it.entered).take());
        entered.is_some_and(|at| at.elapsed() < Duration::from_secs(1))
    }

    /// Drops the state of a destroyed attempt, and remembers that this process destroyed it.
    pub(super) fn release(&self, attempt: Uuid) {
        locked(&self.attempt_locks).remove(&attempt);
        locked(&self.watched).remove(&attempt);
        let mut released = locked(&self.released);
        if released.len() >= RELEASED_MAX {
            released.clear();
        }
        released.insert(attempt);
    }

    /// Undoes [`Self::release`] for an attempt that gets a lease again.
    pub(super) fn unrelease(&self, attempt: Uuid) {
        locked(&self.released).remove(&attempt);
    }

    /// Caches the handle of `workload`. Polling it is much cheaper than reading files and `/proc`.
    pub(super) fn note_watched(
        &self,
        attempt: Uuid,
        workload: &ProviderMetadata,
        held: &Arc<Held>,
    ) {
        held.make_room();
        locked(&self.watched).insert(attempt, (workload.clone(), Arc::clone(held)));
    }

    /// The cached handle of `workload`.
    pub(super) fn watched(&self, attempt: Uuid, workload: &ProviderMetadata) -> Option<Arc<Held>> {
        let watched = locked(&self.watched);
        watched
            .get(&attempt)
            .filter(|(known, _)| known == workload)
            .map(|(_, held)| Arc::clone(held))
    }

    /// The workload of an attempt, if it is watched and still running.
    pub(super) fn running(&self, attempt: Uuid) -> Option<ProviderMetadata> {
        let (workload, held) = locked(&self.watched).get(&attempt).cloned()?;
        matches!(wait(&held, Instant::now()), Ok(false)).then_some(workload)
    }

    /// True if a start is in progress on a lease or was interrupted, once the shim has finished
    /// what it was asked for.
    pub(super) fn is_starting(&self, dir: &LeaseDir) -> Result<bool, Problem> {
        if !dir.is_starting()? {
            return Ok(false);
        }
        self.shim.sync(dir)?;
        dir.is_starting()
    }

    /// True if this process destroyed the attempt's processes and directory.
    pub(super) fn has_released(&self, attempt: Uuid) -> bool {
        locked(&self.released).contains(&attempt)
    }
}

/// Makes `path` absolute and resolves its links, because nodes carry it and are recognised by it.
/// Components that do not exist yet will be created as plain directories.
pub(super) fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let whole = path.ancestors().find_map(|known| {
        let rest = path.strip_prefix(known).ok()?;
        Some(fs::canonicalize(known).ok()?.iter().chain(rest).collect())
    });
    whole.unwrap_or(path)
}

/// The owner of the lease in `dir`, if it exists. Fails if it belongs to another attempt.
pub(super) fn owned_by(
    dir: &LeaseDir,
    run: Uuid,
    slot: &LogicalNodeId,
    attempt: AttemptId,
) -> Result<Option<Owner>, Problem> {
    let Some(owner) = dir.owner()? else { return Ok(None) };
    let foreign = |why| Err(Problem::Foreign { path: dir.path().to_owned(), why });
    if owner.run != run {
        return foreign("another run");
    }
    if owner.attempt != attempt.uuid || owner.slot != *slot || owner.ordinal != attempt.ordinal {
        return foreign("another attempt");
    }
    Ok(Some(owner))
}

/// Serializes the effects of one attempt, and lets a cancel preempt them.
#[derive(Debug, Default)]
pub(crate) struct AttemptLock {
    busy: Mutex<()>,
    cancelled: AtomicBool,
    /// When an effect last began, until an inspection follows it.
    entered: Mutex<Option<Instant>>,
    command: Mutex<Option<(Pid, Arc<Held>)>>,
    /// When a watch saw the workload exit, and whether it is known to have left no process behind.
    exit: Mutex<Option<(Instant, bool)>>,
}

impl AttemptLock {
    /// Waits until no other effect of this attempt is in progress.
    pub(super) fn enter(&self) -> MutexGuard<'_, ()> {
        self.note_effect();
        locked(&self.busy)
    }

    pub(super) fn note_effect(&self) {
        *locked(&self.entered) = Some(Instant::now());
    }

    /// Kills a running verify command or hook, then waits for the lock.
    pub(super) fn preempt(&self) -> MutexGuard<'_, ()> {
        self.cancelled.store(true, Ordering::SeqCst);
        self.kill_command();
        let guard = locked(&self.busy);
        self.cancelled.store(false, Ordering::SeqCst);
        guard
    }

    /// True if an effect of this attempt is in progress.
    pub(super) fn is_busy(&self) -> bool {
        matches!(self.busy.try_lock(), Err(TryLockError::WouldBlock))
    }

    /// True if a cancel is waiting for the lock.
    pub(super) fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::SeqCst)
    }

    /// Registers the running verify command or hook, so that a cancel can kill it.
    pub(super) fn note_command(&self, command: Option<(Pid, Arc<Held>)>) {
        *locked(&self.command) = command;
        if self.is_cancelled() {
            self.kill_command();
        }
    }

    fn kill_command(&self) {
        if let Some((pid, held)) = locked(&self.command).as_ref()
            && let Err(problem) = send(*pid, held, Signal::KILL)
        {
            tracing::warn!(problem = %problem.message(), "cannot kill a command");
        }
    }

    /// Records that the workload exited just now.
    pub(super) fn note_exit(&self, is_clean: bool) {
        *locked(&self.exit) = Some((Instant::now(), is_clean));
    }

    /// Forgets the exit of an earlier workload.
    pub(super) fn note_start(&self) {
        *locked(&self.exit) = None;
    }

    /// True if the workload exited so recently that its process id cannot have led another session
    /// since.
    pub(super) fn has_just_exited(&self) -> bool {
        locked(&self.exit).is_some_and(|(at, _)| at.elapsed() < Duration::from_secs(30))
    }

    /// True if no process of the workload is left, so that a stop has nothing to wait for.
    pub(super) fn is_over(&self) -> bool {
        locked(&self.exit).is_some_and(|(_, is_clean)| is_clean)
    }
}

/// Two threads per CPU: one works while the other waits for the file system.
fn pool_size() -> usize {
    std::thread::available_parallelism().map_or(4, |cores| cores.get().saturating_mul(2))
}
