//! The columns of the fleet table at any width.

use super::layout::Tier;

/// Fits the longest status, `Terminating`.
pub(crate) const STATUS: usize = 11;
pub(crate) const TRACK: usize = 9;
pub(crate) const CPU: usize = 5;
pub(crate) const MEMORY: usize = 5;
/// The width of the CPU and memory columns, with the space between them.
pub(crate) const USAGE: usize = CPU + 1 + MEMORY;
/// Fits a loopback address with any port.
const ADDRESS: usize = "127.0.0.1:65535".len();
/// The narrowest table that has columns for restarts, CPU and memory.
pub(crate) const USAGE_FROM: usize = 76;

/// The widths that depend on the table's. A column of width zero is left out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Columns {
    pub(crate) name: usize,
    pub(crate) ribbon: usize,
    pub(crate) restarts: usize,
    pub(crate) age: usize,
    /// Holds the reason instead, for a node that needs one and if there is no `info` column.
    pub(crate) address: usize,
    pub(crate) usage: bool,
    /// True if the usage includes that of GPUs.
    pub(crate) gpus: bool,
    pub(crate) info: usize,
}

impl Columns {
    /// Divides `width`. The required columns come first, and then each in turn may grow.
    pub(crate) fn of(longest_name: usize, width: usize, tier: Tier, has_gpus: bool) -> Self {
        let usage = width >= USAGE_FROM;
        let gpus = has_gpus && width > USAGE_FROM + USAGE;
        let framed = matches!(tier, Tier::Full | Tier::Compact);
        let name = longest_name.clamp(10, if width >= 100 { 24 } else { 17 });
        let ribbon = if framed { 8 } else { 0 };
        let restarts = if usage { 3 } else { 0 };
        let age = if tier == Tier::Full { 4 } else { 0 };
        let required = [name, STATUS, TRACK, ribbon, restarts, age, if usage { USAGE } else { 0 }];
        let taken: usize = required.iter().filter(|it| **it > 0).map(|it| it + 1).sum();
        // The cursor and the space after the address take one column each.
        let mut spare = width.saturating_sub(taken + 2 + if gpus { USAGE + 1 } else { 0 });
        let mut take = |least: usize, most: usize| {
            let taken = if spare >= least { most.min(spare) } else { 0 };
            spare -= taken;
            taken
        };
        if !framed {
            return Self {
                name,
                ribbon,
                restarts,
                age,
                address: take(6, width),
                usage,
                gpus,
                info: 0,
            };
        }
        let address = take(0, ADDRESS);
        let restarts = restarts + if usage { take(5, 5) } else { 0 };
        let ribbon = ribbon + take(0, 4);
        let info = take(22, 40);
        let address = address + take(0, 6);
        let ribbon = ribbon + take(0, 20);
        let rest = take(0, width);
        let (address, info) = if info == 0 { (address + rest, 0) } else { (address, info + rest) };
        Self { name, ribbon, restarts, age, address, usage, gpus, info }
    }
}
