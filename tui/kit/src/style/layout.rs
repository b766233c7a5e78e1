//! Screen layout for any terminal size. All arithmetic saturates, so tiny sizes are safe.

use ratatui::layout::Rect;

/// One of the five panes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pane {
    /// The groups and their drafts.
    Groups,
    /// The nodes.
    Fleet,
    /// Recent passes.
    Passes,
    /// Recent events.
    Events,
    /// The open holds.
    Holds,
}

impl Pane {
    /// All panes, in the order of their numbers.
    #[doc(hidden)]
    pub const ALL: [Self; 5] = [Self::Groups, Self::Fleet, Self::Passes, Self::Events, Self::Holds];

    #[doc(hidden)]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Groups => "Groups",
            Self::Fleet => "Fleet",
            Self::Passes => "Passes",
            Self::Events => "Events",
            Self::Holds => "Holds",
        }
    }

    /// The key that selects the pane, from 1 to 5.
    #[doc(hidden)]
    pub const fn number(self) -> usize {
        match self {
            Self::Groups => 1,
            Self::Fleet => 2,
            Self::Passes => 3,
            Self::Events => 4,
            Self::Holds => 5,
        }
    }

    /// The pane `by` positions later, wrapping around.
    #[doc(hidden)]
    #[must_use]
    pub fn step(self, by: usize) -> Self {
        let at = self.number().saturating_sub(1).saturating_add(by) % Self::ALL.len();
        Self::ALL.get(at).copied().unwrap_or(self)
    }
}

/// A list of one kind of object, which takes the place of the panes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    Services,
    Hosts,
    Volumes,
    Jobs,
    Releases,
    Problems,
}

impl Table {
    pub const ALL: [Self; 6] =
        [Self::Services, Self::Hosts, Self::Volumes, Self::Jobs, Self::Releases, Self::Problems];

    pub const fn title(self) -> &'static str {
        match self {
            Self::Services => "Services",
            Self::Hosts => "Hosts",
            Self::Volumes => "Volumes",
            Self::Jobs => "Jobs",
            Self::Releases => "Releases",
            Self::Problems => "Problems",
        }
    }

    /// The default key that opens it.
    pub const fn key(self) -> &'static str {
        match self {
            Self::Services => "6",
            Self::Hosts => "7",
            Self::Volumes => "8",
            Self::Jobs => "9",
            Self::Releases => "H",
            Self::Problems => "0",
        }
    }

    /// The table `by` positions later, wrapping around.
    #[must_use]
    pub fn step(self, by: usize) -> Self {
        let at = Self::ALL.iter().position(|table| *table == self).unwrap_or(0);
        Self::ALL.get(at.saturating_add(by) % Self::ALL.len()).copied().unwrap_or(self)
    }
}

/// The content of the pane below a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Below {
    Logs,
    Details,
}

/// The layout variant for a terminal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tier {
    /// Four panes at once.
    Full,
    /// One pane in a frame, with tabs. The fleet may have the logs below it.
    Compact,
    /// One pane without a frame.
    Minimal,
    /// Only a message that the terminal is too small.
    TooSmall,
}

/// How much of the screen the logs claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logs {
    /// The console has no log pane.
    Absent,
    /// The place of the Passes pane, if the tier has room for several panes.
    Unfocused,
    Focused,
    FullScreen,
}

/// The areas of a screen.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub tier: Tier,
    pub header: Rect,
    /// Empty in the tiers that have no tab bar.
    pub tabs: Rect,
    pub body: Rect,
    /// The names of the tables. Empty if the console has none, or no room for them.
    pub table_tabs: Rect,
    pub footer: Rect,
    logs: Logs,
    /// True if the logs take the place of the events too.
    is_quiet: bool,
    /// The height of the fleet, if the compact tier has the logs below it.
    stacked: Option<u16>,
    /// The pane below the open table, and the height of that table.
    table: Option<(Below, u16)>,
}

const GROUPS_WIDTH: u16 = 28;
const PASSES_WIDTH: u16 = 38;
/// The least height of a compact screen that has the logs below the fleet.
const STACKED_FROM: u16 = 22;
/// The least height of each of those two panes, with its border.
const STACKED_PANE: u16 = 5;
/// The rows of the fleet beside its list: the border, the headings and the legend.
const FLEET_FRAME: u16 = 4;
/// The rows of a table beside its list: the border and the headings.
const TABLE_FRAME: u16 = 3;
const FULL: (u16, u16) = (110, 30);
const COMPACT: (u16, u16) = (60, 16);
/// The smallest screen that shows a pane.
pub const MINIMAL: (u16, u16) = (40, 10);

impl Layout {
    /// Computes the layout for a screen.
    pub fn of(screen: Rect) -> Self {
        let fits = |(width, height)| screen.width >= width && screen.height >= height;
        let (tier, head, tab, foot) = if fits(FULL) {
            (Tier::Full, 2, 0, 2)
        } else if fits(COMPACT) {
            (Tier::Compact, 2, 1, 2)
        } else if fits(MINIMAL) {
            (Tier::Minimal, 1, 0, 1)
        } else {
            (Tier::TooSmall, 0, 0, 0)
        };
        let (header, rest) = split(screen, head);
        let (tabs, rest) = split(rest, tab);
        let (body, footer) = split(rest, rest.height.saturating_sub(foot));
        Self {
            tier,
            header,
            tabs,
            body,
            table_tabs: Rect::default(),
            footer,
            logs: Logs::Absent,
            is_quiet: false,
            stacked: None,
            table: None,
        }
    }

    /// The same layout with a log pane. On the full screen, only the header and footer remain.
    #[must_use]
    pub fn with_logs(self, logs: Logs, is_quiet: bool) -> Self {
        if logs != Logs::FullScreen {
            return Self { logs, is_quiet, ..self };
        }
        let top = self.header.bottom();
        let body = Rect { y: top, height: self.footer.y.saturating_sub(top), ..self.body };
        Self { logs, body, tabs: Rect::default(), table_tabs: Rect::default(), ..self }
    }

    /// The same layout with the logs below a fleet of `rows`, if a compact screen has room. They get
    /// the space that the fleet does not need, and at least a third.
    #[must_use]
    pub fn with_fleet(self, rows: u16) -> Self {
        let has_room = self.tier == Tier::Compact && self.footer.bottom() >= STACKED_FROM;
        if !has_room || self.logs == Logs::Absent {
            return self;
        }
        let most = self.body.height.saturating_sub(self.body.height.div_ceil(3).max(STACKED_PANE));
        let height = rows.saturating_add(FLEET_FRAME).max(STACKED_PANE).min(most);
        Self { stacked: Some(height), ..self }
    }

    /// True if the logs hide every other pane.
    fn logs_fill_body(&self) -> bool {
        self.logs == Logs::FullScreen || (self.logs == Logs::Focused && self.tier != Tier::Full)
    }

    /// The area of the log pane, or `None` if it is hidden while `focus` has focus.
    pub fn logs(&self, focus: Pane) -> Option<Rect> {
        if self.logs_fill_body() {
            return (self.tier != Tier::TooSmall).then_some(self.body);
        }
        if let Some((below, _)) = self.table {
            return self.below_table().filter(|_| below == Below::Logs);
        }
        if let (Pane::Fleet, Some(height)) = (focus, self.stacked) {
            return Some(split(self.body, height).1);
        }
        (self.tier == Tier::Full && self.tiles_logs(focus)).then(|| self.tiles(focus)[2])
    }

    /// The area for text in the log pane. On the full screen it has a title but no border, so that
    /// lines can be selected with the mouse.
    pub fn log_text(&self, frame: Rect) -> Rect {
        let is_bare = self.logs == Logs::FullScreen || self.tier == Tier::Minimal;
        if is_bare { split(frame, 1).1 } else { self.inside(frame) }
    }

    fn tiles_logs(&self, focus: Pane) -> bool {
        self.logs != Logs::Absent && matches!(focus, Pane::Groups | Pane::Fleet)
    }

    /// The same layout with a row for the names of the tables, if the tier has room for it.
    #[must_use]
    pub fn with_table_tabs(self) -> Self {
        let rows = u16::from(matches!(self.tier, Tier::Full | Tier::Compact));
        let (table_tabs, body) = split(self.body, rows);
        Self { body, table_tabs, ..self }
    }

    /// The same layout with a table in place of the panes. It gets the height that its `rows` need,
    /// and leaves at least a third for the pane below.
    #[must_use]
    pub fn with_table(self, rows: u16, below: Below) -> Self {
        let most = self.body.height.saturating_sub(self.body.height.div_ceil(3).max(STACKED_PANE));
        let height = if self.tier == Tier::Minimal {
            self.body.height
        } else {
            rows.saturating_add(TABLE_FRAME).max(STACKED_PANE).min(most)
        };
        Self { table: Some((below, height)), ..self }
    }

    /// The area of the open table, even if the logs cover it.
    fn table_place(&self) -> Option<Rect> {
        self.table.map(|(_, height)| split(self.body, height).0)
    }

    /// The area of the open table, or `None` if it is hidden.
    pub fn table(&self) -> Option<Rect> {
        self.table_place().filter(|_| !self.logs_fill_body())
    }

    /// The number of visible rows in the open table, excluding the column headings.
    pub fn table_height(&self) -> usize {
        usize::from(self.inside(self.table_place().unwrap_or_default()).height.saturating_sub(1))
    }

    /// The area for the logs or the details of a table's selection.
    pub fn below_table(&self) -> Option<Rect> {
        let below = split(self.body, self.table()?.height).1;
        (!below.is_empty()).then_some(below)
    }

    /// The area of a pane, or `None` if it is hidden while `focus` has focus.
    pub fn pane(&self, pane: Pane, focus: Pane) -> Option<Rect> {
        self.place(pane, focus).filter(|_| !self.logs_fill_body() && self.table.is_none())
    }

    /// The area of a pane, even if the logs cover it.
    fn place(&self, pane: Pane, focus: Pane) -> Option<Rect> {
        if let (Pane::Fleet, Pane::Fleet, Some(height)) = (pane, focus, self.stacked) {
            return Some(split(self.body, height).0);
        }
        match self.tier {
            Tier::Full => self.tile(pane, focus),
            Tier::Compact | Tier::Minimal => (pane == focus).then_some(self.body),
            Tier::TooSmall => None,
        }
    }

    /// Passes shares a tile with the logs, and Holds shares one with Events.
    fn tile(&self, pane: Pane, focus: Pane) -> Option<Rect> {
        let [groups, fleet, left, right] = self.tiles(focus);
        match pane {
            Pane::Groups => Some(groups),
            Pane::Fleet => Some(fleet),
            Pane::Passes => (!self.tiles_logs(focus)).then_some(left),
            Pane::Events => (focus != Pane::Holds && !right.is_empty()).then_some(right),
            Pane::Holds => (focus == Pane::Holds).then_some(right),
        }
    }

    /// The four tiles in reading order. The logs are wider than Passes, and grow with focus.
    fn tiles(&self, focus: Pane) -> [Rect; 4] {
        let Rect { width, height, .. } = self.body;
        let low = if self.logs == Logs::Focused { height / 5 * 3 } else { (height / 5 * 2).max(8) };
        let (top, bottom) = split(self.body, height.saturating_sub(low));
        let across = |area: Rect, left: u16| {
            let left = left.min(area.width);
            let right = Rect { x: area.x.saturating_add(left), width: area.width - left, ..area };
            (Rect { width: left, ..area }, right)
        };
        let (groups, fleet) = across(top, GROUPS_WIDTH);
        let logs = if self.is_quiet { width } else { width / 3 * 2 };
        let (left, right) =
            across(bottom, if self.tiles_logs(focus) { logs } else { PASSES_WIDTH });
        [groups, fleet, left, right]
    }

    /// The area inside a pane's border. The minimal tier has no borders.
    pub fn inside(&self, frame: Rect) -> Rect {
        if self.tier == Tier::Minimal {
            return frame;
        }
        Rect {
            x: frame.x.saturating_add(1),
            y: frame.y.saturating_add(1),
            width: frame.width.saturating_sub(2),
            height: frame.height.saturating_sub(2),
        }
    }

    /// The number of visible rows in a pane's list, excluding the column headings.
    pub fn list_height(&self, pane: Pane, focus: Pane) -> usize {
        let inside = self.place(pane, focus).map(|frame| self.inside(frame)).unwrap_or_default();
        usize::from(list_part(pane, inside).0.height.saturating_sub(1))
    }
}

/// Splits a pane into its list and the details of the selection below it.
pub fn list_part(pane: Pane, inside: Rect) -> (Rect, Rect) {
    let below = match pane {
        Pane::Groups if inside.height >= 14 => 9,
        Pane::Holds if inside.height >= 6 => (inside.height / 2).min(6),
        Pane::Groups | Pane::Fleet | Pane::Passes | Pane::Events | Pane::Holds => 0,
    };
    split(inside, inside.height.saturating_sub(below))
}

/// Splits the overview into the group list and the node map.
pub fn overview(inside: Rect) -> (Rect, Rect) {
    split(inside, (inside.height / 3).clamp(3, 12))
}

/// Splits off the first `height` rows.
pub fn split(area: Rect, height: u16) -> (Rect, Rect) {
    let height = height.min(area.height);
    let upper = Rect { height, ..area };
    let lower = Rect {
        y: area.y.saturating_add(height),
        height: area.height.saturating_sub(height),
        ..area
    };
    (upper, lower)
}

/// Centres a box of at most the given size, with a margin if the screen has room for one.
pub fn centred(screen: Rect, width: u16, height: u16) -> Rect {
    let (across, down) = match Layout::of(screen).tier {
        Tier::Full => (4, 2),
        Tier::Compact => (0, 2),
        Tier::Minimal | Tier::TooSmall => (0, 0),
    };
    let width = width.min(screen.width.saturating_sub(across));
    let height = height.min(screen.height.saturating_sub(down));
    Rect {
        x: screen.x.saturating_add(screen.width.saturating_sub(width) / 2),
        y: screen.y.saturating_add(screen.height.saturating_sub(height) / 2),
        width,
        height,
    }
}
