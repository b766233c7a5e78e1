//! The state of the trace export, which its thread writes and clients read.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use driver_protocol::{ExplainView, FactView, TraceExportView, TraceView};
use executor_util::mutex::locked;
use reconciler_core::id::GroupId;

/// A shared record of the export. Its lock is never held during I/O.
#[derive(Clone, Debug, Default)]
pub struct ExportState(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    view: TraceExportView,
    /// Names the latest trace of each group.
    latest: BTreeMap<GroupId, String>,
}

impl ExportState {
    pub(crate) fn view(&self) -> TraceExportView {
        locked(&self.0).view.clone()
    }

    pub fn set_collector(&self, collector: String) {
        locked(&self.0).view.collector = Some(collector);
    }

    pub fn exported(&self, spans: usize) {
        let view = &mut locked(&self.0).view;
        view.exported += spans as u64;
        view.problem = None;
    }

    /// Counts lost spans. Only the first problem since the last success is logged.
    pub fn dropped(&self, spans: usize, problem: &str) {
        let earlier = {
            let view = &mut locked(&self.0).view;
            view.dropped += spans as u64;
            view.problem.replace(problem.to_owned())
        };
        if earlier.is_none() {
            tracing::warn!("cannot export traces: {problem}");
        }
    }

    /// Records why nothing is exported, without logging it.
    pub fn set_problem(&self, problem: String) {
        locked(&self.0).view.problem = Some(problem);
    }

    pub fn opened(&self, trace: &TraceView) {
        let text = format!("operation {}, ID {}", trace.operation, trace.trace_id);
        locked(&self.0).latest.insert(trace.group.clone(), text);
    }

    /// Adds the latest trace of each node's group to its explanation.
    pub(crate) fn explain(&self, views: &mut [ExplainView]) {
        for view in views {
            let text = locked(&self.0).latest.get(&view.node.slot.group).cloned();
            view.facts.extend(text.map(|text| FactView::text("trace", text)));
        }
    }
}
