//! Hooks: run once for each key, and recognised afterwards.
//!
//! A hook is recorded in the lease before it runs, and its process as soon as there is one. The shim records its exit
//! status, so a driver that takes over finds a hook that never started, one that runs, or one that has ended. The status
//! is unknown only if the shim was killed.

use std::time::Duration;

use reconciler_core::{
    desired::HookPoint,
    effect::{EffectFailure, ExitStatus, HookRun, HookSight, HookState},
};

use super::{
    command::{Run, failure},
    prepare::Preparation,
};
use crate::{
    plugin::EffectContext,
    provider::process::{
        context::{Lane, ProcessContext},
        error::Problem,
        lease::files::{Begun, Ended, LeaseDir, Owner, Process, exists},
        logs::files::tail_of,
        os::{
            exit_status::{KILL_TIMEOUT, deadline_in},
            identity::{Standing, standing},
        },
        tree::{Role, Tree},
    },
};

/// Runs the hook of `ctx` to its end, unless it completed before.
pub(crate) fn run(
    ground: &ProcessContext,
    ctx: &EffectContext,
    run: &HookRun,
) -> Result<(), EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    ground.admit(ctx.fence).map_err(definite)?;
    let lane = ground.lane(ctx.attempt.uuid);
    let _busy = lane.enter();
    let (dir, owner) = ground.owned(ctx).map_err(definite)?;
    let Some(owner) = owner else {
        return Err(Problem::NoLease(dir.path().to_owned()).definite());
    };
    match seen(ground, &dir, &owner).map_err(definite)? {
        HookSight::Begun { key, state } if key == ctx.key => match state {
            HookState::Ended { status: ExitStatus::Code(0), .. } => return Ok(()),
            HookState::Running | HookState::Ended { status: ExitStatus::Unknown, .. } => {
                let text = format!("the {} hook was begun before", run.point.as_str());
                return Err(Problem::Workload(text).ambiguous());
            }
            // It failed, and is asked for once more.
            HookState::Ended { .. } => {}
        },
        HookSight::Begun { .. } | HookSight::Nothing | HookSight::Untold => {}
    }
    Attempt { ground, ctx, run, dir: &dir, owner: &owner, lane: &lane }.perform()
}

/// One try of a hook.
struct Attempt<'a> {
    ground: &'a ProcessContext,
    ctx: &'a EffectContext,
    run: &'a HookRun,
    dir: &'a LeaseDir,
    owner: &'a Owner,
    lane: &'a Lane,
}

impl Attempt<'_> {
    fn perform(&self) -> Result<(), EffectFailure> {
        let definite = |problem: Problem| problem.definite();
        let (point, hook) = (self.run.point, &self.run.hook);
        let spec = &self.run.request.spec;
        let (inherited, place) = (&self.ground.inherited, &self.ground.place);
        // Whatever fails up to here has begun nothing.
        let launch = Preparation::new(inherited, place, self.dir, self.owner, spec)
            .and_then(|preparation| preparation.hook(&hook.argv, point))
            .map_err(definite)?;
        self.dir.forget_hook_log(point).map_err(definite)?;
        self.dir.forget_hook_exit().map_err(definite)?;
        self.record(None, None).map_err(definite)?;
        let own = deadline_in(Duration::from_millis(hook.timeout.get()));
        let deadline = own.min(self.ctx.deadline.checked_sub(KILL_TIMEOUT).unwrap_or(own));
        let (ground, dir, attempt) = (self.ground, self.dir, self.owner.attempt);
        let run =
            Run { ground, dir, attempt, role: Role::Command, lane: Some(self.lane), deadline };
        let mut process = None;
        let ended = run.hook(launch, |started| {
            process = Some(started.clone());
            self.record(Some(started), None)
        });
        let cancelled = self.lane.is_cancelled();
        match ended {
            Ok(ended) => {
                let status = ended.clone().unwrap_or(ExitStatus::Signal(libc::SIGKILL));
                self.record(process.as_ref(), Some(&status)).map_err(|p| p.ambiguous())?;
                drop(self.dir.forget_hook_exit());
                let what = format!("the {} hook", point.as_str());
                let log = self.dir.hook_log(point);
                match failure(&what, ended.as_ref(), &log, &place.secrets) {
                    Some(_) if cancelled => {
                        Err(Problem::Workload(format!("{what} was cancelled")).definite())
                    }
                    Some(problem) => Err(problem.definite()),
                    None => Ok(()),
                }
            }
            // A spawn that fails has executed nothing: as if it had never been begun.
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
        self.dir.record_hook(&Begun {
            key: self.ctx.key,
            point: self.run.point,
            process: process.cloned(),
            status: status.cloned(),
        })
    }
}

/// What can be said of the hook that was begun last on a lease.
pub(crate) fn seen(
    ground: &ProcessContext,
    dir: &LeaseDir,
    owner: &Owner,
) -> Result<HookSight, Problem> {
    let Some(begun) = dir.hook()? else { return Ok(HookSight::Nothing) };
    let ended = |status| {
        let tail = tail_of(&dir.hook_log(begun.point), &ground.place.secrets);
        HookSight::Begun { key: begun.key, state: HookState::Ended { status, tail } }
    };
    if let Some(status) = &begun.status {
        return Ok(ended(status.clone()));
    }
    let is_running = if let Some(process) = &begun.process {
        matches!(standing(process, owner.attempt)?, Standing::Running(_))
    } else {
        // The driver died before it recorded the process.
        ground.shim.sync(dir)?;
        !Tree::new(&ground.census, dir, owner.attempt, Some(Role::Command)).members()?.is_empty()
    };
    if is_running {
        return Ok(HookSight::Begun { key: begun.key, state: HookState::Running });
    }
    ground.shim.sync(dir)?;
    let is_ours =
        |exit: &Ended| begun.process.as_ref().is_none_or(|process| *process == exit.process);
    Ok(match dir.hook_exit().filter(is_ours) {
        Some(exit) => ended(exit.status),
        None if begun.process.is_some() || was_spawned(dir, begun.point)? => {
            // The driver that runs the hook may have taken the status since the record was read.
            let taken = dir.hook()?.filter(|now| now.key == begun.key).and_then(|now| now.status);
            ended(taken.unwrap_or(ExitStatus::Unknown))
        }
        None => HookSight::Nothing,
    })
}

/// Whether a hook that was marked came as far as its process: that is what makes its output file.
fn was_spawned(dir: &LeaseDir, point: HookPoint) -> Result<bool, Problem> {
    exists(&dir.hook_log(point))
}
