//! The bootstrap session: verify commands first, then the workload.
//!
//! A mark stands in the lease from before the first verify command until the workload is recorded, so that a
//! driver that dies in between leaves the question open instead of a wrong answer. Who comes later looks for the
//! attempt's marks among all processes, once, and adopts or clears away what it finds.

use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use reconciler_core::{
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
    plugin::{EffectContext, SessionObservation, SessionSink, StartRequest},
    provider::process::{
        context::{Lane, ProcessContext},
        error::Problem,
        lease::files::{LeaseDir, Owner, Process, Started, StopSettings, exists},
        os::{
            exit_status::deadline_in,
            identity::{Standing, hold, identify, standing},
        },
        tree::{Role, Tree},
    },
};

/// Why a session did not come up, and how far it came.
struct Failed {
    stage: SessionStage,
    problem: Problem,
}

impl From<Problem> for Failed {
    fn from(problem: Problem) -> Self {
        Self { stage: SessionStage::StartFailed, problem }
    }
}

/// Gives each report of a session its number. Each wakes the driver, so those that follow each other at once go together.
struct Reports<'a> {
    sink: &'a SessionSink,
    seq: u64,
    passed: Vec<SessionStage>,
}

impl Reports<'_> {
    /// Notes a stage that takes no time.
    fn pass(&mut self, stage: SessionStage) {
        self.passed.push(stage);
    }

    /// Tells of the stages that were passed, and of this one.
    fn say(&mut self, stage: SessionStage, line: Option<Redacted>) {
        for (stage, line) in self.passed.drain(..).map(|it| (it, None)).chain([(stage, line)]) {
            self.seq = self.seq.saturating_add(1);
            (self.sink)(SessionObservation { seq: self.seq, stage, line });
        }
    }
}

/// One session under way.
struct Session<'a> {
    ground: &'a ProcessContext,
    ctx: &'a EffectContext,
    start: &'a StartRequest,
    dir: &'a LeaseDir,
    owner: &'a Owner,
    lane: &'a Lane,
    reports: Reports<'a>,
}

/// Starts the workload of `ctx`, or adopts the one that runs already.
pub(crate) fn start(
    ground: &ProcessContext,
    ctx: &EffectContext,
    start: &StartRequest,
    sink: &SessionSink,
) -> Result<ProviderMetadata, EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    ground.admit(ctx.fence).map_err(definite)?;
    let lane = ground.lane(ctx.attempt.uuid);
    let _busy = lane.enter();
    let (dir, owner) = ground.owned(ctx).map_err(definite)?;
    let Some(owner) = owner else {
        return Err(Problem::NoLease(dir.path().to_owned()).definite());
    };
    let reports = Reports { sink, seq: 0, passed: Vec::new() };
    let (dir, owner, lane) = (&dir, &owner, &*lane);
    let mut session = Session { ground, ctx, start, dir, owner, lane, reports };
    session.reports.pass(SessionStage::Created);
    match session.adopt_or_bring_up() {
        Ok(workload) => {
            session.reports.say(SessionStage::WaitingForSwactorJoin, None);
            Ok(workload)
        }
        Err(Failed { stage, problem }) => {
            session.reports.say(stage, Some(problem.told()));
            let is_lost =
                stage == SessionStage::StartFailed && matches!(problem, Problem::ShimLost(_));
            Err(if is_lost { problem.ambiguous() } else { problem.definite() })
        }
    }
}

/// Checks that the workload of a session that is to be closed still runs.
pub(crate) fn complete(ground: &ProcessContext, ctx: &EffectContext) -> Result<(), EffectFailure> {
    let definite = |problem: Problem| problem.definite();
    ground.admit(ctx.fence).map_err(definite)?;
    if ground.running(ctx.attempt.uuid).is_none() {
        let (dir, Some(owner)) = ground.owned(ctx).map_err(definite)? else { return Ok(()) };
        if !runs(ground, &dir, owner.attempt).map_err(definite)? {
            let text = "the workload ended before its session was closed";
            return Err(Problem::Workload(text.to_owned()).definite());
        }
    }
    Ok(())
}

/// True if the workload of a lease runs.
fn runs(ground: &ProcessContext, dir: &LeaseDir, attempt: Uuid) -> Result<bool, Problem> {
    let process = if ground.is_starting(dir)? {
        // The driver that started it died before it wrote so down; a look found it, and it was believed.
        find_unrecorded(ground, dir, attempt)?
    } else {
        dir.started()?.map(|started| started.process)
    };
    let Some(process) = process else { return Ok(false) };
    Ok(matches!(standing(&process, attempt)?, Standing::Running(_)))
}

impl Session<'_> {
    fn adopt_or_bring_up(&mut self) -> Result<ProviderMetadata, Failed> {
        if let Some(started) = self.adopt()? {
            return Ok(started.handle());
        }
        if self.dir.started()?.is_some() {
            // What an earlier workload on this lease left behind must not run beside the new one.
            stop_all(self.ground, self.dir, self.owner, LEFTOVER_GRACE)?;
        }
        self.reports.pass(SessionStage::StdoutStreaming);
        let spec = &self.start.request.spec;
        let (inherited, place) = (&self.ground.inherited, &self.ground.place);
        let preparation = Preparation::new(inherited, place, self.dir, self.owner, spec)?;
        // Prepared before anything runs, so that a missing program costs no verify command.
        let launch = preparation.workload(&self.start.request.spec, self.ctx.fence)?;
        self.dir.mark_starting()?;
        let result = self.verify(&preparation).and_then(|()| {
            self.reports.pass(SessionStage::SwactorStarting);
            self.launch(launch)
        });
        // If the shim was lost the workload may be running, and the mark makes the next inspection search for it.
        let is_in_doubt = |failed: &Failed| {
            failed.stage == SessionStage::StartFailed
                && matches!(failed.problem, Problem::ShimLost(_))
        };
        if result.as_ref().is_err_and(|failed| !is_in_doubt(failed)) {
            self.dir.unmark_starting()?;
        }
        result
    }

    /// What an earlier request for this attempt started, if it did.
    fn adopt(&self) -> Result<Option<Started>, Problem> {
        if self.ground.is_starting(self.dir)? {
            return self.adopt_from_gap();
        }
        let Some(started) = self.dir.started()? else { return Ok(None) };
        let runs = matches!(standing(&started.process, self.owner.attempt)?, Standing::Running(_));
        // A repeat of the request whose workload ended already gets that end, never a second workload.
        // A newer driver looks before it repeats, so from it the key of a later session is one that a lost journal
        // had used as well.
        let reused = started.fence != self.ctx.fence && self.start.session.get() > 1;
        Ok((runs || (started.key == self.ctx.key && !reused)).then_some(started))
    }

    fn adopt_from_gap(&self) -> Result<Option<Started>, Problem> {
        kill_commands(self.ground, self.dir, self.owner.attempt)?;
        if let Some(process) = find_unrecorded(self.ground, self.dir, self.owner.attempt)? {
            let shim = self.dir.unconfirmed().and_then(|started| started.shim);
            let started = Started { shim, ..self.started(process) };
            self.dir.mark_starting()?;
            self.dir.write_starting(&started)?;
            self.dir.confirm_started()?;
            return Ok(Some(started));
        }
        if was_spawned(self.dir)? {
            let text = "an earlier start was broken off, and how its workload ended was not seen";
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
            self.reports.say(SessionStage::BootChecking, Some(Redacted::from(what.as_str())));
            let failed = |problem| Failed { stage: SessionStage::BootCheckFailed, problem };
            let launch = preparation.verify(&command.argv).map_err(failed)?;
            let own = deadline_in(Duration::from_millis(command.timeout.get()));
            let (ground, dir, attempt) = (self.ground, self.dir, self.owner.attempt);
            let (lane, deadline) = (Some(self.lane), own.min(end));
            let run = Run { ground, dir, attempt, role: Role::Command, lane, deadline };
            let ended = run.command(launch).map_err(failed)?;
            if self.lane.is_cancelled() {
                let problem = Problem::Workload("the session was cancelled".to_owned());
                return Err(Failed { stage: SessionStage::Cancelled, problem });
            }
            let (log, secrets) = (self.dir.file("verify.log"), &self.ground.place.secrets);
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
        self.lane.note_start();
        started.process =
            self.ground.shim.start_workload((self.dir, self.owner), launch, fields)?;
        let workload = started.handle();
        // A watch opens the descriptor again if this fails.
        if let Some(Ok(Some(fd))) =
            started.process.pid().map(|pid| hold(pid, started.process.start))
        {
            self.ground.note_watched(self.owner.attempt, &workload, &Arc::new(fd));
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

/// The workload of a start that was broken off before it was recorded.
pub(crate) fn find_unrecorded(
    ground: &ProcessContext,
    dir: &LeaseDir,
    attempt: Uuid,
) -> Result<Option<Process>, Problem> {
    let members = Tree::new(&ground.census, dir, attempt, Some(Role::Workload)).members()?;
    let leader = members.iter().find(|it| it.pid.as_raw_nonzero().get() == it.stat.session);
    leader.map(|member| identify(member.pid)).transpose()
}

/// Whether a start that was broken off came as far as its workload: that is what makes its output files.
pub(crate) fn was_spawned(dir: &LeaseDir) -> Result<bool, Problem> {
    exists(&dir.file("stdout.log"))
}

fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
