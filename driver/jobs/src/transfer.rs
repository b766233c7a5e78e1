//! Runs `levelhead on-node` in a node, and connects its streams to the slot's folder of results.

use std::{
    io::{self, BufRead, Write},
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use driver_event_loop::context::Context;
use driver_work::Task;
use executor_plugin::{
    AccessError, ExecCall, NodeRef, Provider,
    permit::{Permit, Revoked},
};
use executor_results::{
    FetchOptions, Home, Moment, Rank, Received, Resume, Run, folder, put_back, send_input,
};
use executor_secret::Secrets;
use executor_util::{disk, mutex::locked};
use reconciler_core::{
    desired::NodeSpec,
    id::{PlanHash, Uuid},
    job::{Chore, FetchWarning, Input, JobChange, Outputs, Saved, Upload, fetch_round},
    observed::NodeRecord,
    redact::Redacted,
    time::{Millis, Timestamp},
};
use tokio::time::timeout;

use super::{chores::Target, node_stream::exchange};
use crate::results::{self, LogFiles};

/// A checkpoint counts as written once it was left alone for a tenth of `every`, within these limits.
const SETTLE_MIN_MS: u64 = 500;
const SETTLE_MAX_MS: u64 = 10_000;
/// A disk that has no room for this many copies of the outputs is about to fill.
const STATES_IN_RESERVE: u64 = 4;
/// The default of `outputs.keep`.
const STATES_KEPT: u32 = 3;
const LOG_TIME_MAX: Duration = Duration::from_mins(5);

/// Carries out a transfer. The simulator has its own.
pub type Transport = Arc<dyn Fn(Permit, Transfer) -> Task<JobChange, TransferError> + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error("the node has stopped responding")]
    Silent,
    #[error("the transfer broke off")]
    BrokeOff,
    /// The error output of the node's end.
    #[error("on the node: {0}")]
    OnNode(String),
    #[error(transparent)]
    Local(#[from] io::Error),
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Revoked(#[from] Revoked),
}

#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Transfer {
    pub node: NodeRef,
    pub chore: Chore,
    outputs: Outputs,
    to: PathBuf,
    pub run: Run,
    /// With `shared`, every slot of the group with its run.
    ranks: Vec<Rank>,
    moment: Moment,
    round: Timestamp,
    /// True if the job, or one of its ranks, has used an attempt.
    has_failed: bool,
    may_fall_back: bool,
    has_own_workdir: bool,
    /// For a preparation, with their full paths.
    pub(super) inputs: Vec<Input>,
    /// True if the node is on this machine, so that a link to an input is enough.
    is_local: bool,
    pub(super) progress: Arc<Mutex<Upload>>,
    attempt: results::Attempt,
    provider: Arc<dyn Provider>,
    secrets: Secrets,
}

fn run_of(record: &NodeRecord, uuid: Uuid) -> Run {
    let run = record.job().and_then(|job| job.run);
    let born = run.map_or(record.born, |run| run.born);
    let first = run.map_or(record.revision, |run| run.first);
    let repetition = run.map_or(record.round, |run| run.repetition(record.round));
    // Folders of results have this text since version 0.1.2.
    let mut id = format!("{uuid} {born} {first} {repetition}");
    let mut code = first.to_string();
    if let Some(job) = record.job().filter(|job| !job.terms.values.is_empty()) {
        let values =
            PlanHash::of(&serde_json::to_vec(&job.terms.values).unwrap_or_default()).short();
        id = format!("{id} {values}");
        code = format!("{code} {values}");
    }
    Run { id, code, attempt: record.attempt.uuid.to_string(), resumes: record.resumes() }
}

/// False after a person has reset them.
fn has_failures(record: &NodeRecord) -> bool {
    record.own_failures() > 0 || record.excused_failures() > 0
}

impl Transfer {
    /// `None` if `record` has no outputs.
    pub(super) fn of(
        cx: &Context,
        record: &NodeRecord,
        target: &Target,
        chore: Chore,
    ) -> Option<Self> {
        let outputs = record.outputs()?;
        let shape = cx.controller.shape();
        let options = &cx.work.options;
        let to = folder(&options.base_dir, &outputs.to);
        let mut ranks = Vec::new();
        let mut has_failed = has_failures(record);
        if record.shares_outputs() {
            let group = cx.controller.cluster().group(&record.slot.group)?;
            let members = group.records().filter(|member| shape.wanted(&member.slot).is_some());
            for member in members {
                ranks.push(Rank { slot: member.slot.to_string(), run: run_of(member, shape.uuid) });
                has_failed |= has_failures(member);
            }
        }
        // Ranks with separate files could not go back together.
        let may_fall_back = record.shares_outputs() || !record.spec.is_together();
        let moment = match chore {
            Chore::Fetch(Some(_)) if record.stage.is_completed() => Moment::Completed,
            Chore::Fetch(Some(_)) if record.has_failed_early() && may_fall_back => {
                Moment::FailedEarly
            }
            Chore::Fetch(Some(_)) => Moment::Interrupted,
            Chore::Fetch(None)
            | Chore::Prepare
            | Chore::Claim
            | Chore::StartMachine
            | Chore::CheckCommands
            | Chore::StopMachine => Moment::Running,
        };
        let round = match outputs.every {
            Some(every) if moment == Moment::Running && record.shares_outputs() => {
                fetch_round(every, cx.now())
            }
            Some(_) | None => cx.now(),
        };
        let mut inputs =
            if chore == Chore::Prepare { record.job()?.terms.inputs.clone() } else { Vec::new() };
        for input in &mut inputs {
            let path = executor_results::input_path(&options.base_dir, &input.from);
            input.from = std::path::absolute(&path).unwrap_or(path).display().to_string();
        }
        Some(Self {
            node: target.node.clone(),
            chore,
            to,
            outputs: outputs.clone(),
            run: run_of(record, shape.uuid),
            round,
            has_failed,
            may_fall_back,
            inputs,
            has_own_workdir: shape.schedule(&record.slot.group).is_none(),
            is_local: !record.has_machine() && record.spec.site().is_none(),
            progress: Arc::default(),
            ranks,
            moment,
            attempt: results::Attempt::of(record, shape, &options.secrets, cx.now()),
            provider: Arc::clone(&target.provider),
            secrets: options.secrets.clone(),
        })
    }

    /// The command for the node's end.
    fn call(&self) -> ExecCall {
        let mut argv = vec!["on-node".to_owned()];
        let mut spec = NodeSpec::clone(&self.node.request.spec);
        if let Chore::Fetch(before) = self.chore {
            argv.push("send".to_owned());
            if before.is_none() {
                let every = self.outputs.every.map_or(0, Millis::get);
                argv.push(format!("--settle={}", (every / 10).clamp(SETTLE_MIN_MS, SETTLE_MAX_MS)));
            }
        } else {
            argv.push("receive".to_owned());
            if self.run.resumes {
                spec = spec.with_job_data_dir(String::new());
            }
            if self.has_own_workdir {
                spec = spec.with_workdir_of_run(self.run.id.clone());
            }
        }
        argv.extend(["--".to_owned(), self.outputs.from.clone()]);
        self.call_with(argv, spec)
    }

    fn call_with(&self, argv: Vec<String>, mut spec: NodeSpec) -> ExecCall {
        // The transfer must not fail for an address or a secret that only the workload needs.
        spec.boot.secret_env.clear();
        spec.boot.env = [("LEVELHEAD_OUTPUTS".to_owned(), "{data}".to_owned())].into();
        let mut node = self.node.clone();
        node.request.spec = Arc::new(spec);
        ExecCall { is_own: true, ..ExecCall::new(node, argv) }
    }

    async fn provide(&self, input: &Input) -> Result<(), TransferError> {
        let mut argv = vec!["on-node".to_owned(), "input".to_owned()];
        argv.extend(self.is_local.then(|| "--local".to_owned()));
        argv.extend(["--".to_owned(), input.from.clone(), input.link.clone()]);
        let call = self.call_with(argv, NodeSpec::clone(&self.node.request.spec));
        let path = (!self.is_local).then(|| PathBuf::from(&input.from));
        let progress = Arc::clone(&self.progress);
        exchange(&*self.provider, call, Arc::clone(&progress), move |from, to| {
            let mut begin = |total| *locked(&progress) = Upload { sent: 0, total };
            path.map_or(Ok(()), |path| send_input(&path, &mut begin, from, to))
        })
        .await
    }

    /// A fetch also returns the place for the node's output.
    fn exchange(
        &self,
        from: &mut dyn BufRead,
        to: &mut dyn Write,
    ) -> io::Result<(JobChange, Option<LogFiles>)> {
        let slot = self.node.request.slot.to_string();
        let Chore::Fetch(before) = self.chore else {
            let own = &Rank { slot, run: self.run.clone() };
            let revision = &self.node.request.revision.to_string();
            let resume = Resume { own, ranks: &self.ranks, revision, has_failed: self.has_failed };
            let mut resumed = put_back(&self.to, &resume, from, to)?;
            if !self.may_fall_back {
                resumed.alternatives = 0;
            }
            return Ok((JobChange::Prepared(resumed), None));
        };
        let mut home = Home::open(&self.to, &slot, self.run.clone())?;
        let options = FetchOptions {
            moment: self.moment,
            mirror: self.outputs.mirror,
            keep: self.outputs.keep.unwrap_or(STATES_KEPT) as usize,
            round: self.round,
        };
        let received = home.fetch(options, from, to)?;
        // Only the last fetch has to be complete.
        if before.is_some()
            && let Some(file) = &received.failed
        {
            return Err(io::Error::other(format!(
                "{} changed during the transfer",
                file.display()
            )));
        }
        let logs = self.attempt.write(&home.notes()?)?;
        let Received { files, bytes, .. } = received;
        let name = received.save.as_ref().map(|path| Redacted::new(&path.to_string_lossy()));
        let saved = Saved { name, is_new: received.is_new_save };
        let warning = self.warning(&received);
        Ok((JobChange::Fetched { files, bytes, before, warning, saved }, Some(logs)))
    }

    fn warning(&self, received: &Received) -> Option<FetchWarning> {
        if let Some(file) = &received.held_back {
            return Some(FetchWarning::HeldBack(Redacted::new(&file.to_string_lossy())));
        }
        if let Some(file) = &received.obstacle {
            return Some(FetchWarning::NoWholeState(Redacted::new(&file.to_string_lossy())));
        }
        if self.outputs.mirror || received.surplus == 0 {
            return None;
        }
        let free = disk::measure(std::slice::from_ref(&self.to)).first()?.free_bytes;
        (free < received.bytes.saturating_mul(STATES_IN_RESERVE))
            .then_some(FetchWarning::DiskFills { surplus: received.surplus, free })
    }
}

pub(super) async fn run(permit: Permit, transfer: Transfer) -> Result<JobChange, TransferError> {
    permit.check()?;
    let transfer = Arc::new(transfer);
    let shared = Arc::clone(&transfer);
    let (change, logs) =
        exchange(&*transfer.provider, transfer.call(), Arc::default(), move |from, to| {
            shared.exchange(from, to)
        })
        .await?;
    for input in &transfer.inputs {
        transfer.provide(input).await?;
    }
    if let Some(logs) = logs
        && (transfer.moment != Moment::Running || !logs.are_recent())
    {
        // The results are safe, so a machine must not be paid for because of its output.
        let slot = &transfer.node.request.slot;
        let copy = logs.copy(&*transfer.provider, &transfer.node, transfer.secrets.clone());
        match timeout(LOG_TIME_MAX, copy).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%slot, %error, "cannot copy the output to the results");
            }
            Err(_elapsed) => {
                tracing::warn!(%slot, "copying the output to the results took too long");
            }
        }
    }
    Ok(change)
}
