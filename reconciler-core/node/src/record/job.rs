//! What a record knows of its group's common start, of its outputs and of its rented machine.
#![allow(missing_docs, reason = "internal")]

use crate::{
    desired::{
        Location,
        compact_serde::is_default,
        settings::job::{JobRun, JobTerms, Outputs},
    },
    effect::lease::ProviderMetadata,
    id::{PlanHash, SessionId},
    limits,
    money::Money,
    record::{deletion::DeleteReason, node::NodeRecord},
    redact::Redacted,
    time::{Millis, Timestamp},
};
use alloc::{string::String, vec::Vec};
use core::fmt;
use serde::{Deserialize, Serialize};

pub use super::Fetched;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct JobFacts {
    /// A copy of its group's, which may be gone before the node is.
    pub terms: JobTerms,
    /// With `together`: the group as it was when this attempt was allowed a lease.
    #[doc(hidden)]
    pub admitted: Option<Roster>,
    /// With `together`: the only session that may start or run.
    #[doc(hidden)]
    pub launch: Option<SessionId>,
    /// When the folder of the outputs was made, with any checkpoint in it.
    #[doc(hidden)]
    pub prepared_at: Option<Timestamp>,
    /// Its run. Without one, the run is that of its own revision and slot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<JobRun>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leased_at: Option<Timestamp>,
    pub fetched: Option<Fetched>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<FetchWarning>,
    /// The outputs need no fetch for as long as this is the next session.
    pub(crate) is_final_before: Option<SessionId>,
    pub setback: Option<Setback>,
    /// The end of the time for which the machine of a failed attempt is kept.
    pub kept_until: Option<Timestamp>,
    #[doc(hidden)]
    pub release: Release,
    #[doc(hidden)]
    pub stop: Option<Stop>,
    /// When the driver last stopped, started or released the machine. Older listings do not show that.
    #[doc(hidden)]
    pub switched_at: Timestamp,
    /// The reason that the last stop of its machine has failed.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_failure: Option<Redacted>,
    /// When the machine destroys itself.
    pub destroys_at: Option<Timestamp>,
    /// True if its machine was rented for another attempt.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub is_inherited: bool,
    /// The session that the last preparation was for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) prepared_for: Option<SessionId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fallback: Option<Fallback>,
    /// The save that this attempt got at its last start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resumed_from: Option<Redacted>,
    /// The save that the next attempt would get.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newest_save: Option<Redacted>,
    #[serde(skip_serializing_if = "is_default")]
    pub interruptions: Interruptions,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upload: Option<Upload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crash: Option<Crash>,
    /// When it was last held because other trials failed alike.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_with_sweep: Option<Timestamp>,
    /// Set while a person may have an `exec` or a forward open on its machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commands: Option<Commands>,
    /// When the last such command was found to have ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
    /// True while other trials have the turns, so that its stopped machine is not started.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub lacks_turn: bool,
}

/// Tells bad luck and bad machines from the failures of a job's own code.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Interruptions {
    /// The machines that were taken away or lost.
    pub preemptions: u32,
    /// Those among them that count as failures, until the job saves again.
    pub unsaved: u32,
    /// True if a save has arrived since the last start.
    pub has_new_save: bool,
    /// The number of earlier states that the last start could fall back to.
    pub alternatives: u32,
    /// The crashes that were blamed on a state, since the job last ran on after a save.
    pub fallbacks: u32,
    /// The machines that were given up for crashes, by their provider's ids.
    pub faulty_machines: Vec<String>,
}

/// The checkpoint that an attempt was given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resumed {
    pub save: Option<Redacted>,
    pub fallback: Option<Fallback>,
    /// The number of other states.
    pub alternatives: u32,
}

/// The newest checkpoint after a fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Saved {
    pub name: Option<Redacted>,
    pub is_new: bool,
}

/// The state that an attempt got in place of the last files that were fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallback {
    /// `None` if it got no files.
    pub fetched_at: Option<Timestamp>,
    /// True if a newer state was tried, or not every rank has it. Otherwise that one was unfinished.
    pub is_rejected: bool,
}

/// The bytes of the input that is being sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    pub sent: u64,
    pub total: u64,
}

/// The last failure of a job's own program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    pub at: Timestamp,
    /// The same for failures that are alike.
    pub signature: PlanHash,
    /// True if the one before it was alike.
    pub is_repeated: bool,
    pub message: Redacted,
    /// The next session, if it came soon after the start.
    pub(crate) early_before: Option<SessionId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commands {
    /// When one was last opened, or seen on the machine.
    pub seen_at: Timestamp,
    pub checked_at: Option<Timestamp>,
}

/// The facts about a group that a container gets when it is created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    #[doc(hidden)]
    pub size: u32,
    #[doc(hidden)]
    pub first: Option<Location>,
}

/// A finding of the last fetch that a person should know about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FetchWarning {
    /// Several fetches in a row have skipped this file.
    NoWholeState(Redacted),
    /// The last fetch has put a save that looks cut off in this folder, and kept the one before as the result.
    HeldBack(Redacted),
    /// The files that the job has deleted are about to fill the driver's disk. Both are in bytes.
    DiskFills { surplus: u64, free: u64 },
}

/// The chores that have failed in a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setback {
    pub(crate) tries: u32,
    #[doc(hidden)]
    pub at: Timestamp,
    pub why: Redacted,
}

/// The return of the machine of a completed job. Any other job has `Due` once its destroy may have been sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum Release {
    #[default]
    No,
    Due,
    Done,
}

/// The last time that the machine was found stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Stop {
    pub noticed_at: Timestamp,
    /// The next session at that time.
    pub before: SessionId,
    /// The hourly prices while it runs and while it is stopped.
    pub prices: (Option<Money>, Option<Money>),
    pub(crate) is_over: bool,
}

#[doc(hidden)]
impl NodeRecord {
    pub fn job(&self) -> Option<&JobFacts> {
        self.job.as_deref()
    }

    #[doc(hidden)]
    pub fn job_mut(&mut self) -> &mut JobFacts {
        self.job.get_or_insert_default()
    }

    /// What outlasts its lease: where its outputs are, if any were fetched, and how it has failed.
    pub(crate) fn job_without_lease(&self) -> Option<alloc::boxed::Box<JobFacts>> {
        let job = self.job().filter(|job| {
            job.fetched.is_some()
                || job.crash.is_some()
                || job.held_with_sweep.is_some()
                || !is_default(&job.interruptions)
        })?;
        Some(
            JobFacts {
                terms: job.terms.clone(),
                fetched: job.fetched,
                crash: job.crash.clone().map(|crash| Crash { early_before: None, ..crash }),
                held_with_sweep: job.held_with_sweep,
                newest_save: job.newest_save.clone(),
                interruptions: job.interruptions.clone(),
                ..JobFacts::default()
            }
            .into(),
        )
    }

    /// True if its last workload has failed soon after its start.
    pub fn has_failed_early(&self) -> bool {
        self.job().and_then(|job| job.crash.as_ref()?.early_before) == Some(self.next_session)
    }

    pub fn has_commands(&self) -> bool {
        self.has_machine() && self.job().is_some_and(|job| job.commands.is_some())
    }

    /// A crash or a stop may have cut off a save. So its files are fetched, and replaced by the best state.
    fn is_between_starts(&self) -> bool {
        self.resumes()
            && !self.spec.is_together()
            && self.has_run()
            && self.is_live()
            && !self.may_run()
            && !self.is_completed()
    }

    pub fn outputs(&self) -> Option<&Outputs> {
        self.job()?.terms.outputs.as_ref()
    }

    #[doc(hidden)]
    pub fn lease_has(&self, entry: &str) -> bool {
        self.stage.lease().is_some_and(|lease| lease.handle.get(entry).is_some())
    }

    /// True while it has a machine of its own, on which Levelhead runs the workload.
    pub fn has_machine(&self) -> bool {
        self.lease_has(ProviderMetadata::RESTARTS_IN_PLACE) && !self.is_released()
    }

    /// True from a handover to this attempt until the provider knows of that.
    pub fn awaits_claim(&self) -> bool {
        self.job().is_some_and(|job| job.is_inherited && job.setback.is_none())
            && self.lease_has(ProviderMetadata::UNCLAIMED)
    }

    #[doc(hidden)]
    pub fn is_of_job(&self) -> bool {
        self.policy.kind == crate::desired::GroupKind::Job || self.job.is_some()
    }

    /// True for a completed job whose lease is gone, although its stage still names it.
    pub fn is_released(&self) -> bool {
        self.job().is_some_and(|job| job.release == Release::Done)
    }

    #[doc(hidden)]
    pub fn is_releasing(&self) -> bool {
        self.job().is_some_and(|job| job.release == Release::Due) && self.is_completed()
    }

    pub const fn is_machine_stopped(&self) -> bool {
        matches!(&self.job, Some(job) if matches!(job.stop, Some(Stop { is_over: false, .. })))
    }

    pub fn has_run(&self) -> bool {
        self.next_session.get() > 1
    }

    /// True if its lease may hold outputs that are nowhere else.
    pub fn has_unfetched_outputs(&self) -> bool {
        let Some(job) = self.job().filter(|job| job.terms.outputs.is_some()) else { return false };
        // A later attempt owns the slot's results.
        let is_superseded = self.deletion.is_some_and(|it| it.reason == DeleteReason::Superseded);
        let has_lease = self.stage.lease().is_some() && !self.is_released();
        let is_final = job.is_final_before == Some(self.next_session);
        self.has_run() && has_lease && !is_final && !is_superseded
    }

    /// True if it has ended, and only the last fetch of its outputs is missing.
    pub fn awaits_last_fetch(&self) -> bool {
        let has_ended = self.is_completed() || (self.deletion.is_some() && !self.may_run());
        self.has_unfetched_outputs()
            && (has_ended || self.is_between_shared_starts() || self.is_between_starts())
    }

    /// True if every rank starts with the files of all ranks.
    pub fn shares_outputs(&self) -> bool {
        self.spec.is_together() && self.outputs().is_some_and(|outputs| outputs.shared)
    }

    /// Its files are then fetched, and replaced by those of all ranks.
    fn is_between_shared_starts(&self) -> bool {
        self.shares_outputs()
            && !self.may_run()
            && self.job().is_some_and(|job| job.launch.is_none())
    }

    #[doc(hidden)]
    pub fn awaits_preparation(&self) -> bool {
        if self.is_between_starts() {
            return self.job().is_some_and(|job| job.prepared_for != Some(self.next_session));
        }
        let is_unprepared =
            |job: &JobFacts| job.terms.outputs.is_some() && job.prepared_at.is_none();
        let may_start =
            !self.has_run() || (self.is_between_shared_starts() && !self.is_completed());
        self.job().is_some_and(is_unprepared) && may_start
    }

    /// The reason why its chores keep failing, if they do.
    pub fn lasting_setback(&self) -> Option<&Redacted> {
        let setback = self.job()?.setback.as_ref()?;
        (setback.tries >= limits::EFFECT_TRIES_MAX).then_some(&setback.why)
    }

    /// True if its machine is stopped, and may stay so for a long time.
    #[doc(hidden)]
    pub fn is_stranded(&self) -> bool {
        self.is_machine_stopped() && self.lasting_setback().is_some()
    }

    /// True if it gets the last checkpoint of its run.
    pub fn resumes(&self) -> bool {
        let run = self.job().and_then(|job| job.run.as_ref());
        self.outputs().is_some_and(|outputs| outputs.resumes(run))
    }

    /// True for a job that expects to be run again after an interruption.
    #[doc(hidden)]
    pub fn is_resumable(&self) -> bool {
        self.spec.is_together() || self.resumes()
    }

    /// The failures in a row, without the creates that found no machine.
    #[doc(hidden)]
    pub fn own_failures(&self) -> u32 {
        self.counted_failures().saturating_sub(self.retries.as_ref().map_or(0, |it| it.outages))
    }

    /// The failures in a row, without the preemptions and fallbacks that cost a job no attempt.
    pub fn counted_failures(&self) -> u32 {
        self.backoff.failures.saturating_sub(self.excused_failures())
    }

    pub fn excused_failures(&self) -> u32 {
        self.retries.as_ref().map_or(0, |retries| retries.excused)
    }
}

impl Commands {
    /// The time in which a command shows on its machine.
    pub const START_TIME: Millis = Millis::from_secs(5);
}

impl fmt::Display for Fallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what =
            if self.fetched_at.is_some() { "resumes from an earlier state" } else { "starts over" };
        let why = if self.is_rejected {
            "the job failed soon after it got the newest state, or not every rank has that state"
        } else {
            "its last save looks unfinished"
        };
        write!(f, "{what}, because {why}")
    }
}

impl fmt::Display for Upload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "sending its inputs: {} of {} MiB",
            self.sent.min(self.total) >> 20,
            self.total >> 20
        )
    }
}
