//! Stops a node: the stop signal first, then SIGKILL after the grace period.
//!
//! The stop signal goes to the main process or to its process group. Whatever is left of the tree
//! when the main process has exited gets SIGTERM and the rest of the grace period. No process is
//! signalled unless it is proven to be ours.

use std::time::{Duration, Instant};

use executor_os::{held::Held, identity::Process, tag::Role};
use executor_plugin::{EffectContext, Stopped};
use reconciler_model::{
    effect::{EffectFailure, ExitStatus},
    id::Uuid,
};
use rustix::process::{Pid, Signal};

use super::session::was_spawned;
use crate::{
    context::ProcessContext,
    error::Problem,
    lease::files::{HookRecord, LeaseDir, Owner, Started, StopSettings},
    os::{
        exit_status::{KILL_TIMEOUT, deadline_in, recorded, send, send_to_group, wait},
        identity::{Liveness, liveness},
    },
    tree::Tree,
};

/// The part of an effect's time that is kept for SIGKILL and the report.
const MARGIN: Duration = Duration::from_secs(1);
/// The grace period for processes that are left when a lease is destroyed or reused, such as the
/// workers of a crashed server. It is short because the replacement waits for it.
pub(crate) const LEFTOVER_GRACE: Duration = Duration::from_secs(1);

/// Stops the workload of `ctx`; succeeds if there is none.
pub(crate) fn cancel(
    provider: &ProcessContext,
    ctx: &EffectContext,
    known: Option<&Process>,
    grace: Duration,
) -> Result<Stopped, EffectFailure> {
    cancel_any(provider, ctx, known, grace).map_err(|problem| problem.ambiguous())
}

fn cancel_any(
    provider: &ProcessContext,
    ctx: &EffectContext,
    known: Option<&Process>,
    grace: Duration,
) -> Result<Stopped, Problem> {
    provider.admit(ctx.fence)?;
    let attempt_lock = provider.attempt_lock(ctx.attempt.uuid);
    // A stop that waits out its grace period has the lock, and returns once the workload is gone.
    if let Some(process) = known
        && grace.is_zero()
        && attempt_lock.is_busy()
    {
        let (dir, _) = provider.owned(ctx)?;
        Stop::new(provider, &dir, ctx.attempt.uuid, grace).workload(process, None)?;
    }
    let _busy = attempt_lock.preempt();
    let left = ctx.deadline.saturating_duration_since(Instant::now());
    let grace = grace.min(left.saturating_sub(MARGIN));
    let (dir, owner) = provider.owned(ctx)?;
    match (owner, known) {
        (Some(owner), _) => stop_all(provider, &dir, &owner, grace),
        // Its directory is gone, but it may still run.
        (None, Some(process)) => {
            Stop::new(provider, &dir, ctx.attempt.uuid, grace).workload(process, None)
        }
        (None, None) => Ok(Stopped::Gracefully),
    }
}

/// Stops every process that was started on a lease, and returns when all are gone.
pub(crate) fn stop_all(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
    grace: Duration,
) -> Result<Stopped, Problem> {
    kill_abandoned_hook(provider, dir, owner.attempt)?;
    let stop = Stop::new(provider, dir, owner.attempt, grace);
    if provider.is_starting(dir)? {
        let stopped = stop.tree.stop(stop.deadline, None)?;
        return dir.unmark_starting().map(|()| stopped);
    }
    match dir.started()? {
        Some(started) => stop.workload(&started.process, Some(&started)),
        None if was_spawned(dir)? => stop.tree.stop(stop.deadline, None),
        None => Ok(Stopped::Gracefully),
    }
}

/// Kills a hook that an earlier driver started, and whatever it left behind.
pub(crate) fn kill_abandoned_hook(
    provider: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
) -> Result<(), Problem> {
    match dir.hook()? {
        Some(HookRecord { status: None, .. }) => kill_commands(provider, dir, attempt),
        Some(HookRecord { status: Some(_), .. }) | None => Ok(()),
    }
}

/// Kills every verify command and hook of a lease.
pub(crate) fn kill_commands(
    provider: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
) -> Result<(), Problem> {
    provider.shim.sync(dir)?;
    Tree::new(&provider.process_table, dir, attempt, Some(Role::Command))
        .stop(Instant::now(), None)?;
    provider.shim.sync(dir)
}

/// One stop in progress.
struct Stop<'a> {
    provider: &'a ProcessContext,
    dir: &'a LeaseDir,
    attempt: Uuid,
    deadline: Instant,
    tree: Tree<'a>,
}

impl<'a> Stop<'a> {
    fn new(
        provider: &'a ProcessContext,
        dir: &'a LeaseDir,
        attempt: Uuid,
        grace: Duration,
    ) -> Self {
        let tree = Tree::new(&provider.process_table, dir, attempt, None);
        Self { provider, dir, attempt, deadline: deadline_in(grace), tree }
    }

    fn workload(
        mut self,
        process: &Process,
        started: Option<&Started>,
    ) -> Result<Stopped, Problem> {
        let Some(pid) = process.pid() else { return self.tree.stop(self.deadline, None) };
        let (mut killed, mut was_running) = (false, false);
        if let Liveness::Running(held) = liveness(process, self.attempt)? {
            was_running = true;
            killed = !self.signal_and_wait(
                pid,
                &held,
                started.map(|started| started.stop).unwrap_or_default(),
            )?;
        }
        let is_recent = was_running || self.provider.attempt_lock(self.attempt).has_just_exited();
        self.tree.add_session(pid, is_recent);
        // A shim that does not answer must not keep a node from being stopped.
        let ended = recorded(&self.provider.shim, self.dir, process).ok().flatten();
        // An agent kills its workload shortly before the grace period ends, and then exits in the
        // same way.
        let by_sigkill =
            ended.as_ref().is_some_and(|it| it.status == ExitStatus::Signal(libc::SIGKILL));
        killed |= was_running && by_sigkill && started.is_some_and(|it| it.agent);
        if ended.is_none_or(|ended| ended.leftovers != Some(false)) || self.tree.has_known_members()
        {
            let cgroups_in = started.and_then(|it| it.shim.as_ref()?.cgroups_in.as_deref());
            killed |= self.tree.stop(self.deadline, cgroups_in)? == Stopped::Killed;
        }
        Ok(if killed { Stopped::Killed } else { Stopped::Gracefully })
    }

    /// Stops the main process; returns false if that took SIGKILL.
    fn signal_and_wait(
        &mut self,
        pid: Pid,
        held: &Held,
        settings: StopSettings,
    ) -> Result<bool, Problem> {
        self.tree.add_descendants(pid);
        let signal = settings.signal();
        // A stopped process handles no signal until it is continued.
        for signal in [signal, Signal::CONT] {
            if settings.main_only { send(pid, held, signal)? } else { send_to_group(pid, signal)? }
        }
        if !settings.main_only {
            self.tree.note_signalled(pid, signal);
        }
        if wait(held, self.deadline)? {
            return Ok(true);
        }
        self.tree.add_descendants(pid);
        send_to_group(pid, Signal::KILL)?;
        send(pid, held, Signal::KILL)?;
        if wait(held, deadline_in(KILL_TIMEOUT))? {
            return Ok(false);
        }
        Err(Problem::Unkillable { pid: pid.as_raw_nonzero().get() })
    }
}
