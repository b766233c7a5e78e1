//! Runs each hook once per idempotency key, and reports its state afterwards.
//!
//! A hook is recorded in the lease before it runs, and its process as soon as there is one. The
//! shim records its exit status, so a driver that takes over can tell whether it never started, is
//! running or has exited. The status is unknown only if the shim was killed.

use std::time::Duration;

use executor_os::{identity::Process, tag::Role};
use executor_plugin::EffectContext;
use reconciler_model::{
    desired::HookPoint,
    effect::{EffectFailure, ExitStatus, HookRun, HookSight, HookState},
};

use super::{
    command::{Run, failure},
    prepare::Preparation,
};
use crate::{
    context::{AttemptLock, ProcessContext},
    error::Problem,
    lease::files::{Ended, HookRecord, LeaseDir, Owner, exists},
    logs::files::tail_of,
    os::{
        exit_status::{KILL_TIMEOUT, deadline_in},
        identity::{Liveness, liveness},
    },
    tree::Tree,
};

/// Runs the hook of `ctx` to completion, unless it has already succeeded.
pub(crate) fn run(
    provider: &ProcessContext,
    ctx: &EffectContext,
    run: &HookRun,
) -> Result<(), EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    provider.admit(ctx.fence).map_err(definite)?;
    let attempt_lock = provider.attempt_lock(ctx.attempt.uuid);
    let _busy = attempt_lock.enter();
    let (dir, owner) = provider.owned(ctx).map_err(definite)?;
    let Some(owner) = owner else {
        return Err(Problem::NoLease(dir.path().to_owned()).definite());
    };
    match last_hook(provider, &dir, &owner).map_err(definite)? {
        HookSight::Begun { key, state } if key == ctx.key => match state {
            HookState::Ended { status: ExitStatus::Code(0), .. } => return Ok(()),
            HookState::Running | HookState::Ended { status: ExitStatus::Unknown, .. } => {
                let text = format!("the {} hook was already started", run.point.as_str());
                return Err(Problem::Workload(text).ambiguous());
            }
            // The hook failed, and this is a retry.
            HookState::Ended { .. } => {}
        },
        HookSight::Begun { .. } | HookSight::Nothing | HookSight::Untold => {}
    }
    HookExecution { provider, ctx, run, dir: &dir, owner: &owner, attempt_lock: &attempt_lock }
        .perform()
}

/// One run of a hook.
struct HookExecution<'a> {
    provider: &'a ProcessContext,
    ctx: &'a EffectContext,
    run: &'a HookRun,
    dir: &'a LeaseDir,
    owner: &'a Owner,
    attempt_lock: &'a AttemptLock,
}

impl HookExecution<'_> {
    fn perform(&self) -> Result<(), EffectFailure> {
        let definite = |problem: Problem| problem.definite();
        let (point, hook) = (self.run.point, &self.run.hook);
        let env = &self.provider.env;
        // A failure here has started nothing.
        let preparation = Preparation::new(self.provider, self.dir, self.owner, &self.run.request)
            .map_err(definite)?;
        let launch = preparation.hook(&hook.argv, point).map_err(definite)?;
        self.dir.forget_hook_log(point).map_err(definite)?;
        self.dir.forget_hook_exit().map_err(definite)?;
        self.record(None, None).map_err(definite)?;
        let own = deadline_in(Duration::from_millis(hook.timeout.get()));
        let deadline = own.min(self.ctx.deadline.checked_sub(KILL_TIMEOUT).unwrap_or(own));
        let (provider, dir, attempt) = (self.provider, self.dir, self.owner.attempt);
        let run = Run {
            provider,
            dir,
            attempt,
            role: Role::Command,
            attempt_lock: Some(self.attempt_lock),
            deadline,
        };
        let mut process = None;
        let ended = run.hook(launch, |started| {
            process = Some(started.clone());
            self.record(Some(started), None)
        });
        let cancelled = self.attempt_lock.is_cancelled();
        match ended {
            Ok(ended) => {
                let status = ended.clone().unwrap_or(ExitStatus::Signal(libc::SIGKILL));
                self.record(process.as_ref(), Some(&status)).map_err(|p| p.ambiguous())?;
                drop(self.dir.forget_hook_exit());
                let what = format!("the {} hook", point.as_str());
                let log = self.dir.hook_log(point);
                match failure(&what, ended.as_ref(), &log, &env.secrets) {
                    Some(_) if cancelled => {
                        Err(Problem::Workload(format!("{what} was cancelled")).definite())
                    }
                    Some(problem) => Err(problem.definite()),
                    None => Ok(()),
                }
            }
            // A failed spawn executed nothing, so the hook counts as never started.
            Err(problem) if process.is_none() && !matches!(problem, Problem::ShimLost(_)) => {
                let undone = self.dir.forget_hook_log(point);
                undone.map_err(|p| p.ambiguous())?;
                Err(problem.definite())
            }
            Err(problem) => Err(problem.ambiguous()),
        }
    }

    fn record(
        &self,
        process: Option<&Process>,
        status: Option<&ExitStatus>,
    ) -> Result<(), Problem> {
        self.dir.record_hook(&HookRecord {
            key: self.ctx.key,
            point: self.run.point,
            process: process.cloned(),
            status: status.cloned(),
        })
    }
}

/// The state of the hook that was started last on a lease.
pub(crate) fn last_hook(
    provider: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<HookSight, Problem> {
    if !dir.had_hook()? {
        return Ok(HookSight::Nothing);
    }
    // A torn record does not tell which hook has run.
    let Some(record) = dir.hook()? else { return Ok(HookSight::Untold) };
    let ended = |status| {
        let tail = tail_of(&dir.hook_log(record.point), &provider.env.secrets);
        HookSight::Begun { key: record.key, state: HookState::Ended { status, tail } }
    };
    if let Some(status) = &record.status {
        return Ok(ended(status.clone()));
    }
    let is_running = if let Some(process) = &record.process {
        matches!(liveness(process, owner.attempt)?, Liveness::Running(_))
    } else {
        // The driver died before it recorded the process.
        provider.shim.sync(dir)?;
        !Tree::new(&provider.process_table, dir, owner.attempt, Some(Role::Command))
            .members()?
            .is_empty()
    };
    if is_running {
        return Ok(HookSight::Begun { key: record.key, state: HookState::Running });
    }
    provider.shim.sync(dir)?;
    let is_ours =
        |exit: &Ended| record.process.as_ref().is_none_or(|process| *process == exit.process);
    Ok(match dir.hook_exit().filter(is_ours) {
        Some(exit) => ended(exit.status),
        None if record.process.is_some() || was_spawned(dir, record.point)? => {
            // The driver that runs the hook may have moved the status into the record since it was
            // read.
            let taken = dir.hook()?.filter(|now| now.key == record.key).and_then(|now| now.status);
            ended(taken.unwrap_or(ExitStatus::Unknown))
        }
        None => HookSight::Nothing,
    })
}

/// True if a recorded hook got as far as its process, which creates the log file.
fn was_spawned(dir: &LeaseDir, point: HookPoint) -> Result<bool, Problem> {
    exists(&dir.hook_log(point))
}
