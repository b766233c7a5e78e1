//! Hook checks: a hook runs once per key, its failures are classified, and inspections show its
//! result.

use std::time::Duration;

use executor_plugin::{EffectContext, Fencing};
use reconciler_model::{
    desired::{Hook, HookPoint},
    effect::{
        ActionKind, Certainty, EffectFailure, ExitStatus, FailureClass, HookRun, HookSight,
        HookState, Inspection, idempotency_key,
    },
    id::{Fence, SessionId},
    time::Millis,
};

use super::{
    harness::{Harness, Node, Observed, describe, must},
    report::{Verdict, failed, skipped},
};

/// The timeout for the hook that never exits.
const SHORT: Duration = Duration::from_millis(300);

impl Harness {
    fn runs_hooks(&self) -> Verdict {
        if self.provider.capabilities().hooks {
            Ok(())
        } else {
            skipped("the provider does not support hooks")
        }
    }

    /// Runs a hook of one session. Each session has its own idempotency key.
    async fn hook(
        &self,
        node: &Node,
        observed: &Observed,
        (argv, timeout): (&[String], Duration),
        session: u64,
        fence: Fence,
    ) -> Verdict<Result<(), EffectFailure>> {
        let kind = ActionKind::Hook(HookPoint::PostStart);
        let key = idempotency_key(node.attempt.uuid, kind, &format!("conformance {session}"));
        let ctx = EffectContext { key, ..self.context(node, kind, fence) };
        let timeout = Millis::new(u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX));
        let run = HookRun {
            point: HookPoint::PostStart,
            session: SessionId::new(session),
            hook: Hook { argv: argv.to_vec(), timeout },
            request: node.request.clone(),
            lease: observed.lease()?.clone(),
            endpoint: observed.endpoint()?.clone(),
        };
        self.bounded("run_hook", self.provider.run_hook(&ctx, &run)).await
    }

    /// Before the first hook, an inspection reports that none has started. Crash recovery relies on
    /// this.
    pub(super) async fn no_hook_is_seen_before_the_first(
        &self,
        node: &Node,
        observed: &Observed,
    ) -> Verdict {
        self.runs_hooks()?;
        match self.inspect_hook(node, observed).await? {
            HookSight::Nothing => Ok(()),
            other @ (HookSight::Untold | HookSight::Begun { .. }) => {
                failed(format!("inspect should show that no hook has started; it showed {other:?}"))
            }
        }
    }

    /// Repeating a completed hook with the same key succeeds without running it, and an inspection
    /// shows its status.
    pub(super) async fn a_hook_completes_once(&self, node: &Node, observed: &Observed) -> Verdict {
        self.runs_hooks()?;
        let (once, fence) =
            ((self.options.once.as_slice(), self.options.bound), self.options.fence);
        must("run_hook", self.hook(node, observed, once, 1, fence).await?)?;
        self.ended(node, observed, |status| *status == ExitStatus::Code(0)).await?;
        // The command cannot succeed twice, so a success proves that it did not run again.
        must("run_hook with the same key", self.hook(node, observed, once, 1, fence).await?)?;
        match self.hook(node, observed, once, 2, fence).await? {
            Ok(()) => failed("run_hook with another key should run the hook again"),
            Err(failure) => workload(&failure),
        }
    }

    /// A hook that fails or times out is a definite workload failure, and an inspection shows that
    /// it ended.
    pub(super) async fn a_failed_hook_is_reported(
        &self,
        node: &Node,
        observed: &Observed,
    ) -> Verdict {
        self.runs_hooks()?;
        let (fails, stays) = (self.options.fails.as_slice(), self.options.stays.as_slice());
        for (session, hook) in [(3, (fails, self.options.bound)), (4, (stays, SHORT))] {
            match self.hook(node, observed, hook, session, self.options.fence).await? {
                Ok(()) => return failed("run_hook of a command that fails should fail"),
                Err(failure) => workload(&failure)?,
            }
            self.ended(node, observed, |status| {
                !matches!(status, ExitStatus::Code(0) | ExitStatus::Unknown)
            })
            .await?;
        }
        Ok(())
    }

    /// A driver with a stale fence cannot run a hook.
    pub(super) async fn a_stale_fence_runs_no_hook(
        &self,
        node: &Node,
        observed: &Observed,
    ) -> Verdict {
        self.runs_hooks()?;
        if self.provider.capabilities().fencing == Fencing::Advisory {
            return skipped("the provider does not enforce fencing");
        }
        let Some(stale) = self.options.fence.get().checked_sub(1).map(Fence::new) else {
            return skipped("the suite's fence is zero, so there is no lower one to test");
        };
        let hook = (self.options.stays.as_slice(), SHORT);
        match self.hook(node, observed, hook, 5, stale).await? {
            Err(EffectFailure {
                class: FailureClass::Fenced,
                certainty: Certainty::Definite,
                ..
            }) => Ok(()),
            Ok(()) => failed("run_hook with a stale fence should be refused"),
            Err(failure) => failed(format!(
                "run_hook with a lower fence should fail as fenced and definite; it failed: {}",
                describe(&failure)
            )),
        }
    }

    async fn ended(
        &self,
        node: &Node,
        observed: &Observed,
        wanted: impl Fn(&ExitStatus) -> bool,
    ) -> Verdict {
        match self.inspect_hook(node, observed).await? {
            HookSight::Begun { state: HookState::Ended { status, .. }, .. } if wanted(&status) => {
                Ok(())
            }
            other @ (HookSight::Begun { .. } | HookSight::Untold | HookSight::Nothing) => {
                failed(format!("inspect should show how the hook ended; it showed {other:?}"))
            }
        }
    }

    async fn inspect_hook(&self, node: &Node, observed: &Observed) -> Verdict<HookSight> {
        match self.inspect(node, Some(observed.lease()?)).await? {
            Inspection::Present { hook, .. } => Ok(hook),
            inspection @ (Inspection::Absent | Inspection::Unknown { .. }) => {
                failed(format!("inspect should show the lease; it showed {inspection:?}"))
            }
        }
    }
}

fn workload(failure: &EffectFailure) -> Verdict {
    if failure.class == FailureClass::Workload && failure.certainty == Certainty::Definite {
        return Ok(());
    }
    failed(format!(
        "a hook that failed should be a definite failure of class workload; it was: {}",
        describe(failure)
    ))
}
