//! Retries of a slot that is in a crash loop.
//!
//! A slot that fails `restart.attempts` times in a row gets a `restart.crash-loop` hold. If it may
//! be retried, the hold stays on the record during each retry, so that status and the release hash
//! are stable, and ends once a node is ready.

use crate::{
    desired::{
        GroupKind, LivenessBudget, Policy, ProbeKind, RestartPolicy, compact_serde::is_default,
    },
    effect::{ExitStatus, FailureClass},
    hold::{Hold, HoldCode},
    id::{AttemptId, ProviderName},
    limits,
    record::{Backoff, NodeRecord, NodeStage},
    time::{Millis, Timestamp},
};
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};

/// The pause before a group with `together` tries again to rent, since each try rents for all nodes.
const TOGETHER_RETRY: Millis = Millis::from_secs(600);

/// Providers by name, each with whether it allows unlimited retries.
pub type RetryProviders = BTreeMap<ProviderName, bool>;

/// Facts about the consecutive failures of a slot that decide whether and when it is retried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Retries {
    /// When the slot last failed.
    pub failed_at: Timestamp,
    /// How many of the failures were provider outages that cost nothing. They do not count towards
    /// the limit.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) outages: u32,
    /// How many were preemptions or fallbacks that cost a job no attempt.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) excused: u32,
    /// How many say nothing about the program, because its machine or its provider failed.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) losses: u32,
    /// True if the provider allows unlimited retries.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) unlimited: bool,
    /// True while a retry is in progress: the hold is reported, but blocks no step.
    #[serde(skip_serializing_if = "is_default")]
    pub running: bool,
    /// True if the create request with an unknown outcome reported an outage.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) outage_reported: bool,
    /// True if the last failure was that of a job's own program, which is not run again.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_final: bool,
    /// The workload's exit, if that was the last failure. It is only displayed.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) exit: Option<ExitStatus>,
}

/// The `nth` backoff delay, counted from 0.
///
/// It doubles from the initial delay up to the cap. The jitter is derived from the attempt, so the
/// result is deterministic.
pub fn delay(policy: &RestartPolicy, nth: u32, attempt: AttemptId) -> Millis {
    let doubled = policy.initial.get().saturating_mul(1u64.checked_shl(nth).unwrap_or(u64::MAX));
    let full = doubled.min(policy.cap.get());
    let seed = attempt
        .uuid
        .as_bytes()
        .iter()
        .rev()
        .take(4)
        .fold(u64::from(nth), |sum, byte| sum.wrapping_mul(257).wrapping_add(u64::from(*byte)));
    let off_permille = match u64::from(policy.jitter_percent.min(50)).saturating_mul(10) {
        0 => 0,
        most => seed.checked_rem(most.saturating_add(1)).unwrap_or(0),
    };
    let off = full.saturating_mul(off_permille) / 1_000;
    Millis::new(full.saturating_sub(off))
}

/// True for a failure that says that the provider cannot serve the request at the moment.
pub const fn is_outage(class: FailureClass) -> bool {
    matches!(class, FailureClass::Capacity | FailureClass::Quota | FailureClass::Unavailable)
}

impl NodeRecord {
    /// How often the slot was started again after a failure or an exit. Updates and requested
    /// restarts do not count, and nothing resets it.
    #[inline]
    pub fn restarts(&self) -> u32 {
        self.attempts().fold(0, |sum, attempt| sum.saturating_add(attempt.restarts))
    }

    /// The value of `restarts` for the attempt that takes the place of this one.
    pub(crate) fn restarts_once_replaced(&self) -> u32 {
        let has_failed = matches!(
            &self.stage,
            NodeStage::Failed { failure, .. } | NodeStage::Destroyed { failure: Some(failure), .. }
                // A request that found no room started nothing.
                if !matches!(failure.class, FailureClass::Capacity | FailureClass::Quota)
        );
        self.restarts.saturating_add(has_failed.into())
    }

    /// The crash-loop hold, if the record has one.
    #[doc(hidden)]
    #[inline]
    pub fn crash_loop(&self) -> Option<&Hold> {
        self.hold.as_deref().filter(|hold| hold.code == HoldCode::CrashLoop)
    }

    /// True while a slot in a crash loop is being retried.
    #[doc(hidden)]
    pub fn is_retrying(&self) -> bool {
        self.retries.as_ref().is_some_and(|retries| retries.running) && self.crash_loop().is_some()
    }

    /// The hold that blocks the steps of this attempt.
    #[doc(hidden)]
    #[inline]
    pub fn blocking_hold(&self) -> Option<&Hold> {
        self.hold.as_deref().filter(|_| !self.is_retrying())
    }

    /// When a slot in a crash loop is next retried, provided that [`Self::may_retry`] allows it.
    #[doc(hidden)]
    pub fn retry_at(&self) -> Option<Timestamp> {
        let retries = self.retries.as_deref().filter(|retries| !retries.running)?;
        self.crash_loop()?;
        let capped = retries.failed_at.after(delay(&self.policy.restart, u32::MAX, self.attempt));
        if !retries.unlimited && self.spec.is_together() {
            return Some(capped.max(retries.failed_at.after(TOGETHER_RETRY)));
        }
        if self.gives_up() != Some(ProbeKind::Liveness) {
            return Some(capped);
        }
        // The liveness budget is a rate: it allows another restart once the oldest one that counts
        // leaves the window.
        let budget = &self.policy.probes.budget;
        let nth = usize::try_from(budget.restarts).ok()?.checked_sub(1)?;
        let oldest = self.revived.iter().rev().nth(nth);
        Some(oldest.map_or(capped, |at| capped.max(at.after(budget.window))))
    }

    /// True if the crash loop is retried under the group's present `policy` and its
    /// `limit_attempts` setting.
    #[doc(hidden)]
    pub fn may_retry(&self, policy: &Policy, limited: bool) -> bool {
        let Some(retries) = self.retries.as_deref() else { return false };
        if retries.is_final {
            return false;
        }

        let attempts = policy.restart.attempts;
        let forever = retries.unlimited
            && policy.kind == GroupKind::Service
            && !limited
            && attempts == limits::RESTART_ATTEMPTS_DEFAULT;
        if self.stage.has_workload() {
            return forever && self.has_default_liveness_budget();
        }
        forever || (retries.outages > 0 && self.own_failures() < attempts)
    }

    /// The number of counted failures at which the slot is held.
    #[doc(hidden)]
    pub fn attempt_limit(&self) -> u32 {
        let is_final = self.retries.as_ref().is_some_and(|retries| retries.is_final);
        if is_final { self.counted_failures() } else { self.policy.restart.attempts }
    }

    /// True if the node of a slot in a crash loop is healthy again, which ends the hold.
    pub(crate) fn has_recovered(&self) -> bool {
        let Some(retries) = self.retries.as_deref() else { return false };
        let automatic = || retries.unlimited && self.has_default_liveness_budget();
        self.crash_loop().is_some()
            && self.is_ready()
            && self.gives_up().is_none()
            && (retries.running || automatic())
    }

    /// The hold on a cleanup that keeps failing and is still being retried.
    #[doc(hidden)]
    pub fn retried_cleanup(&self) -> Option<&Hold> {
        let hold = self.hold.as_deref()?;
        (hold.code == HoldCode::CleanupRefused && self.retry.is_some()).then_some(hold)
    }

    /// The hold on an ambiguous effect or a failing cleanup that three tries did not resolve.
    #[doc(hidden)]
    #[inline]
    pub fn stalled(&self) -> Option<&Hold> {
        let hold = self.hold.as_deref()?;
        let ambiguous = hold.code == HoldCode::Implausible && self.ambiguity.is_some();
        if ambiguous { Some(hold) } else { self.retried_cleanup() }
    }

    /// The exit of the workload, if it is the slot's most recent error.
    #[doc(hidden)]
    pub fn failing_exit(&self) -> Option<&ExitStatus> {
        let retries = self.retries.as_deref()?;

        // A refusal ends an attempt, and a provider call fails, without touching the retry facts.
        let has_later_error = if let NodeStage::Failed { failure, .. }
        | NodeStage::Destroyed { failure: Some(failure), .. } = &self.stage
        {
            failure.at > retries.failed_at
        } else {
            self.retry.is_some() && !self.awaits_restart_in_place()
        };
        if has_later_error || self.is_ready() {
            return None;
        }

        retries.exit.as_ref()
    }

    /// The failures in a row that were those of the program, and not of its machine or its provider.
    #[doc(hidden)]
    pub fn crashes_in_a_row(&self) -> u32 {
        let losses = self.retries.as_ref().map_or(0, |retries| retries.losses);
        self.backoff.failures.saturating_sub(losses)
    }

    /// Resets the count of consecutive failures.
    pub(crate) fn forget_failures(&mut self) {
        self.backoff = Backoff::default();
        if self.crash_loop().is_none() {
            self.retries = None;
        } else if let Some(retries) = &mut self.retries {
            retries.excused = 0;
            retries.losses = 0;
            retries.is_final = false;
        }
    }

    /// Resets the backoff of a node that has become stable. A job keeps its failed attempts, because
    /// one that always crashes late would otherwise restart, and be billed, for ever.
    pub(crate) fn note_stable(&mut self) {
        let failures = self.own_failures();
        self.forget_failures();
        if failures > 0 && self.counts_whole_run() {
            self.raise_failures(failures);
        }
    }

    /// Raises the number of failures that count towards the limit to `failures`.
    pub(crate) fn raise_failures(&mut self, failures: u32) {
        if failures > self.own_failures() {
            let outages = self.retries.as_ref().map_or(0, |retries| retries.outages);
            self.backoff.failures =
                failures.saturating_add(outages).saturating_add(self.excused_failures());
        }
    }

    /// True if `restart.attempts` limits all failures until it completes, however far apart.
    #[doc(hidden)]
    pub fn counts_whole_run(&self) -> bool {
        self.policy.kind == GroupKind::Job || (self.spec.is_together() && self.may_complete())
    }

    /// How many of its `restart.attempts` a job has used up. `None` for a service.
    #[doc(hidden)]
    pub fn failed_attempts(&self) -> Option<u32> {
        self.counts_whole_run().then(|| self.own_failures())
    }

    fn has_default_liveness_budget(&self) -> bool {
        self.policy.probes.budget == LivenessBudget::default()
    }

    /// The retry facts of a record from the journal. Release 0.1 stored none, so they are derived
    /// from its hold.
    #[doc(hidden)]
    pub fn restored_retries(&self, unlimited: bool) -> Option<Retries> {
        if let Some(known) = self.retries.as_deref() {
            return Some(Retries { unlimited, ..known.clone() });
        }
        let failed_at = self.crash_loop()?.since;
        let outage = matches!(
            &self.stage,
            NodeStage::Failed { failure, .. } | NodeStage::Destroyed { failure: Some(failure), .. }
                if is_outage(failure.class) && self.next_session.get() == 1
        );
        Some(Retries { failed_at, outages: outage.into(), unlimited, ..Retries::default() })
    }
}
