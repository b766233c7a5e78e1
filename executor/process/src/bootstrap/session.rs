//! The bootstrap session: runs the verify commands, then starts the workload.
//!
//! The lease holds a `starting` marker from before the first verify command until the workload is
//! recorded. If the driver dies in between, the next one sees the marker, searches all processes
//! for those of the attempt, and adopts or kills what it finds.

use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use executor_os::{
    held::hold,
    identity::{Process, identify},
    tag::Role,
};
use executor_plugin::{EffectContext, SessionObservation, SessionSink, StartRequest};
use reconciler_model::{
    desired::JoinMode,
    effect::EffectFailure,
    id::Uuid,
    observed::{ProviderMetadata, SessionStage},
    redact::Redacted,
    time::Timestamp,
};

use super::{
    command::{Run, failure},
    launch::Launch,
    prepare::Preparation,
    stop::{LEFTOVER_GRACE, kill_commands, stop_all},
};
use crate::{
    context::{AttemptLock, ProcessContext},
    error::Problem,
    lease::files::{LeaseDir, Owner, Started, StopSettings, exists},
    os::{
        exit_status::deadline_in,
        identity::{Liveness, liveness},
    },
    tree::Tree,
};

/// The reason why a session failed, and the stage that it reached.
struct Failed {
    stage: SessionStage,
    problem: Problem,
}

impl From<Problem> for Failed {
    fn from(problem: Problem) -> Self {
        Self { stage: SessionStage::StartFailed, problem }
    }
}

/// Numbers the progress reports of a session. Each report wakes the driver, so instant stages are
/// sent together.
struct Reports<'a> {
    sink: &'a SessionSink,
    seq: u64,
    passed: Vec<SessionStage>,
}

impl Reports<'_> {
    /// Queues a stage that takes no time.
    fn pass(&mut self, stage: SessionStage) {
        self.passed.push(stage);
    }

    /// Sends the queued stages, followed by this one.
    fn send(&mut self, stage: SessionStage, line: Option<Redacted>) {
        for (stage, line) in self.passed.drain(..).map(|it| (it, None)).chain([(stage, line)]) {
            self.seq = self.seq.saturating_add(1);
            (self.sink)(SessionObservation { seq: self.seq, stage, line });
        }
    }
}

struct Session<'a> {
    provider: &'a ProcessContext,
    ctx: &'a EffectContext,
    start: &'a StartRequest,
    dir: &'a LeaseDir,
    owner: &'a Owner,
    attempt_lock: &'a AttemptLock,
    reports: Reports<'a>,
}

/// Starts the workload of `ctx`, or adopts the one that is already running.
pub(crate) fn start(
    provider: &ProcessContext,
    ctx: &EffectContext,
    start: &StartRequest,
    sink: &SessionSink,
) -> Result<ProviderMetadata, EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    provider.admit(ctx.fence).map_err(definite)?;
    let attempt_lock = provider.attempt_lock(ctx.attempt.uuid);
    let _busy = attempt_lock.enter();
    let (dir, owner) = provider.owned(ctx).map_err(definite)?;
    let Some(owner) = owner else {
        return Err(Problem::NoLease(dir.path().to_owned()).definite());
    };
    let reports = Reports { sink, seq: 0, passed: Vec::new() };
    let (dir, owner, attempt_lock) = (&dir, &owner, &*attempt_lock);
    let mut session = Session { provider, ctx, start, dir, owner, attempt_lock, reports };
    session.reports.pass(SessionStage::Created);
    match session.adopt_or_start() {
        Ok(workload) => {
            session.reports.send(SessionStage::WaitingForSwactorJoin, None);
            Ok(workload)
        }
        Err(Failed { stage, problem }) => {
            session.reports.send(stage, Some(problem.message()));
            let is_lost =
                stage == SessionStage::StartFailed && matches!(problem, Problem::ShimLost(_));
            Err(if is_lost { problem.ambiguous() } else { problem.definite() })
        }
    }
}

/// Closes a session, which only requires checking that its workload still runs.
pub(crate) fn complete(
    provider: &ProcessContext,
    ctx: &EffectContext,
) -> Result<(), EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    provider.admit(ctx.fence).map_err(definite)?;
    if provider.running(ctx.attempt.uuid).is_none() {
        let (dir, Some(owner)) = provider.owned(ctx).map_err(definite)? else { return Ok(()) };
        if !runs(provider, &dir, owner.attempt).map_err(definite)? {
            let text = "the workload exited during startup";
            return Err(Problem::Workload(text.to_owned()).definite());
        }
    }
    Ok(())
}

fn runs(provider: &ProcessContext, dir: &LeaseDir, attempt: Uuid) -> Result<bool, Problem> {
    let process = if provider.is_starting(dir)? {
        // The driver that started it died before recording it, and an inspection found it.
        find_unrecorded(provider, dir, attempt)?
    } else {
        dir.started()?.map(|started| started.process)
    };
    let Some(process) = process else { return Ok(false) };
    Ok(matches!(liveness(&process, attempt)?, Liveness::Running(_)))
}

impl Session<'_> {
    fn adopt_or_start(&mut self) -> Result<ProviderMetadata, Failed> {
        if let Some(started) = self.adopt()? {
            return Ok(started.handle());
        }
        if self.dir.was_started()? {
            // Processes left by an earlier workload on this lease must not run beside the new one.
            stop_all(self.provider, self.dir, self.owner, LEFTOVER_GRACE)?;
        }
        self.reports.pass(SessionStage::StdoutStreaming);
        let preparation =
            Preparation::new(self.provider, self.dir, self.owner, &self.start.request)?;
        // Prepare this first, so that a missing program fails before any verify command runs.
        let launch = preparation.workload(&self.start.request.spec, self.ctx.fence)?;
        self.dir.mark_starting()?;
        let result = self.verify(&preparation).and_then(|()| {
            self.reports.pass(SessionStage::SwactorStarting);
            self.launch(launch)
        });
        // If the shim was lost the workload may be running, and the marker makes the next
        // inspection search for it.
        let is_in_doubt = |failed: &Failed| {
            failed.stage == SessionStage::StartFailed
                && matches!(failed.problem, Problem::ShimLost(_))
        };
        if result.as_ref().is_err_and(|failed| !is_in_doubt(failed)) {
            self.dir.unmark_starting()?;
        }
        result
    }

    /// The workload that an earlier request for this attempt started, if any.
    fn adopt(&self) -> Result<Option<Started>, Problem> {
        if self.provider.is_starting(self.dir)? {
            return self.adopt_interrupted();
        }
        let Some(started) = self.dir.started()? else { return Ok(None) };
        let runs = matches!(liveness(&started.process, self.owner.attempt)?, Liveness::Running(_));
        // A repeated request whose workload has exited gets that workload, never a second one. A
        // newer driver inspects before it repeats a request. If it sends the key of a later
        // session, a lost journal must have used the same key, and the request is new.
        let reused = started.fence != self.ctx.fence && self.start.session.get() > 1;
        Ok((runs || (started.key == self.ctx.key && !reused)).then_some(started))
    }

    fn adopt_interrupted(&self) -> Result<Option<Started>, Problem> {
        kill_commands(self.provider, self.dir, self.owner.attempt)?;
        if let Some(process) = find_unrecorded(self.provider, self.dir, self.owner.attempt)? {
            let shim = self.dir.unconfirmed().and_then(|started| started.shim);
            let started = Started { shim, ..self.started(process) };
            self.dir.mark_starting()?;
            self.dir.write_starting(&started)?;
            self.dir.confirm_started()?;
            return Ok(Some(started));
        }
        if was_spawned(self.dir)? {
            let text =
                "an earlier start was interrupted, and the exit status of its workload is unknown";
            return Err(Problem::Workload(text.to_owned()));
        }
        Ok(None)
    }

    fn verify(&mut self, preparation: &Preparation<'_>) -> Result<(), Failed> {
        let commands = &self.start.request.spec.boot.verify;
        let end = self.ctx.deadline.min(deadline_in(self.start.timeout));
        for (index, command) in commands.iter().enumerate() {
            let n = index.saturating_add(1);
            let what = format!("verify command {n} of {}", commands.len());
            self.reports.send(SessionStage::BootChecking, Some(Redacted::from(what.as_str())));
            let failed = |problem| Failed { stage: SessionStage::BootCheckFailed, problem };
            let launch = preparation.verify(&command.argv).map_err(failed)?;
            let own = deadline_in(Duration::from_millis(command.timeout.get()));
            let (provider, dir, attempt) = (self.provider, self.dir, self.owner.attempt);
            let (attempt_lock, deadline) = (Some(self.attempt_lock), own.min(end));
            let run = Run { provider, dir, attempt, role: Role::Command, attempt_lock, deadline };
            let ended = run.command(launch).map_err(failed)?;
            if self.attempt_lock.is_cancelled() {
                let problem = Problem::Workload("the session was cancelled".to_owned());
                return Err(Failed { stage: SessionStage::Cancelled, problem });
            }
            let (log, secrets) = (self.dir.file("verify.log"), &self.provider.env.secrets);
            if let Some(problem) = failure(&what, ended.as_ref(), &log, secrets) {
                return Err(failed(problem));
            }
        }
        Ok(())
    }

    fn launch(&self, launch: Launch) -> Result<ProviderMetadata, Failed> {
        // The shim fills in the process.
        let mut started = self.started(Process::default());
        let Ok(serde_json::Value::Object(fields)) = serde_json::to_value(&started) else {
            return Err(Problem::Crashed.into());
        };
        self.attempt_lock.note_start();
        started.process =
            self.provider.shim.start_workload((self.dir, self.owner), launch, fields)?;
        let workload = started.handle();
        // A watch holds the process again if this fails.
        if let Some(Ok(Some(held))) =
            started.process.pid().map(|pid| hold(pid, started.process.start))
        {
            self.provider.note_watched(self.owner.attempt, &workload, &Arc::new(held));
        }
        Ok(workload)
    }

    fn started(&self, process: Process) -> Started {
        Started {
            process,
            at: now(),
            session: self.start.session,
            fence: self.ctx.fence,
            key: self.ctx.key,
            agent: self.start.request.spec.join == JoinMode::Agent,
            stop: StopSettings::of(&self.start.request.spec),
            shim: None,
        }
    }
}

/// Finds the workload of a start that was interrupted before it was recorded.
pub(crate) fn find_unrecorded(
    provider: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
) -> Result<Option<Process>, Problem> {
    let members =
        Tree::new(&provider.process_table, dir, attempt, Some(Role::Workload)).members()?;
    let leader = members.iter().find(|it| it.pid.as_raw_nonzero().get() == it.stat.session);
    // A workload with a terminal leads no session, so only the shim's record can name it.
    let recorded = dir.unconfirmed().map(|started| started.process.pid);
    let named = members.iter().find(|member| Some(member.pid.as_raw_nonzero().get()) == recorded);
    Ok(named.or(leader).map(|member| identify(member.pid)).transpose()?)
}

/// True if an interrupted start got as far as its workload, which creates the log files.
pub(crate) fn was_spawned(dir: &LeaseDir) -> Result<bool, Problem> {
    exists(&dir.file("stdout.log"))
}

fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
