//! The columns of the fleet table at any width.

use super::layout::Tier;

/// Fits the longest status, `Terminating`.
pub const STATUS: usize = 11;
pub const TRACK: usize = 9;
pub const CPU: usize = 5;
pub const MEMORY: usize = 5;
/// The width of the CPU and memory columns, with the space between them.
pub const USAGE: usize = CPU + 1 + MEMORY;
/// Fits a loopback address with any port.
const ADDRESS: usize = "127.0.0.1:65535".len();
/// Fits any process ID.
const PID: usize = 7;
const RELEASE: usize = "RELEASE".len();
/// The narrowest table that has columns for restarts, CPU and memory.
pub const USAGE_FROM: usize = 76;

/// The widths that depend on the table's. A column of width zero is left out.
#[derive(Clone, Copy, Debug)]
pub struct Columns {
    pub name: usize,
    pub restarts: usize,
    pub age: usize,
    /// Holds the address, release and pid of a node at rest, or else its track, ribbon and reason.
    pub shared: usize,
    pub release: usize,
    pub pid: usize,
    pub ribbon: usize,
    pub usage: bool,
    /// True if the usage includes that of GPUs.
    pub gpus: bool,
    /// A column of its own for the reason.
    pub info: usize,
}

impl Columns {
    /// Divides `width`. The required columns come first, and then each in turn may grow.
    pub fn of(longest_name: usize, width: usize, tier: Tier, has_gpus: bool) -> Self {
        let usage = width >= USAGE_FROM;
        let gpus = has_gpus && width > USAGE_FROM + USAGE;
        let name = longest_name.clamp(10, if width >= 100 { 24 } else { 17 });
        let restarts = if usage { 3 } else { 0 };
        let age = if tier == Tier::Full { 4 } else { 0 };
        let figures = (usize::from(usage) + usize::from(gpus)) * (USAGE + 1);
        // The cursor and the space after the shared columns take one column each.
        let mut spare = width.saturating_sub(spaced(&[name, STATUS, restarts, age]) + figures + 2);
        let mut take = |least: usize, most: usize| {
            let taken = if spare >= least { most.min(spare) } else { 0 };
            spare -= taken;
            taken
        };
        let shared = take(0, 44);
        let restarts = restarts + if usage { take(5, 5) } else { 0 };
        let info = take(22, 40);
        let shared = shared + take(0, if info == 0 { width } else { 12 });
        let info = info + take(0, width);
        let fits = |widths: &[usize; 2]| ADDRESS + spaced(widths) <= shared;
        let [release, pid] =
            [[RELEASE, PID], [4, PID], [4, 0]].into_iter().find(fits).unwrap_or_default();
        let ribbon = match (tier, info) {
            (Tier::Minimal | Tier::TooSmall, _) => 0,
            (_, 0) => shared.saturating_sub(32).clamp(8, 16),
            (_, _) => shared.saturating_sub(spaced(&[TRACK, ADDRESS])),
        };
        Self { name, restarts, age, shared, release, pid, ribbon, usage, gpus, info }
    }

    /// The width of the address of a node at rest.
    pub fn address(self) -> usize {
        self.shared.saturating_sub(spaced(&[self.release, self.pid]))
    }

    /// The width that a moving node has after its ribbon.
    pub fn note(self) -> usize {
        self.shared.saturating_sub(spaced(&[TRACK, self.ribbon]))
    }
}

/// The sum of the columns that are shown, each with a space.
fn spaced(widths: &[usize]) -> usize {
    widths.iter().filter(|width| **width > 0).map(|width| width + 1).sum()
}
