//! The columns of the table of nodes at any width.

/// Fits the longest status, `Terminating`.
const STATUS: usize = 11;
/// Fits the dots and the longest word of a stage.
pub const STAGE: usize = 18;
/// The title and the width of the optional columns before the detail, in the order of their pairs.
pub const FIGURES: [(&str, usize); 4] = [("RST", 3), ("AGE", 4), ("REL", 3), ("PID", 7)];
/// The same for those after it.
pub const USAGE: [(&str, usize); 4] = [("CPU", 5), ("MEM", 5), ("GPU", 5), ("VRAM", 5)];
/// The narrowest table that has a column for the detail.
pub const DETAIL_FROM: usize = 60;
/// The narrowest table that has columns for CPU and memory.
pub const USAGE_FROM: usize = 76;
/// The narrowest table that has columns for restarts, age and GPUs.
pub const AGE_FROM: usize = 100;
/// The narrowest table that has columns for the release and the pid.
const PID_FROM: usize = 116;

/// The widths that depend on the table's.
#[derive(Clone, Copy, Debug)]
pub struct Columns {
    pub name: usize,
    pub status: usize,
    /// The first few of [`FIGURES`].
    pub figures: &'static [(&'static str, usize)],
    /// Zero if the stage and the detail must share a column.
    pub detail: usize,
    /// The first few of [`USAGE`].
    pub usage: &'static [(&'static str, usize)],
}

impl Columns {
    /// Divides `width`. The detail gets what the other columns leave.
    pub fn of(longest_name: usize, longest_status: usize, width: usize, has_gpus: bool) -> Self {
        let name = longest_name.clamp(8, if width >= AGE_FROM { 24 } else { 17 });
        let status = longest_status.max(STATUS);

        let (figures, usage) = match width {
            ..USAGE_FROM => (0, 0),
            USAGE_FROM..AGE_FROM => (0, 2),
            AGE_FROM..PID_FROM => (2, if has_gpus { 4 } else { 2 }),
            PID_FROM.. => (4, if has_gpus { 4 } else { 2 }),
        };
        let figures = FIGURES.get(..figures).unwrap_or_default();
        let usage = USAGE.get(..usage).unwrap_or_default();

        let mut columns = Self { name, status, figures, detail: 0, usage };
        if width >= DETAIL_FROM {
            let optional: usize = figures.iter().chain(usage).map(|(_, width)| width + 1).sum();
            columns.detail = width.saturating_sub(columns.stage_start() + STAGE + optional + 2);
        }
        columns
    }

    /// The position of the stage of a node, and of the count of a group. The cursor and the space
    /// after each cell take one column each.
    pub const fn stage_start(self) -> usize {
        self.name + self.status + 3
    }
}
