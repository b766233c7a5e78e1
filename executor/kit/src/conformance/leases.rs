//! Lease checks: creation is idempotent, leases can be inspected and listed, and destruction is
//! final.

use executor_plugin::Fencing;
use reconciler_model::{
    effect::{Certainty, CommandKind, EffectFailure, FailureClass, Inspection, LeaseRevision},
    id::Fence,
};

use super::{
    harness::{Harness, Node, Observed, count, describe, must, pause},
    report::{Verdict, failed, skipped},
};

impl Harness {
    /// `create_lease` returns a lease, and an inspection finds it.
    pub(super) async fn create_gives_a_lease(
        &self,
        node: &Node,
        observed: &mut Observed,
    ) -> Verdict {
        let leased = must("create_lease", self.create(node, self.options.fence).await?)?;
        observed.lease = Some(leased.lease.clone());
        observed.endpoint = leased.endpoint;
        let present = |inspection: &Inspection| matches!(inspection, Inspection::Present { .. });
        self.inspect_until(node, Some(&leased.lease), "the new lease", present).await?;
        Ok(())
    }

    /// A second `create_lease` with the same key returns the same lease.
    pub(super) async fn create_again_adopts(&self, node: &Node, observed: &Observed) -> Verdict {
        let first = observed.lease()?;
        let again = must("create_lease", self.create(node, self.options.fence).await?)?;
        if again.lease.id != first.id {
            return failed(format!(
                "the same key created two leases, {} and {}; the second call must return the first",
                first.id, again.lease.id
            ));
        }
        let uuid = node.attempt.uuid;
        self.list_until("this attempt once", |listed| count(listed, uuid) == 1).await?;
        Ok(())
    }

    /// The listing is complete and has the right slot, attempt, fence and revision.
    pub(super) async fn listing_is_complete(&self, node: &Node, observed: &Observed) -> Verdict {
        let lease = observed.lease()?;
        let uuid = node.attempt.uuid;
        let listed = self.list_until("the lease", |listed| count(listed, uuid) > 0).await?;
        let Some(found) = listed.iter().find(|found| found.attempt == uuid) else {
            return failed("list_owned lost the lease between two calls");
        };
        if found.slot != node.slot {
            return failed(format!("the listing says slot {}, not {}", found.slot, node.slot));
        }
        if found.fence != self.options.fence {
            let (is, want) = (found.fence, self.options.fence);
            return failed(format!("the listing says fence {is}; it was created under {want}"));
        }
        let want = LeaseRevision::new(node.request.revision);
        if let Some(is) = found.revision.filter(|is| *is != want) {
            return failed(format!("the listing says revision {is}; it was created with {want}"));
        }
        if found.lease.id != lease.id {
            let (is, want) = (&found.lease.id, &lease.id);
            return failed(format!("the listing says lease {is}; create_lease returned {want}"));
        }
        Ok(())
    }

    /// The endpoint becomes known.
    pub(super) async fn endpoint_becomes_known(
        &self,
        node: &Node,
        observed: &mut Observed,
    ) -> Verdict {
        let lease = observed.lease()?.clone();
        let begun = std::time::Instant::now();
        loop {
            let ctx = self.context(node, CommandKind::LookupEndpoint, self.options.fence);
            let call = self.provider.lookup_endpoint(&ctx, &lease);
            let answer = self.bounded("lookup_endpoint", call).await?;
            // A machine that still boots refuses logins, and a driver would try again too.
            let may_pass = answer.as_ref().is_err_and(|it| it.class == FailureClass::Unavailable);
            let is_late = begun.elapsed() >= self.options.bound;
            let answer = if may_pass && !is_late { Ok(None) } else { answer };
            if let Some(endpoint) = must("lookup_endpoint", answer)? {
                if endpoint.host.is_empty() {
                    return failed("lookup_endpoint returned an endpoint without a host");
                }
                observed.endpoint = Some(endpoint);
                return Ok(());
            }
            if is_late {
                return failed("lookup_endpoint never returned an endpoint");
            }
            pause(begun).await;
        }
    }

    /// A driver with a stale fence cannot create, stop or destroy anything.
    pub(super) async fn stale_fence_is_refused(
        &self,
        node: &Node,
        other: &Node,
        observed: &Observed,
    ) -> Verdict {
        if self.provider.capabilities().fencing == Fencing::Advisory {
            return skipped("the provider does not enforce fencing");
        }
        let (lease, workload) = (observed.lease()?, observed.workload()?);
        let Some(stale) = self.options.fence.get().checked_sub(1).map(Fence::new) else {
            return skipped("the suite's fence is zero, so there is no lower one to test");
        };
        refused("create_lease", self.create(other, stale).await?)?;
        refused("cancel_bootstrap", self.cancel(node, lease, workload, stale).await?)?;
        refused("destroy_lease", self.destroy(node, lease, stale).await?)?;
        self.wait_until_running(node, lease).await?;
        match self.inspect(other, None).await? {
            Inspection::Absent => Ok(()),
            inspection @ (Inspection::Present { .. } | Inspection::Unknown { .. }) => {
                failed(format!(
                    "the refused create_lease should have created nothing; inspect showed \
                     {inspection:?}"
                ))
            }
        }
    }

    /// After `destroy_lease` an inspection reports the lease absent, and destroying it again
    /// succeeds.
    pub(super) async fn destroy_leaves_absence(&self, node: &Node, observed: &Observed) -> Verdict {
        let lease = observed.lease()?;
        must("destroy_lease", self.destroy(node, lease, self.options.fence).await?)?;
        let absent = |inspection: &Inspection| matches!(inspection, Inspection::Absent);
        self.inspect_until(node, Some(lease), "absence", absent).await?;
        must("a second destroy_lease", self.destroy(node, lease, self.options.fence).await?)
    }

    /// `destroy_lease` succeeds for a lease that never existed.
    pub(super) async fn destroy_of_unknown_succeeds(&self, node: &Node) -> Verdict {
        let lease = self.unknown_lease();
        must("destroy_lease", self.destroy(node, &lease, self.options.fence).await?)
    }

    /// Inspecting an attempt that never existed gives `Absent`, not `Unknown`.
    pub(super) async fn unknown_is_absent(&self, node: &Node) -> Verdict {
        match self.inspect(node, None).await? {
            Inspection::Absent => Ok(()),
            inspection @ (Inspection::Present { .. } | Inspection::Unknown { .. }) => {
                failed(format!("inspect of an attempt that never existed showed {inspection:?}"))
            }
        }
    }

    /// Destroys the remaining test leases, and checks that the listing is empty.
    pub(super) async fn nothing_is_left(&self, nodes: &[Node]) -> Verdict {
        for node in nodes {
            // Find leases by attempt, because a failed check may have left one that was never
            // recorded.
            let lease = match self.inspect(node, None).await? {
                Inspection::Absent => continue,
                Inspection::Present { lease, .. } => lease,
                Inspection::Unknown { .. } => self.unknown_lease(),
            };
            must("destroy_lease", self.destroy(node, &lease, self.options.fence).await?)?;
        }
        self.list_until("nothing", <[_]>::is_empty).await?;
        Ok(())
    }
}

fn refused<T>(what: &str, result: Result<T, EffectFailure>) -> Verdict {
    match result {
        Ok(_) => failed(format!("{what} with a stale fence should be refused")),
        Err(failure)
            if failure.class == FailureClass::Fenced
                && failure.certainty == Certainty::Definite =>
        {
            Ok(())
        }
        Err(failure) => failed(format!(
            "{what} with a lower fence should fail as fenced and definite; it failed: {}",
            describe(&failure)
        )),
    }
}
