//! One reading of a run, with the nodes that it could not inspect.

use std::{collections::BTreeSet, sync::Arc};

use checkpoint::local::paths::StatePaths;
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{BundleView, ExplainView, NodeView, Refusal, RunView};
use reconciler_core::{drift::DriftKind, id::LogicalNodeId};

use crate::traces::ExportState;

/// The state of a run, and how far it can be trusted.
#[derive(Debug)]
pub struct Reading {
    pub snapshot: Arc<Snapshot>,
    /// The slots that should have been inspected, and were not.
    pub stale: BTreeSet<LogicalNodeId>,
    /// True if the state is the one that a leader on another machine has journaled.
    pub is_led_elsewhere: bool,
}

impl Reading {
    pub fn of(snapshot: impl Into<Arc<Snapshot>>) -> Self {
        Self { snapshot: snapshot.into(), stale: BTreeSet::new(), is_led_elsewhere: false }
    }

    pub fn view(&self) -> RunView {
        let mut view = self.snapshot.run_view();
        view.nodes.iter_mut().for_each(|node| self.mark_stale(node));
        if self.is_led_elsewhere {
            // The leader lists the providers, and its listings are not journaled.
            view.drift.retain(|drift| drift.kind != DriftKind::Unobserved);
        }
        view
    }

    pub fn explain(
        &self,
        subject: &str,
        paths: &StatePaths,
        traces: Option<&ExportState>,
    ) -> Result<Vec<ExplainView>, Refusal> {
        let mut views = self.snapshot.explanations(subject)?;
        for view in &mut views {
            self.mark_stale(&mut view.node);
        }
        if let Some(traces) = traces {
            traces.explain(&mut views);
        }
        BundleView::name_newest(paths, &mut views);
        Ok(views)
    }

    /// Notes in the node's reason if it was not inspected.
    fn mark_stale(&self, node: &mut NodeView) {
        if self.stale.contains(&node.slot) {
            let start = node.reason.len() - node.bare_reason().len();
            node.reason.insert_str(start, "stale, not inspected: ");
        }
    }
}
