//! The console's state. The screen is a pure function of it.

use std::{collections::BTreeSet, sync::Arc};

use driver_protocol::{CostView, Edit, GroupView, NodeView, ResourceView, RunView};
use ratatui::layout::Rect;
use reconciler_core::{
    id::{GroupId, LogicalNodeId, PassNumber},
    time::{Millis, Timestamp},
};
use tui_kit::{
    keymap::Context,
    options::Options,
    style::{
        clock::Zone,
        glyphs::Glyphs,
        layout::{Below, Layout, Share, Tab},
        palette::Palette,
    },
};

pub use super::rows::RowId;
use super::{
    ages::Ages,
    confirm::Question,
    cursor::Cursor,
    draft::Draft,
    external::Program,
    facts::Facts,
    filter::Filter,
    logs::pane::LogPane,
    node_counts::NodeCounts,
    popup::{Entry, Pending, PlanStage, Popup},
    problems::Problem,
    rows::{Criteria, Rows},
    sort::Order,
    table::Item,
    tracks::Tracks,
    usage::Usage,
};
use crate::{
    connection::Lost,
    message::{Moment, Perf},
};

/// State of the connection to the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Link {
    Connecting,
    Live,
    /// Connected, but nothing has been received since this time.
    Lagging(Timestamp),
    Lost(Lost),
}

/// A temporary message in the footer.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Flash {
    pub text: String,
    /// The expiry time on the monotonic clock.
    pub until: Millis,
}

/// The console's state.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Model {
    #[doc(hidden)]
    pub options: Options,
    #[doc(hidden)]
    pub screen: Rect,
    #[doc(hidden)]
    pub now: Moment,
    #[doc(hidden)]
    pub link: Link,
    #[doc(hidden)]
    pub live: Option<Arc<RunView>>,
    #[doc(hidden)]
    pub shown: Option<Arc<RunView>>,
    #[doc(hidden)]
    pub live_ages: Arc<Ages>,
    /// Those of the displayed snapshot.
    #[doc(hidden)]
    pub ages: Arc<Ages>,
    #[doc(hidden)]
    pub tracks: Tracks,
    /// The volumes, networks and services that came with the snapshot. Tables prefer those of the
    /// report, which say more.
    #[doc(hidden)]
    pub resources: Vec<ResourceView>,
    #[doc(hidden)]
    pub facts: Facts,
    #[doc(hidden)]
    pub usage: Usage,
    /// `None` for a run without prices or limits.
    #[doc(hidden)]
    pub cost: Option<CostView>,
    /// The leader and the standbys of a run in etcd.
    #[doc(hidden)]
    pub drivers: Option<driver_protocol::Drivers>,
    #[doc(hidden)]
    pub paused: bool,
    /// The start of the last pause.
    #[doc(hidden)]
    pub paused_at: Timestamp,
    /// The earlier pass that a paused view shows. Only its stages are known.
    #[doc(hidden)]
    pub past: Option<PassNumber>,
    #[doc(hidden)]
    pub order: Order,
    #[doc(hidden)]
    pub overview: bool,
    /// Show the full text of the selected event.
    #[doc(hidden)]
    pub wraps: bool,
    /// Show times in UTC instead of local time.
    #[doc(hidden)]
    pub utc: bool,
    /// Mouse support is enabled.
    #[doc(hidden)]
    pub mouse: bool,
    #[doc(hidden)]
    pub tab: Tab,
    /// It selects nothing while the nodes or the events are shown.
    #[doc(hidden)]
    pub table_cursor: Cursor<Item>,
    #[doc(hidden)]
    pub problem_list: Vec<Problem>,
    /// The rows of the nodes that were changing when the rows were built, latest first.
    #[doc(hidden)]
    pub changing: Vec<usize>,
    #[doc(hidden)]
    pub fleet: Cursor<RowId>,
    #[doc(hidden)]
    pub events: Cursor<u64>,
    /// Frame statistics, while they are displayed.
    #[doc(hidden)]
    pub perf: Option<Perf>,
    /// The number of passes skipped because a newer snapshot arrived first.
    #[doc(hidden)]
    pub skipped: u64,
    #[doc(hidden)]
    pub rows: Rows,
    /// The next time an age filter changes the rows.
    #[doc(hidden)]
    pub rows_due: Option<Timestamp>,
    #[doc(hidden)]
    pub counts: NodeCounts,
    #[doc(hidden)]
    pub folded: BTreeSet<GroupId>,
    #[doc(hidden)]
    pub filter: Filter,
    #[doc(hidden)]
    pub problems: bool,
    #[doc(hidden)]
    pub entry: Option<Entry>,
    #[doc(hidden)]
    pub draft: Draft,
    /// The plan of `last_edit`.
    #[doc(hidden)]
    pub plan: Option<PlanStage>,
    /// The question in the last frame, and since when it has been on screen.
    #[doc(hidden)]
    pub drawn: Option<(Question, Millis)>,
    /// The edit of the last plan request.
    #[doc(hidden)]
    pub last_edit: Option<Edit>,
    /// The `--override-maintenance` of the last command, until its plan is applied or closed.
    #[doc(hidden)]
    pub override_reason: Option<String>,
    /// The changed lines of the cluster file, while an edit of it has not been applied.
    #[doc(hidden)]
    pub file_diff: Option<Vec<String>>,
    /// The remarks on the code of the last deploy that was planned.
    #[doc(hidden)]
    pub deploy_remarks: Vec<String>,
    /// A program for the event loop to run.
    #[doc(hidden)]
    pub program: Option<Program>,
    #[doc(hidden)]
    pub logs: LogPane,
    #[doc(hidden)]
    pub popup: Option<Popup>,
    #[doc(hidden)]
    pub pending: Vec<Pending>,
    #[doc(hidden)]
    pub flash: Option<Flash>,
    #[doc(hidden)]
    pub last_key: Option<Millis>,
    #[doc(hidden)]
    pub last_interrupt: Option<Millis>,
    #[doc(hidden)]
    pub last_suspend: Option<Millis>,
    #[doc(hidden)]
    pub next_id: u64,
    #[doc(hidden)]
    pub dirty: bool,
}

impl Model {
    /// Creates the state of a console that is not connected yet.
    pub fn new(options: Options, width: u16, height: u16) -> Self {
        Self {
            options,
            screen: Rect::new(0, 0, width, height),
            now: Moment::default(),
            link: Link::Connecting,
            live: None,
            shown: None,
            live_ages: Arc::default(),
            ages: Arc::default(),
            tracks: Tracks::default(),
            resources: Vec::new(),
            facts: Facts::default(),
            usage: Usage::default(),
            cost: None,
            drivers: None,
            paused: false,
            paused_at: Timestamp::default(),
            past: None,
            order: Order::default(),
            overview: false,
            wraps: false,
            utc: false,
            mouse: true,
            tab: Tab::Nodes,
            table_cursor: Cursor::default(),
            problem_list: Vec::new(),
            changing: Vec::new(),
            fleet: Cursor::default(),
            events: Cursor::following(),
            perf: None,
            skipped: 0,
            rows: Rows::default(),
            rows_due: None,
            counts: NodeCounts::default(),
            folded: BTreeSet::new(),
            filter: Filter::default(),
            problems: false,
            entry: None,
            draft: Draft::default(),
            plan: None,
            drawn: None,
            last_edit: None,
            override_reason: None,
            file_diff: None,
            deploy_remarks: Vec::new(),
            program: None,
            logs: LogPane::default(),
            popup: None,
            pending: Vec::new(),
            flash: None,
            last_key: None,
            last_interrupt: None,
            last_suspend: None,
            next_id: 1,
            dirty: true,
        }
    }

    /// Returns true if the screen needs a redraw, and clears that flag.
    pub const fn take_dirty(&mut self) -> bool {
        let dirty = self.dirty;
        self.dirty = false;
        dirty
    }

    #[doc(hidden)]
    pub const fn is_dirty(&self) -> bool {
        self.dirty
    }

    #[doc(hidden)]
    pub const fn mark_dirty(&mut self) {
        self.dirty = true;
    }

    /// The selected row of the fleet table.
    pub const fn selected(&self) -> Option<&RowId> {
        self.fleet.selected()
    }

    /// True while a popup is open.
    pub const fn has_popup(&self) -> bool {
        self.popup.is_some()
    }

    /// Translates default key names to the keys that are bound among the nodes.
    #[doc(hidden)]
    pub fn keys(&self, usual: &str) -> String {
        self.options.keys.label(Context::Nodes, usual)
    }

    #[doc(hidden)]
    pub const fn glyphs(&self) -> Glyphs {
        Glyphs::new(self.options.ascii)
    }

    #[doc(hidden)]
    pub const fn palette(&self) -> Palette {
        Palette(self.options.color)
    }

    /// True while connected to a driver.
    #[doc(hidden)]
    pub const fn is_connected(&self) -> bool {
        match self.link {
            Link::Live | Link::Lagging(_) => true,
            Link::Connecting | Link::Lost(_) => false,
        }
    }

    /// The time zone for displayed times.
    #[doc(hidden)]
    pub const fn zone(&self) -> Zone {
        if self.utc { Zone(0) } else { Zone(self.options.offset) }
    }

    /// True if the mouse should be captured. Popups and full-screen logs leave it to the
    /// terminal, so that their text can be selected.
    #[doc(hidden)]
    pub const fn takes_mouse(&self) -> bool {
        self.mouse && self.popup.is_none() && !self.logs.full_screen
    }

    #[doc(hidden)]
    pub fn layout(&self) -> Layout {
        self.layout_of(self.screen)
    }

    #[doc(hidden)]
    pub fn layout_of(&self, screen: Rect) -> Layout {
        let share = match (self.logs.focused, self.logs.full_screen) {
            (true, true) => Share::PaneOnly,
            (true, false) => Share::PaneFirst,
            (false, _) if self.below() == Below::Nothing => Share::ListOnly,
            (false, _) => Share::ListFirst,
        };
        Layout::of(screen, self.position().len, share)
    }

    /// Displays the leader and the standbys.
    #[doc(hidden)]
    pub fn show_drivers(&mut self, drivers: driver_protocol::Drivers) {
        self.dirty |= self.drivers.as_ref() != Some(&drivers);
        self.drivers = Some(drivers);
    }

    /// Displays the run's cost. Returns true if the screen changes.
    #[doc(hidden)]
    pub fn show_cost(&mut self, cost: Option<CostView>) -> bool {
        let changes = self.cost != cost;
        (self.cost, self.dirty) = (cost, self.dirty || changes);
        changes
    }

    /// Displays the run's resources, unless the view is paused. Returns true if
    /// the screen changes.
    pub fn show_resources(&mut self, resources: &[ResourceView]) -> bool {
        let changes = !self.paused && self.resources != resources;
        if changes {
            self.resources = resources.to_vec();
            self.dirty = true;
            self.list_problems();
            self.sync_cursors();
        }
        changes
    }

    #[doc(hidden)]
    pub fn flash(&mut self, text: impl Into<String>) {
        let until = Millis::new(self.now.mono.get().saturating_add(4_000));
        self.flash = Some(Flash { text: text.into(), until });
    }

    /// Opens a text field in the footer and clears the current message.
    #[doc(hidden)]
    pub fn open_entry(&mut self, entry: Entry) {
        self.flash = None;
        self.entry = Some(entry);
    }

    #[doc(hidden)]
    pub const fn take_id(&mut self) -> u64 {
        let id = self.next_id;
        self.next_id = id.saturating_add(1);
        id
    }

    /// Looks up a group in the latest snapshot, even while the view is paused.
    #[doc(hidden)]
    pub fn live_group(&self, id: &GroupId) -> Option<&GroupView> {
        self.live.as_ref()?.groups.iter().find(|group| group.group == *id)
    }

    #[doc(hidden)]
    pub fn is_job(&self, group: &GroupId) -> bool {
        self.live_group(group).is_some_and(|group| group.completed.is_some())
    }

    /// Looks up a node in the displayed snapshot.
    #[doc(hidden)]
    pub fn node(&self, slot: &LogicalNodeId) -> Option<&NodeView> {
        let nodes = &self.shown.as_ref()?.nodes;
        let at = nodes.binary_search_by(|node| node.slot.cmp(slot)).ok()?;
        nodes.get(at)
    }

    /// True while an apply request awaits its reply.
    #[doc(hidden)]
    pub const fn is_applying(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The reference time for ages: now, or the time of the earlier pass that is shown.
    #[doc(hidden)]
    pub fn shown_time(&self) -> Timestamp {
        let past = self.shown.as_deref().filter(|_| self.past.is_some());
        past.map_or(self.now.wall, |past| past.at)
    }

    /// Rebuilds the fleet rows. Call this after the snapshot, filter, order or collapsing changes.
    #[doc(hidden)]
    pub fn rebuild_rows(&mut self) {
        let now = self.shown_time();
        let criteria = Criteria {
            filter: &self.filter,
            problems: self.problems,
            folded: &self.folded,
            order: self.order,
            usage: &self.usage,
            ages: &self.ages,
            headings: self.overview,
            now,
        };
        let shown = self.shown.as_deref();
        self.rows = shown.map(|view| Rows::new(view, criteria)).unwrap_or_default();
        let next_change = shown.filter(|_| self.past.is_none());
        let next_change = next_change.and_then(|view| Rows::until_changes(view, criteria));
        self.rows_due = next_change.map(|left| now.after(left));
        self.counts = shown.map(NodeCounts::new).unwrap_or_default();
        self.changing = self.changing_rows();
        self.list_problems();
        self.sync_cursors();
    }
}
