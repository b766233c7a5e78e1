//! Destroys the nodes of a suite that has failed or was interrupted.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{Provider, permit::Permit};
use reconciler_model::{effect::Inspection, id::Fence, observed::LeaseFacts, redact::Redacted};

use super::{
    harness::{Harness, Node, must},
    options::SuiteOptions,
    report::{Stop, Verdict, failed},
};

/// The suite uses the slots below this index.
const SLOTS: u32 = 3;
const POLL: Duration = Duration::from_secs(2);

/// Succeeds once the provider confirms that the suite of `options` has no node left.
pub async fn destroy_leftovers(
    provider: Arc<dyn Provider>,
    mut options: SuiteOptions,
    permit: Option<Permit>,
) -> Result<(), Redacted> {
    options.fence = Fence::new(options.fence.get().saturating_add(1));
    let suite = Harness::new(provider, options, permit);
    let verdict = suite.destroy_until_absent().await;
    suite.provider.close().await;
    verdict.map_err(|(Stop::Failed(why) | Stop::Skipped(why))| Redacted::new(&why))
}

impl Harness {
    async fn destroy_until_absent(&self) -> Verdict {
        let nodes: Vec<_> = (0..SLOTS).map(|index| self.node(index, &self.options.stays)).collect();
        // This call raises the fence, which shuts out the suite's calls that are still under way.
        let unused = self.node(SLOTS, &self.options.stays);
        if let Err(error) = self.destroy_of_unknown_succeeds(&unused).await {
            tracing::debug!(?error, "cannot raise the fence of a provider test");
        }
        // The node of an interrupted create may appear only later.
        let visible_at = Instant::now() + self.provider.capabilities().visibility.max(POLL);
        loop {
            let looked_at = Instant::now();
            let was_empty = self.destroy_present(&nodes).await?;
            if was_empty && looked_at >= visible_at {
                return Ok(());
            }
            if looked_at >= visible_at + self.options.bound {
                return failed("the provider does not confirm that they are gone");
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns true if both inspections and the listing show nothing. Either may be what is broken.
    async fn destroy_present(&self, nodes: &[Node]) -> Verdict<bool> {
        let mut is_empty = true;
        for node in nodes {
            let inspection = self.inspect(node, None).await?;
            is_empty &= matches!(inspection, Inspection::Absent);
            if let Inspection::Present { lease, .. } = inspection {
                self.destroy_leftover(node, &lease).await?;
            }
        }
        for owned in self.list().await? {
            // A faulty provider may list the nodes of other runs too.
            if let Some(node) = nodes.iter().find(|node| node.attempt.uuid == owned.attempt) {
                is_empty = false;
                self.destroy_leftover(node, &owned.lease).await?;
            }
        }
        Ok(is_empty)
    }

    async fn destroy_leftover(&self, node: &Node, lease: &LeaseFacts) -> Verdict {
        must("destroy_lease", self.destroy(node, lease, self.options.fence).await?)
    }
}
