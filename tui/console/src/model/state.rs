//! The console's state. The screen is a pure function of it.

use std::{collections::BTreeSet, sync::Arc};

use driver_protocol::{CostView, Edit, GroupView, NodeView, ResourceView, RunView};
use ratatui::layout::Rect;
use reconciler_core::{
    hold::HoldCode,
    id::{GroupId, LogicalNodeId, PassNumber},
    time::{Millis, Timestamp},
};

pub use super::rows::RowId;
use super::{
    ages::Ages,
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
pub use crate::style::layout::Pane;
use crate::{
    keymap::Context,
    message::{Moment, Perf},
    options::Options,
    runtime::connection::Lost,
    style::{
        clock::Zone,
        glyphs::Glyphs,
        layout::{Layout, Logs, Table},
        palette::Palette,
    },
};

/// State of the connection to the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Link {
    Connecting,
    Live,
    /// Connected, but nothing has been received since this time.
    Lagging(Timestamp),
    Lost(Lost),
}

/// A temporary message in the footer.
#[derive(Clone, Debug)]
pub(crate) struct Flash {
    pub(crate) text: String,
    /// The expiry time on the monotonic clock.
    pub(crate) until: Millis,
}

/// Identifies a hold by its subject (a slot or group) and code.
pub(crate) type HoldId = (String, HoldCode);

/// The console's state.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Model {
    pub(crate) options: Options,
    pub(crate) screen: Rect,
    pub(crate) now: Moment,
    pub(crate) link: Link,
    pub(crate) live: Option<Arc<RunView>>,
    pub(crate) shown: Option<Arc<RunView>>,
    pub(crate) live_ages: Arc<Ages>,
    /// Those of the displayed snapshot.
    pub(crate) ages: Arc<Ages>,
    pub(crate) live_tracks: Arc<Tracks>,
    /// Those of the displayed snapshot.
    pub(crate) tracks: Arc<Tracks>,
    /// The volumes, networks and services that came with the snapshot. Tables prefer those of the
    /// report, which say more.
    pub(crate) resources: Vec<ResourceView>,
    pub(crate) facts: Facts,
    pub(crate) usage: Usage,
    /// `None` for a run without prices or limits.
    pub(crate) cost: Option<CostView>,
    /// The leader and the standbys of a run in etcd.
    pub(crate) drivers: Option<driver_protocol::Drivers>,
    pub(crate) paused: bool,
    /// The start of the last pause.
    pub(crate) paused_at: Timestamp,
    /// The pass being shown in history mode.
    pub(crate) past: Option<PassNumber>,
    pub(crate) order: Order,
    pub(crate) overview: bool,
    /// A group of one node has no heading. False only in a recording of an earlier release.
    pub(crate) lone_rows: bool,
    /// A compact screen has the logs below the fleet. False only in such a recording, too.
    pub(crate) stacks_logs: bool,
    /// Show the full text of the selected event.
    pub(crate) wraps: bool,
    /// Show times in UTC instead of local time.
    pub(crate) utc: bool,
    /// Mouse support is enabled.
    pub(crate) mouse: bool,
    pub(crate) pane: Pane,
    /// The table that is shown in place of the panes.
    pub(crate) table: Option<Table>,
    pub(crate) table_cursor: Cursor<Item>,
    pub(crate) problem_list: Vec<Problem>,
    /// The rows of the nodes that were changing when the rows were built, latest first.
    pub(crate) changing: Vec<usize>,
    pub(crate) groups: Cursor<GroupId>,
    pub(crate) fleet: Cursor<RowId>,
    pub(crate) passes: Cursor<PassNumber>,
    pub(crate) events: Cursor<u64>,
    pub(crate) holds: Cursor<HoldId>,
    /// Frame statistics, while they are displayed.
    pub(crate) perf: Option<Perf>,
    /// The number of passes skipped because a newer snapshot arrived first.
    pub(crate) skipped: u64,
    pub(crate) rows: Rows,
    /// The next time an age filter changes the rows.
    pub(crate) rows_due: Option<Timestamp>,
    pub(crate) counts: NodeCounts,
    pub(crate) folded: BTreeSet<GroupId>,
    pub(crate) filter: Filter,
    pub(crate) problems: bool,
    pub(crate) entry: Option<Entry>,
    pub(crate) draft: Draft,
    /// The edit of the last plan request.
    pub(crate) last_edit: Option<Edit>,
    /// The `--override-maintenance` of the last command, until its plan is applied or closed.
    pub(crate) override_reason: Option<String>,
    /// The changed lines of the cluster file, while an edit of it has not been applied.
    pub(crate) file_diff: Option<Vec<String>>,
    /// The remarks on the code of the last deploy that was planned.
    pub(crate) deploy_remarks: Vec<String>,
    /// A program for the event loop to run.
    pub(crate) program: Option<Program>,
    pub(crate) logs: LogPane,
    pub(crate) popup: Option<Popup>,
    pub(crate) pending: Vec<Pending>,
    pub(crate) flash: Option<Flash>,
    pub(crate) last_key: Option<Millis>,
    pub(crate) last_interrupt: Option<Millis>,
    pub(crate) last_suspend: Option<Millis>,
    pub(crate) next_id: u64,
    pub(crate) dirty: bool,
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
            live_tracks: Arc::default(),
            tracks: Arc::default(),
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
            lone_rows: true,
            stacks_logs: true,
            wraps: false,
            utc: false,
            mouse: false,
            pane: Pane::Fleet,
            table: None,
            table_cursor: Cursor::new(),
            problem_list: Vec::new(),
            changing: Vec::new(),
            groups: Cursor::new(),
            fleet: Cursor::new(),
            passes: Cursor::following(),
            events: Cursor::following(),
            holds: Cursor::new(),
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

    pub(crate) const fn is_dirty(&self) -> bool {
        self.dirty
    }

    pub(crate) const fn mark_dirty(&mut self) {
        self.dirty = true;
    }

    /// The focused pane.
    pub const fn pane(&self) -> Pane {
        self.pane
    }

    /// The selected row of the fleet table.
    pub const fn selected(&self) -> Option<&RowId> {
        self.fleet.selected()
    }

    /// True while a popup is open.
    pub const fn has_popup(&self) -> bool {
        self.popup.is_some()
    }

    /// Translates default key names to the keys that are bound in the focused pane.
    pub(crate) fn keys(&self, usual: &str) -> String {
        self.options.keys.label(Context::Browse(self.pane), usual)
    }

    pub(crate) const fn glyphs(&self) -> Glyphs {
        Glyphs::new(self.options.ascii)
    }

    pub(crate) const fn palette(&self) -> Palette {
        Palette(self.options.color)
    }

    /// True while connected to a driver.
    pub(crate) const fn is_connected(&self) -> bool {
        match self.link {
            Link::Live | Link::Lagging(_) => true,
            Link::Connecting | Link::Lost(_) => false,
        }
    }

    /// The time zone for displayed times.
    pub(crate) const fn zone(&self) -> Zone {
        if self.utc { Zone(0) } else { Zone(self.options.offset) }
    }

    /// True if the mouse should be captured. Popups, events and full-screen logs leave it to the
    /// terminal, so that their text can be selected.
    pub(crate) fn takes_mouse(&self) -> bool {
        self.mouse && self.popup.is_none() && self.pane != Pane::Events && !self.logs.full_screen
    }

    pub(crate) fn layout(&self) -> Layout {
        self.layout_of(self.screen)
    }

    pub(crate) fn layout_of(&self, screen: Rect) -> Layout {
        let logs = match (self.logs.focused, self.logs.full_screen) {
            (true, true) => Logs::FullScreen,
            (true, false) => Logs::Focused,
            (false, _) if self.options.keys.has_tools() => Logs::Unfocused,
            (false, _) => Logs::Absent,
        };
        let mut layout = Layout::of(screen);
        if self.options.keys.has_tools() {
            layout = layout.with_table_tabs();
        }
        layout = layout.with_logs(logs, self.events_until().is_none());
        if let Some(table) = self.table {
            let rows = u16::try_from(self.items(table).len()).unwrap_or(u16::MAX);
            layout = layout.with_table(rows, self.below_table());
        }
        if self.overview || !self.stacks_logs {
            return layout;
        }
        layout.with_fleet(u16::try_from(self.rows.len()).unwrap_or(u16::MAX))
    }

    /// Displays the leader and the standbys.
    pub(crate) fn show_drivers(&mut self, drivers: driver_protocol::Drivers) {
        self.dirty |= self.drivers.as_ref() != Some(&drivers);
        self.drivers = Some(drivers);
    }

    /// Displays the run's cost. Returns true if the screen changes.
    pub(crate) fn show_cost(&mut self, cost: Option<CostView>) -> bool {
        let changes = self.cost != cost;
        (self.cost, self.dirty) = (cost, self.dirty || changes);
        changes
    }

    /// Displays the run's resources, unless the view is paused or in history mode. Returns true if
    /// the screen changes.
    pub fn show_resources(&mut self, resources: &[ResourceView]) -> bool {
        let changes = !self.paused && self.past.is_none() && self.resources != resources;
        if changes {
            self.resources = resources.to_vec();
            self.dirty = true;
            self.list_problems();
            self.sync_cursors();
        }
        changes
    }

    pub(crate) fn flash(&mut self, text: impl Into<String>) {
        let until = Millis::new(self.now.mono.get().saturating_add(4_000));
        self.flash = Some(Flash { text: text.into(), until });
    }

    /// Opens a text field in the footer and clears the current message.
    pub(crate) fn open_entry(&mut self, entry: Entry) {
        self.flash = None;
        self.entry = Some(entry);
    }

    pub(crate) const fn take_id(&mut self) -> u64 {
        let id = self.next_id;
        self.next_id = id.saturating_add(1);
        id
    }

    /// Looks up a group in the latest snapshot, even while the view is paused.
    pub(crate) fn live_group(&self, id: &GroupId) -> Option<&GroupView> {
        self.live.as_ref()?.groups.iter().find(|group| group.group == *id)
    }

    pub(crate) fn is_job(&self, group: &GroupId) -> bool {
        self.live_group(group).is_some_and(|group| group.completed.is_some())
    }

    /// Looks up a node in the displayed snapshot.
    pub(crate) fn node(&self, slot: &LogicalNodeId) -> Option<&NodeView> {
        let nodes = &self.shown.as_ref()?.nodes;
        let at = nodes.binary_search_by(|node| node.slot.cmp(slot)).ok()?;
        nodes.get(at)
    }

    /// The group that the scaling keys apply to.
    pub(crate) fn selected_group(&self) -> Option<&GroupId> {
        match self.pane {
            Pane::Groups => self.groups.selected(),
            Pane::Fleet => self.fleet.selected().map(RowId::group),
            Pane::Passes | Pane::Events | Pane::Holds => None,
        }
    }

    /// True while an apply request awaits its reply.
    pub(crate) const fn is_applying(&self) -> bool {
        !self.pending.is_empty()
    }

    /// The state of the plan popup, if it is open.
    pub(crate) fn plan_stage(&self) -> Option<&PlanStage> {
        match &self.popup {
            Some(Popup::Plan { stage, .. }) => Some(stage),
            Some(
                Popup::Help { .. }
                | Popup::Detail { .. }
                | Popup::Release { .. }
                | Popup::Operations(_)
                | Popup::BackUp(_)
                | Popup::Jobs { .. }
                | Popup::Pass { .. }
                | Popup::Trace { .. }
                | Popup::Report { .. }
                | Popup::Invalid { .. }
                | Popup::WriteBack
                | Popup::Quit,
            )
            | None => None,
        }
    }

    /// The reference time for ages: now, or the time of the pass in history mode.
    pub(crate) fn shown_time(&self) -> Timestamp {
        let past = self.shown.as_deref().filter(|_| self.past.is_some());
        past.map_or(self.now.wall, |past| past.at)
    }

    /// Rebuilds the fleet rows. Call this after the snapshot, filter, order or collapsing changes.
    pub(crate) fn rebuild_rows(&mut self) {
        let now = self.shown_time();
        let criteria = Criteria {
            filter: &self.filter,
            problems: self.problems,
            folded: &self.folded,
            order: self.order,
            usage: &self.usage,
            ages: &self.ages,
            headings: self.overview,
            lone_rows: self.lone_rows && !self.overview,
            now,
        };
        let shown = self.shown.as_deref();
        self.rows = shown.map(|view| Rows::new(view, criteria)).unwrap_or_default();
        let next_change = shown.filter(|_| self.past.is_none());
        let next_change = next_change.and_then(|view| Rows::until_changes(view, criteria));
        self.rows_due = next_change.map(|left| now.after(left));
        self.counts =
            shown.map(|view| NodeCounts::new(view, self.past.is_some())).unwrap_or_default();
        self.changing = self.changing_rows();
        self.list_problems();
        self.sync_cursors();
    }
}
