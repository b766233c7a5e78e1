//! Screen layout for any terminal size. All arithmetic saturates, so tiny sizes are safe.

use ratatui::layout::Rect;

/// One of the tabs, each of which lists one kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tab {
    Nodes,
    Services,
    Hosts,
    Volumes,
    Jobs,
    Releases,
    Events,
    Problems,
}

impl Tab {
    /// The tabs in their order. Without tools, a console has only those that a snapshot fills.
    pub const fn all(has_tools: bool) -> &'static [Self] {
        use Tab::{Events, Hosts, Jobs, Nodes, Problems, Releases, Services, Volumes};

        if has_tools {
            &[Nodes, Services, Hosts, Volumes, Jobs, Releases, Events, Problems]
        } else {
            &[Nodes, Events, Problems]
        }
    }

    pub const fn title(self) -> &'static str {
        match self {
            Self::Nodes => "Nodes",
            Self::Services => "Services",
            Self::Hosts => "Hosts",
            Self::Volumes => "Volumes",
            Self::Jobs => "Jobs",
            Self::Releases => "Releases",
            Self::Events => "Events",
            Self::Problems => "Problems",
        }
    }

    /// The default key that opens it.
    pub const fn key(self) -> &'static str {
        match self {
            Self::Nodes => "1",
            Self::Services => "2",
            Self::Hosts => "3",
            Self::Volumes => "4",
            Self::Jobs => "5",
            Self::Releases => "6",
            Self::Events => "7",
            Self::Problems => "0",
        }
    }
}

/// The content of the pane below the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Below {
    Nothing,
    Logs,
    Details,
    /// One cell for each node of the selected group.
    Map,
}

/// How the list and the pane below it share the screen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    ListOnly,
    /// The list gets the rows that it needs, up to two thirds.
    ListFirst,
    /// The list gets at most a third, and nothing on a small screen.
    PaneFirst,
    /// The pane covers the tabs too.
    PaneOnly,
}

/// The areas of a screen. An area that is hidden is empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Layout {
    pub header: Rect,
    pub tabs: Rect,
    /// Starts with the column headings.
    pub list: Rect,
    /// Starts with a title.
    pub below: Rect,
    pub footer: Rect,
    /// The number of rows that the list has room for. A list that is hidden keeps its number, so
    /// that it does not scroll meanwhile.
    pub page: usize,
}

/// The smallest screen that shows a list.
pub const MINIMAL: (u16, u16) = (40, 10);
/// The least height between the tabs and the footer that has room for a pane below the list.
const SHARED_FROM: u16 = 12;
/// The least such height at which the list stays above a focused pane.
const TALL_FROM: u16 = 24;

pub const fn is_too_small(screen: Rect) -> bool {
    screen.width < MINIMAL.0 || screen.height < MINIMAL.1
}

impl Layout {
    /// Computes the layout for a list of `rows`.
    pub fn of(screen: Rect, rows: usize, share: Share) -> Self {
        if is_too_small(screen) {
            return Self::default();
        }

        let (header, rest) = split(screen, 1);
        let (tabs, rest) = split(rest, u16::from(share != Share::PaneOnly));
        let (body, footer) = split(rest, rest.height.saturating_sub(2));

        let needed = u16::try_from(rows.max(1)).unwrap_or(u16::MAX).saturating_add(1);
        let height = match share {
            Share::PaneFirst if body.height >= TALL_FROM => needed.min(body.height / 3),
            _ if share == Share::ListOnly || body.height < SHARED_FROM => body.height,
            Share::ListOnly | Share::ListFirst | Share::PaneFirst | Share::PaneOnly => {
                needed.min(body.height - body.height.div_ceil(3))
            }
        };
        let is_covered =
            share == Share::PaneOnly || (share == Share::PaneFirst && body.height < TALL_FROM);
        let (list, below) = split(body, if is_covered { 0 } else { height });

        Self { header, tabs, list, below, footer, page: usize::from(height.saturating_sub(1)) }
    }

    /// The pane below the list, without its title and the column of the scroll marks.
    pub fn below_text(&self) -> Rect {
        Rect { width: self.below.width.saturating_sub(1), ..split(self.below, 1).1 }
    }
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

/// Centres a box of at most the given size. It leaves the header and the footer free if the screen
/// has room.
pub fn centred(screen: Rect, width: u16, height: u16) -> Rect {
    let margin = if screen.height >= SHARED_FROM + 4 { 2 } else { 0 };
    let width = width.min(screen.width);
    let height = height.min(screen.height.saturating_sub(margin));
    Rect {
        x: screen.x.saturating_add(screen.width.saturating_sub(width) / 2),
        y: screen.y.saturating_add(screen.height.saturating_sub(height) / 2),
        width,
        height,
    }
}
