//! Formats CPU and memory figures for `top` and the console.

/// A CPU rate such as `12.5%`, where 100% is one core, or `-` if it is unknown.
pub fn cpu(percent: Option<f64>) -> String {
    match percent {
        Some(percent) if percent >= 99.95 => format!("{percent:.0}%"),
        Some(percent) => format!("{percent:.1}%"),
        None => "-".to_owned(),
    }
}

/// A size such as `12.5M` or `340K`, in powers of 1024 as in the file, or `-` if it is unknown.
pub fn memory(bytes: Option<u64>) -> String {
    let Some(bytes) = bytes else { return "-".to_owned() };
    let mut units = [(10, 'K'), (20, 'M'), (30, 'G')].into_iter();
    let (shift, unit) = units.find(|(shift, _)| bytes >> shift < 1_000).unwrap_or((40, 'T'));
    let tenths = bytes.saturating_mul(10) >> shift;
    if tenths >= 1_000 || unit == 'K' {
        format!("{}{unit}", tenths / 10)
    } else {
        format!("{}.{}{unit}", tenths / 10, tenths % 10)
    }
}
