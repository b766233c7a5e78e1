//! Measures and prints benchmark figures.

use std::{
    io::{self, Write},
    time::Duration,
};

use rustix::time::{ClockId, clock_gettime};

/// One measurement, with its baseline and target.
struct Figure {
    name: String,
    value: f64,
    unit: &'static str,
    baseline: Option<f64>,
    target: Option<f64>,
}

/// All figures of a run.
#[derive(Default)]
pub(crate) struct Report {
    figures: Vec<Figure>,
}

impl Report {
    /// Adds a time in nanoseconds. Its ratio to `baseline` should not exceed `target`.
    pub(crate) fn against(&mut self, name: &str, value: f64, baseline: f64, target: Option<f64>) {
        let (name, baseline) = (name.to_owned(), Some(baseline));
        self.figures.push(Figure { name, value, unit: "ns", baseline, target });
    }

    /// Adds a count, growth factor or ratio that should not exceed `target`.
    pub(crate) fn plain(
        &mut self,
        name: &str,
        value: f64,
        unit: &'static str,
        target: Option<f64>,
    ) {
        self.figures.push(Figure { name: name.to_owned(), value, unit, baseline: None, target });
    }

    /// Writes a line of JSON per figure to `json`, and a table for people to `table`.
    pub(crate) fn write(&self, json: &mut dyn Write, table: &mut dyn Write) -> io::Result<()> {
        writeln!(
            table,
            "{:<44} {:>14} {:>12} {:>8} {:>8}",
            "figure", "value", "baseline", "ratio", "target"
        )?;
        for figure in &self.figures {
            figure.write_row(table)?;
            figure.write_json(json)?;
        }
        Ok(())
    }
}

impl Figure {
    fn ratio(&self) -> Option<f64> {
        self.baseline.map(|baseline| self.value / baseline)
    }

    fn write_row(&self, out: &mut dyn Write) -> io::Result<()> {
        let value = format!("{:.1} {}", self.value, self.unit);
        let baseline =
            self.baseline.map(|baseline| format!("{baseline:.1} ns")).unwrap_or_default();
        let ratio = self.ratio().map(|ratio| format!("{ratio:.2}")).unwrap_or_default();
        let target = self.target.map(|target| format!("<= {target:.1}")).unwrap_or_default();
        let missed = self.target.is_some_and(|target| self.ratio().unwrap_or(self.value) > target);
        let mark = if missed { "  missed" } else { "" };
        writeln!(out, "{:<44} {value:>14} {baseline:>12} {ratio:>8} {target:>8}{mark}", self.name)
    }

    fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        let number = |n: Option<f64>| n.map_or("null".to_owned(), |n| format!("{n:.3}"));
        writeln!(
            out,
            "{{\"what\":\"{}\",\"unit\":\"{}\",\"value\":{:.3},\"floor\":{},\"ratio\":{},\"must\":{}}}",
            self.name,
            self.unit,
            self.value,
            number(self.baseline),
            number(self.ratio()),
            number(self.target),
        )
    }
}

/// The median of `rounds` runs, after one warm-up run.
pub(crate) fn median(rounds: usize, mut run: impl FnMut() -> f64) -> f64 {
    run();
    middle((0..rounds).map(|_| run()).collect())
}

/// The median of `all`.
pub(crate) fn middle(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() / 2).copied().unwrap_or(0.0)
}

/// The CPU time of `run` in nanoseconds, which excludes other load on the machine.
pub(crate) fn timed<T>(run: impl FnOnce() -> T) -> f64 {
    let start = processor_time();
    let out = run();
    let taken = processor_time() - start;
    drop(std::hint::black_box(out));
    taken
}

/// The CPU time of this thread so far, in nanoseconds.
fn processor_time() -> f64 {
    let now = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(now).map_or(f64::NAN, |now| now.as_secs_f64() * 1e9)
}

/// Formats a size as `10k` or `1M`.
pub(crate) fn size(n: u32) -> String {
    if n >= 1_000_000 { format!("{}M", n / 1_000_000) } else { format!("{}k", n / 1_000) }
}
