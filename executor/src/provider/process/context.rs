//! What all operations of one process provider share: its place, its reservations, and one lane per attempt.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, TryLockError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use reconciler_core::{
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
        blocking_pool::Errands,
        exit_status::{send, wait},
        fd_limit,
    },
    shim::Shim,
    tree::Census,
};
use crate::provider::common::fence_file::{FenceFile, check_fence};
use crate::{
    plugin::{EffectContext, ProviderEnv},
    provider::common::mutex::locked,
};

/// Released attempts that are remembered; enough for every attempt that is under way at once.
const RELEASED_MAX: usize = 65_536;

/// The shared part of a process provider.
#[derive(Debug)]
pub(crate) struct ProcessContext {
    pub(super) place: ProviderEnv,
    pub(super) fence: FenceFile,
    pub(super) ports: Ports,
    pub(super) inherited: Inherited,
    pub(super) rotation: Arc<Rotation>,
    pub(super) sweeper: Arc<Sweeper>,
    pub(super) census: Census,
    pub(super) data: Claims,
    /// Ends that are to be told.
    pub(super) errands: Errands,
    pub(super) shim: Arc<Shim>,
    /// Effects that only work and never wait.
    pub(super) briefs: Errands,
    /// True once no probe of an earlier driver is left.
    pub(super) asks_alone: Mutex<bool>,
    begun: AtomicBool,
    lanes: Mutex<BTreeMap<Uuid, Arc<Lane>>>,
    released: Mutex<BTreeSet<Uuid>>,
    watched: Mutex<BTreeMap<Uuid, (ProviderMetadata, Arc<OwnedFd>)>>,
}

impl ProcessContext {
    pub(super) fn new(mut place: ProviderEnv, log_max_bytes: u64) -> Self {
        place.state_dir = resolved(&place.state_dir);
        // Nodes start in other directories than the driver's.
        place.base_dir = std::path::absolute(&place.base_dir).unwrap_or(place.base_dir);
        Self {
            fence: FenceFile::open(&place.state_dir),
            ports: Ports::default(),
            inherited: Inherited::read(),
            rotation: Arc::new(Rotation::new(log_max_bytes)),
            sweeper: Arc::default(),
            census: Census::default(),
            data: Claims::new(&place.state_dir),
            errands: Errands::new(1),
            shim: Shim::new(place.state_dir.clone(), log_max_bytes),
            briefs: Errands::new(turns()),
            asks_alone: Mutex::default(),
            begun: AtomicBool::new(false),
            lanes: Mutex::default(),
            released: Mutex::default(),
            watched: Mutex::default(),
            place,
        }
    }

    /// Rejects the effect of a stale driver. Does not create the fence file.
    pub(super) fn admit(&self, fence: Fence) -> Result<(), Problem> {
        Ok(self.fence.admit(fence, false)?)
    }

    /// True once: for the first effect that was admitted here.
    pub(super) fn begins_here(&self) -> bool {
        !self.begun.swap(true, Ordering::SeqCst)
    }

    /// The directory of an attempt's lease.
    pub(super) fn dir(&self, slot: &LogicalNodeId, attempt: AttemptId) -> LeaseDir {
        LeaseDir::new(self.place.state_dir.join(lease_name(slot, attempt.ordinal)))
    }

    /// The directory of the lease of that name, if it is one.
    pub(super) fn leased(&self, name: &str) -> Option<LeaseDir> {
        parse_lease_name(name)?;
        Some(LeaseDir::new(self.place.state_dir.join(name)))
    }

    /// Where the lease of that name is moved before it is removed.
    pub(super) fn gone_path(&self, name: &str) -> PathBuf {
        self.place.state_dir.join(format!(".gone.{name}"))
    }

    /// The lease of `ctx` and whose it is; `None` if there is no such lease.
    pub(super) fn owned(&self, ctx: &EffectContext) -> Result<(LeaseDir, Option<Owner>), Problem> {
        let dir = self.dir(&ctx.slot, ctx.attempt);
        let owner = owned_by(&dir, ctx.run, &ctx.slot, ctx.attempt)?;
        if let Some(owner) = &owner {
            check_fence(ctx.fence, owner.fence)?;
        }
        Ok((dir, owner))
    }

    /// The lane of an attempt.
    pub(super) fn lane(&self, attempt: Uuid) -> Arc<Lane> {
        Arc::clone(locked(&self.lanes).entry(attempt).or_default())
    }

    /// Forgets an attempt that is gone, but for the fact that this process saw it go.
    pub(super) fn release(&self, attempt: Uuid) {
        locked(&self.lanes).remove(&attempt);
        locked(&self.watched).remove(&attempt);
        let mut released = locked(&self.released);
        if released.len() >= RELEASED_MAX {
            released.clear();
        }
        released.insert(attempt);
    }

    /// Forgets that the attempt went: it gets a lease once more.
    pub(super) fn unrelease(&self, attempt: Uuid) {
        locked(&self.released).remove(&attempt);
    }

    /// Notes that `fd` is proven to refer to `workload`: it tells at a small part of what files and `/proc` cost.
    pub(super) fn note_watched(
        &self,
        attempt: Uuid,
        workload: &ProviderMetadata,
        fd: &Arc<OwnedFd>,
    ) {
        fd_limit::make_room(fd);
        locked(&self.watched).insert(attempt, (workload.clone(), Arc::clone(fd)));
    }

    /// The descriptor of `workload`, if one was noted.
    pub(super) fn watched(
        &self,
        attempt: Uuid,
        workload: &ProviderMetadata,
    ) -> Option<Arc<OwnedFd>> {
        let watched = locked(&self.watched);
        watched.get(&attempt).filter(|(known, _)| known == workload).map(|(_, fd)| Arc::clone(fd))
    }

    /// The workload of an attempt, if it is watched and runs.
    pub(super) fn running(&self, attempt: Uuid) -> Option<ProviderMetadata> {
        let (workload, fd) = locked(&self.watched).get(&attempt).cloned()?;
        matches!(wait(&fd, Instant::now()), Ok(false)).then_some(workload)
    }

    /// True if a start is in progress on a lease or was interrupted, once the shim has finished what it was asked for.
    pub(super) fn is_starting(&self, dir: &LeaseDir) -> Result<bool, Problem> {
        if !dir.is_starting()? {
            return Ok(false);
        }
        self.shim.sync(dir)?;
        dir.is_starting()
    }

    /// True if this process itself saw the attempt's processes and directory go.
    pub(super) fn has_released(&self, attempt: Uuid) -> bool {
        locked(&self.released).contains(&attempt)
    }
}

/// The path without links, whichever way it was given: nodes carry it, and are recognised by it. What does not
/// exist yet will be made as a plain directory.
fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let whole = path.ancestors().find_map(|known| {
        let rest = path.strip_prefix(known).ok()?;
        Some(fs::canonicalize(known).ok()?.iter().chain(rest).collect())
    });
    whole.unwrap_or(path)
}

/// Whose the lease in `dir` is, if it is the given attempt's.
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

/// One attempt's way through the provider: its effects come one after another, and a cancel overtakes.
#[derive(Debug, Default)]
pub(crate) struct Lane {
    busy: Mutex<()>,
    cancelled: AtomicBool,
    command: Mutex<Option<(Pid, Arc<OwnedFd>)>>,
    /// When a watch saw the workload exit, and whether it is known to have left no process behind.
    exit: Mutex<Option<(Instant, bool)>>,
}

impl Lane {
    /// Waits until no other effect of this attempt is under way.
    pub(super) fn enter(&self) -> MutexGuard<'_, ()> {
        locked(&self.busy)
    }

    /// Breaks a verify command or a hook off that still runs, then waits for the lane.
    pub(super) fn overtake(&self) -> MutexGuard<'_, ()> {
        self.cancelled.store(true, Ordering::SeqCst);
        self.kill_command();
        let guard = locked(&self.busy);
        self.cancelled.store(false, Ordering::SeqCst);
        guard
    }

    /// True if an effect of this attempt is under way.
    pub(super) fn is_busy(&self) -> bool {
        matches!(self.busy.try_lock(), Err(TryLockError::WouldBlock))
    }

    /// True if a cancel waits for the lane.
    pub(super) fn is_cancelled(&self) -> bool {
        self.cancelled.load(Ordering::SeqCst)
    }

    /// Registers the running verify command or hook, so that a cancel can kill it.
    pub(super) fn note_command(&self, command: Option<(Pid, Arc<OwnedFd>)>) {
        *locked(&self.command) = command;
        if self.is_cancelled() {
            self.kill_command();
        }
    }

    fn kill_command(&self) {
        if let Some((pid, fd)) = locked(&self.command).as_ref()
            && let Err(problem) = send(*pid, fd, Signal::KILL)
        {
            tracing::warn!(problem = %problem.told(), "cannot kill a command");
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

    /// True if the workload exited so recently that its process id cannot have led another session since.
    pub(super) fn has_just_exited(&self) -> bool {
        locked(&self.exit).is_some_and(|(at, _)| at.elapsed() < Duration::from_secs(30))
    }

    /// True if no process of the workload is left, so that a stop has nothing to wait for.
    pub(super) fn is_over(&self) -> bool {
        locked(&self.exit).is_some_and(|(_, is_clean)| is_clean)
    }
}

/// Two for each processor: one works while the other waits for the file system.
fn turns() -> usize {
    std::thread::available_parallelism().map_or(4, |cores| cores.get().saturating_mul(2))
}
