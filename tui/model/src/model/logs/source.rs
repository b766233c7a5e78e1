//! Decides whose logs the pane shows, and takes in their lines.

use reconciler_core::id::ResourceName;
use tui_kit::style::layout::{Below, Tab};

use super::buffer::Buffer;
use crate::model::{Model, RowId, problems::row_of};

/// A larger group is followed only while the log pane has focus.
pub const UNFOCUSED_NODES_MAX: usize = 200;
/// The number of old lines to load, shared among the nodes of a group.
const HISTORY_LINES: usize = 5_000;

/// The nodes whose logs are shown.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Subject {
    All,
    Row(RowId),
    /// The access log of a service.
    Access(ResourceName),
}

impl Subject {
    /// The subjects of a query for these logs. None means all.
    pub fn names(&self) -> Vec<String> {
        match self {
            Self::All => Vec::new(),
            Self::Row(row) => vec![row.name()],
            Self::Access(service) => vec![service.to_string()],
        }
    }
}

/// The logs that the pane wants.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Request {
    #[doc(hidden)]
    pub id: u64,
    #[doc(hidden)]
    pub subject: Subject,
    #[doc(hidden)]
    pub previous: bool,
    /// The number of old lines for each node.
    #[doc(hidden)]
    pub tail: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum Status {
    #[default]
    Loading,
    Open,
    /// The reason, and what to do about it.
    Failed(String),
}

/// Everything that has arrived for a request since the console last took it.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Delivery {
    pub request: u64,
    /// True if the stream has started again, so that `lines` replace the earlier ones.
    pub replaces: bool,
    pub status: Option<Status>,
    pub lines: Buffer,
}

impl Model {
    /// The node or group that the log pane and the node keys apply to.
    #[doc(hidden)]
    pub fn subject(&self) -> Option<RowId> {
        if self.tab == Tab::Nodes {
            self.fleet.selected().cloned()
        } else if self.tab == Tab::Events {
            row_of(&self.selected_event()?.subject)
        } else {
            self.subject_of(self.selected_item()?)
        }
    }

    #[doc(hidden)]
    pub fn shows_logs(&self) -> bool {
        self.below() == Below::Logs && !self.layout().below.is_empty()
    }

    /// The number of nodes that `subject` covers.
    #[doc(hidden)]
    pub fn nodes_in(&self, subject: &Subject) -> usize {
        match subject {
            Subject::All => self.live.as_ref().map_or(0, |view| view.nodes.len()),
            Subject::Row(RowId::Node(_)) | Subject::Access(_) => 1,
            Subject::Row(RowId::Group(group)) => {
                self.live_group(group).map_or(0, |it| it.want as usize)
            }
        }
    }

    /// Updates the request. Logs are read only while their pane is visible.
    #[doc(hidden)]
    pub fn sync_logs(&mut self) {
        let subject = if self.logs.all {
            Some(Subject::All)
        } else if let Some(service) = self.selected_site() {
            Some(Subject::Access(service.clone()))
        } else {
            self.subject().map(Subject::Row)
        };
        let subject = subject.filter(|_| self.shows_logs());
        if subject != self.logs.subject {
            self.logs.subject.clone_from(&subject);
            self.logs.show_attempt(false);
        }
        let nodes = subject.as_ref().map_or(0, |subject| self.nodes_in(subject));
        let is_wanted = self.is_connected() && (self.logs.focused || nodes <= UNFOCUSED_NODES_MAX);
        let logs = &mut self.logs;
        match subject.filter(|_| is_wanted) {
            None => logs.request = None,
            Some(subject) if logs.request.is_none() => {
                logs.requests += 1;
                let tail = (HISTORY_LINES / nodes.max(1)).max(1);
                let (id, previous) = (logs.requests, logs.previous);
                logs.request = Some(Request { id, subject, previous, tail });
            }
            Some(_) => {}
        }
    }

    /// Adds lines to the pane, unless they belong to an earlier request.
    #[doc(hidden)]
    pub fn show_logs(&mut self, delivery: Delivery) {
        if self.logs.request.as_ref().is_none_or(|request| request.id != delivery.request) {
            return;
        }
        if delivery.replaces {
            self.logs.clear();
        }
        if let Some(status) = delivery.status {
            self.logs.status = status;
        }
        self.logs.add(delivery.lines);
        self.dirty = true;
    }

    /// The columns and rows available for log text.
    #[doc(hidden)]
    pub fn log_size(&self) -> (usize, usize) {
        let area = self.layout().below_text();
        let width = usize::from(area.width).saturating_sub(self.logs.prefix_width());
        (width.max(1), usize::from(area.height).max(1))
    }
}
