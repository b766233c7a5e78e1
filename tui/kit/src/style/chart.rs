//! Sparklines and progress bars.

/// One character per value, scaled so that `top` is the tallest.
pub fn sparkline(values: &[u64], top: u64, ascii: bool) -> String {
    let levels = if ascii { "_.,-=+*#" } else { "▁▂▃▄▅▆▇█" };
    let level = |value: &u64| {
        let level = value.saturating_mul(7).div_ceil(top.max(1)).min(7);
        levels.chars().nth(usize::try_from(level).ok()?)
    };
    values.iter().filter_map(level).collect()
}

/// The filled and the empty part of a bar. It is full only when everything is done.
pub fn bar(done: u32, all: u32, width: usize, ascii: bool) -> (String, String) {
    let [done, all] = [done, all].map(|count| usize::try_from(count).unwrap_or(usize::MAX));
    let filled = done.saturating_mul(width).checked_div(all).unwrap_or(width).min(width);
    let (full, empty) = if ascii { ("#", ".") } else { ("█", "░") };
    (full.repeat(filled), empty.repeat(width - filled))
}
