//! The columns of a table, and their widths on any screen.

use tui_kit::style::palette::Role;

use crate::paint::Line;

/// The space between two columns.
pub(super) const GAP: usize = 2;
/// The last column is cut to this width before another one is left out.
const LAST_COLUMN_MIN: usize = 20;
/// Any other column is cut to this width.
const COLUMN_MAX: usize = 28;

#[derive(Clone, Copy)]
pub(super) struct Column {
    pub(super) title: &'static str,
    pub(super) is_number: bool,
    /// On a narrow screen, the columns with the highest rank are left out first. Rank 0 always stays.
    rank: u8,
}

pub(super) const fn left(title: &'static str, rank: u8) -> Column {
    Column { title, is_number: false, rank }
}

pub(super) const fn right(title: &'static str, rank: u8) -> Column {
    Column { title, is_number: true, rank }
}

pub(super) fn plain(text: impl Into<String>) -> Line {
    Line::of(Role::Plain, text)
}

pub(super) fn listed(names: impl Iterator<Item = impl ToString>) -> String {
    names.map(|name| name.to_string()).collect::<Vec<_>>().join(", ")
}

/// The width of each column, which is zero for one that is empty or has no room.
pub(super) fn widths(columns: &[Column], rows: &[Vec<Line>], room: usize) -> Vec<usize> {
    let mut widths = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        let widest =
            rows.iter().filter_map(|row| row.get(index)).map(Line::width).max().unwrap_or(0);
        let is_last = index + 1 == columns.len();
        let most = if is_last { LAST_COLUMN_MIN } else { COLUMN_MAX };
        widths.push(if widest == 0 { 0 } else { widest.min(most).max(column.title.len()) });
    }
    let total = |widths: &[usize]| {
        let shown = widths.iter().filter(|width| **width > 0);
        shown.map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
    };
    while total(&widths) > room {
        let optional = columns
            .iter()
            .zip(&mut widths)
            .filter(|(column, width)| column.rank > 0 && **width > 0);
        let Some((_, width)) = optional.max_by_key(|(column, _)| column.rank) else { break };
        *width = 0;
    }
    let spare = room.saturating_sub(total(&widths));
    if let Some(last) = widths.last_mut().filter(|last| **last > 0) {
        *last += spare;
    }
    widths
}
