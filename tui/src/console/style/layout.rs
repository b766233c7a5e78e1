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
    pub(crate) const ALL: [Self; 5] =
        [Self::Groups, Self::Fleet, Self::Passes, Self::Events, Self::Holds];

    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Groups => "Groups",
            Self::Fleet => "Fleet",
            Self::Passes => "Passes",
            Self::Events => "Events",
            Self::Holds => "Holds",
        }
    }

    /// The key that selects the pane, from 1 to 5.
    pub(crate) const fn number(self) -> usize {
        match self {
            Self::Groups => 1,
            Self::Fleet => 2,
            Self::Passes => 3,
            Self::Events => 4,
            Self::Holds => 5,
        }
    }

    /// The pane `by` positions later, wrapping around.
    pub(crate) fn step(self, by: usize) -> Self {
        let at = self.number().saturating_sub(1).saturating_add(by) % Self::ALL.len();
        Self::ALL.get(at).copied().unwrap_or(self)
    }
}

/// The layout variant for a terminal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tier {
    /// Four panes at once.
    Full,
    /// One pane in a frame, with tabs.
    Compact,
    /// One pane without a frame.
    Minimal,
    /// Only a message that the terminal is too small.
    TooSmall,
}

/// The areas of a screen.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    pub(crate) tier: Tier,
    pub(crate) header: Rect,
    /// Empty in the tiers that have no tab bar.
    pub(crate) tabs: Rect,
    pub(crate) body: Rect,
    /// Empty if the run has no resources.
    pub(crate) resources: Rect,
    pub(crate) footer: Rect,
}

const SIDE_WIDTH: u16 = 38;
const FULL: (u16, u16) = (110, 30);
const COMPACT: (u16, u16) = (60, 16);
/// The smallest screen that shows a pane.
pub(crate) const MINIMAL: (u16, u16) = (40, 10);

impl Layout {
    /// Computes the layout for a screen.
    pub(crate) fn of(screen: Rect) -> Self {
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
        Self { tier, header, tabs, body, resources: Rect::default(), footer }
    }

    /// The same layout with `rows` of the body given to resources, if the tier has room for them.
    pub(crate) fn with_resources(self, rows: u16) -> Self {
        let rows = if matches!(self.tier, Tier::Full | Tier::Compact) { rows } else { 0 };
        let (body, resources) = split(self.body, self.body.height.saturating_sub(rows));
        Self { body, resources, ..self }
    }

    /// The area of a pane, or `None` if it is hidden while `focus` has focus.
    pub(crate) fn pane(&self, pane: Pane, focus: Pane) -> Option<Rect> {
        match self.tier {
            Tier::Full => self.tile(pane, focus),
            Tier::Compact | Tier::Minimal => (pane == focus).then_some(self.body),
            Tier::TooSmall => None,
        }
    }

    /// Events and Holds share a tile, which shows Holds only while that pane has focus.
    fn tile(&self, pane: Pane, focus: Pane) -> Option<Rect> {
        let low = (self.body.height / 3).clamp(8, 14);
        let (top, bottom) = split(self.body, self.body.height.saturating_sub(low));
        let left = |area: Rect| Rect { width: SIDE_WIDTH.min(area.width), ..area };
        let right = |area: Rect| Rect {
            x: area.x.saturating_add(SIDE_WIDTH),
            width: area.width.saturating_sub(SIDE_WIDTH),
            ..area
        };
        match pane {
            Pane::Groups => Some(left(top)),
            Pane::Fleet => Some(right(top)),
            Pane::Passes => Some(left(bottom)),
            Pane::Events => (focus != Pane::Holds).then(|| right(bottom)),
            Pane::Holds => (focus == Pane::Holds).then(|| right(bottom)),
        }
    }

    /// The area inside a pane's border. The minimal tier has no borders.
    pub(crate) fn inside(&self, frame: Rect) -> Rect {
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
    pub(crate) fn list_height(&self, pane: Pane, focus: Pane) -> usize {
        let inside = self.pane(pane, focus).map(|frame| self.inside(frame)).unwrap_or_default();
        usize::from(list_part(pane, inside).0.height.saturating_sub(1))
    }
}

/// Splits a pane into its list and the details of the selection below it.
pub(crate) fn list_part(pane: Pane, inside: Rect) -> (Rect, Rect) {
    let below = match pane {
        Pane::Groups if inside.height >= 14 => 9,
        Pane::Holds if inside.height >= 6 => (inside.height / 2).min(6),
        Pane::Groups | Pane::Fleet | Pane::Passes | Pane::Events | Pane::Holds => 0,
    };
    split(inside, inside.height.saturating_sub(below))
}

/// Splits the overview into the group list and the node map.
pub(crate) fn overview(inside: Rect) -> (Rect, Rect) {
    split(inside, (inside.height / 3).clamp(3, 12))
}

/// Splits off the first `height` rows.
pub(crate) fn split(area: Rect, height: u16) -> (Rect, Rect) {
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
pub(crate) fn centred(screen: Rect, width: u16, height: u16) -> Rect {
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
