//! Collects results with their baselines and limits, and prints them as a table and JSON lines.

use std::io::{self, Write};

/// One result.
pub(crate) struct Figure {
    pub(crate) case: String,
    pub(crate) value: f64,
    pub(crate) unit: &'static str,
    /// The baseline, in the same unit.
    pub(crate) baseline: Option<f64>,
    /// The limit for the ratio to the baseline, or for the value if there is no baseline.
    pub(crate) must: Option<f64>,
}

/// All results of a benchmark run.
#[derive(Default)]
pub(crate) struct Report {
    figures: Vec<Figure>,
    notes: Vec<String>,
}

impl Report {
    /// Adds a result and prints progress.
    pub(crate) fn take(&mut self, figure: Figure) {
        self.figures.push(figure);
    }

    /// Adds a time with its baseline. `must` limits their ratio.
    pub(crate) fn against(
        &mut self,
        case: &str,
        value: f64,
        baseline: f64,
        must: impl Into<Option<f64>>,
    ) {
        let must = must.into();
        let case = case.to_owned();
        self.take(Figure { case, value, unit: "ms", baseline: Some(baseline), must });
    }

    /// Adds a result without a baseline.
    pub(crate) fn plain(
        &mut self,
        case: &str,
        value: f64,
        unit: &'static str,
        must: impl Into<Option<f64>>,
    ) {
        let case = case.to_owned();
        self.take(Figure { case, value, unit, baseline: None, must: must.into() });
    }

    /// Adds a note below the table.
    pub(crate) fn note(&mut self, text: String) {
        self.notes.push(text);
    }

    /// Writes the JSON lines and the table.
    pub(crate) fn write(&self, json: &mut dyn Write, table: &mut dyn Write) -> io::Result<()> {
        let head = ["case", "result", "baseline", "ratio", "limit"];
        let [case, figure, baseline, ratio, gate] = head;
        writeln!(table, "{case:<52}{figure:>14}{baseline:>12}{ratio:>8}{gate:>10}")?;
        for figure in &self.figures {
            figure.write_row(table)?;
            figure.write_json(json)?;
        }
        self.notes.iter().try_for_each(|note| writeln!(table, "{note}"))
    }
}

impl Figure {
    fn ratio(&self) -> Option<f64> {
        self.baseline.map(|baseline| self.value / baseline)
    }

    fn write_row(&self, out: &mut dyn Write) -> io::Result<()> {
        let value = format!("{:.2} {}", self.value, self.unit);
        let baseline = self.baseline.map(|baseline| format!("{baseline:.2}")).unwrap_or_default();
        let ratio = self.ratio().map(|ratio| format!("{ratio:.2}")).unwrap_or_default();
        let must = self.must.map(|must| format!("<= {must}")).unwrap_or_default();
        let mark = match self.must {
            Some(must) if self.ratio().unwrap_or(self.value) > must => "  MISSED",
            Some(_) => "  ok",
            None => "",
        };
        writeln!(out, "{:<52}{value:>14}{baseline:>12}{ratio:>8}{must:>10}{mark}", self.case)
    }

    fn write_json(&self, out: &mut dyn Write) -> io::Result<()> {
        let number = |n: Option<f64>| n.map_or("null".to_owned(), |n| format!("{n:.3}"));
        writeln!(
            out,
            "{{\"case\":\"{}\",\"unit\":\"{}\",\"value\":{:.3},\"floor\":{},\"ratio\":{},\"must\":{}}}",
            self.case,
            self.unit,
            self.value,
            number(self.baseline),
            number(self.ratio()),
            number(self.must),
        )
    }
}

pub(crate) fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all.get(all.len() / 2).copied().unwrap_or_default()
}
