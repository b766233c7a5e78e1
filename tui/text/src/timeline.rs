//! Draws the trace of an operation as text, for the command line and the console.

use driver_protocol::{TraceStepView, TraceView};
use reconciler_core::{
    desired::HookPoint,
    effect::{ActionKind, CommandKind},
};

/// The width of the longest step name.
const STEP_WIDTH: usize = 10;
const TIME_WIDTH: usize = 6;
const BAR_MIN: usize = 10;

/// How a step went, which chooses its bar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Done,
    Rollback,
    Failed,
    Unfinished,
}

impl Mark {
    const ALL: [Self; 4] = [Self::Done, Self::Rollback, Self::Failed, Self::Unfinished];

    const fn of(step: &TraceStepView) -> Self {
        match (step.failure.is_some(), step.finished_at.is_some(), step.rollback) {
            (true, _, _) => Self::Failed,
            (false, false, _) => Self::Unfinished,
            (false, true, true) => Self::Rollback,
            (false, true, false) => Self::Done,
        }
    }

    const fn symbol_and_name(self) -> (&'static str, &'static str) {
        match self {
            Self::Done => ("#", "done"),
            Self::Rollback => ("<", "rollback"),
            Self::Failed => ("x", "failed"),
            Self::Unfinished => ("?", "not finished"),
        }
    }
}

/// One line that names the operation and its outcome.
pub fn title(trace: &TraceView) -> String {
    let outcome = match (trace.status.as_str(), trace.superseded_by) {
        (_, Some(newer)) => format!("replaced by operation {newer} after"),
        ("active", None) => "in progress for".to_owned(),
        ("compensated", None) => "rolled back after".to_owned(),
        (status, None) => format!("{status} after"),
    };
    let took = duration(trace.duration_ms);
    format!("operation {} on {}: {outcome} {took}", trace.operation, trace.group)
}

/// The lines below the title, each with the mark of its step. Only lines of prose may be longer
/// than `width`.
pub fn lines(trace: &TraceView, started: &str, width: usize) -> Vec<(Option<Mark>, String)> {
    let goal = trace.goal.split(' ').map(short_digest).collect::<Vec<_>>().join(" ");
    // The stored wording is a released JSON value, so it is changed only here.
    let goal = goal.replace("at generation", "at change");
    let head = [
        format!("goal:     {goal}"),
        format!("started:  {started}"),
        format!("trace ID: {}", trace.trace_id),
        String::new(),
    ];
    let mut lines: Vec<_> = head.into_iter().map(|line| (None, line)).collect();
    if trace.steps.is_empty() {
        let why = if trace.closed_at.is_some() { "in the journal" } else { "yet" };
        lines.push((None, format!("The operation has no steps {why}.")));
        return lines;
    }
    lines.extend(table(trace, width));
    let used = |mark: &Mark| trace.steps.iter().any(|step| Mark::of(step) == *mark);
    let legend = Mark::ALL.into_iter().filter(used).map(Mark::symbol_and_name);
    let legend: Vec<_> = legend.map(|(symbol, name)| format!("{symbol} {name}")).collect();
    lines.push((None, String::new()));
    lines.push((None, format!("{}  . waiting", legend.join("  "))));
    if !trace.complete {
        lines.push((None, "Earlier steps may have been deleted from the journal.".to_owned()));
    }
    lines
}

/// One row per step, node by node.
fn table(trace: &TraceView, width: usize) -> Vec<(Option<Mark>, String)> {
    let mut steps: Vec<_> = trace.steps.iter().collect();
    steps.sort_by(|a, b| a.slot.cmp(&b.slot));
    let names = steps.iter().map(|step| step.slot.to_string().len()).fold("NODE".len(), usize::max);
    let cells = width.saturating_sub(names + STEP_WIDTH + TIME_WIDTH + 7).max(BAR_MIN);
    let row = |node: &str, step: &str, time: &str, bar: &str| {
        format!("{node:names$}  {step:STEP_WIDTH$}  {time:>TIME_WIDTH$} |{bar}|")
    };
    let axis = format!("0{:>1$}", duration(trace.duration_ms), cells - 1);
    let mut lines = vec![(None, row("NODE", "STEP", "TIME", &axis))];
    let mut previous = None;
    for step in steps {
        let is_first = previous.replace(&step.slot) != Some(&step.slot);
        let node = if is_first { step.slot.to_string() } else { String::new() };
        let start = step.started_at.since(trace.opened_at).get();
        let end = step.finished_at.map_or(trace.duration_ms, |at| at.since(trace.opened_at).get());
        let mark = Mark::of(step);
        let bar = bar(mark, (start, end), trace.duration_ms, cells);
        let took = duration(end.saturating_sub(start));
        lines.push((Some(mark), row(&node, name(step.action), &took, &bar)));
        if let Some(failure) = &step.failure {
            let why = if step.result.is_empty() { failure } else { &step.result };
            lines.push((Some(mark), format!("{:names$}  error: {why}", "")));
        }
    }
    lines
}

/// `cells` characters that stand for `total` milliseconds. Even the shortest step fills one.
fn bar(mark: Mark, (start, end): (u64, u64), total: u64, cells: usize) -> String {
    let cell = |ms: u64| {
        usize::try_from(ms.saturating_mul(cells as u64) / total.max(1)).unwrap_or(usize::MAX)
    };
    let from = cell(start).min(cells - 1);
    let to = cell(end).clamp(from + 1, cells);
    let filled = mark.symbol_and_name().0.repeat(to - from);
    format!("{}{filled}{}", ".".repeat(from), ".".repeat(cells - to))
}

const fn name(action: ActionKind) -> &'static str {
    match action {
        ActionKind::Command(CommandKind::CreateLease) => "create",
        ActionKind::Command(CommandKind::LookupEndpoint) => "address",
        ActionKind::Command(CommandKind::StartBootstrap) => "start",
        ActionKind::Command(CommandKind::BootstrapConvergenceObserved) => "confirm",
        ActionKind::Command(CommandKind::CancelBootstrap) => "stop",
        ActionKind::Command(CommandKind::DestroyLease) => "destroy",
        ActionKind::Hook(HookPoint::PreStart) => "pre_start",
        ActionKind::Hook(HookPoint::PostStart) => "post_start",
        ActionKind::Hook(HookPoint::PreStop) => "pre_stop",
        ActionKind::Hook(HookPoint::PostStop) => "post_stop",
    }
}

/// Shortens a revision as `status` does.
fn short_digest(word: &str) -> &str {
    word.get(..12).filter(|_| word.bytes().all(|byte| byte.is_ascii_hexdigit())).unwrap_or(word)
}

fn duration(ms: u64) -> String {
    let secs = ms / 1_000;
    match secs {
        0 => format!("{ms}ms"),
        1..60 => format!("{secs}.{}s", ms % 1_000 / 100),
        60..3_600 => format!("{}m{:02}s", secs / 60, secs % 60),
        3_600..86_400 => format!("{}h{:02}m", secs / 3_600, secs % 3_600 / 60),
        86_400.. => format!("{}d{:02}h", secs / 86_400, secs % 86_400 / 3_600),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_is_in_proportion_and_stays_within_its_cells() {
        for (times, total, expected) in [
            ((200, 500), 1_000, "..###....."),
            ((0, 1_000), 1_000, "##########"),
            ((0, 0), 0, "#........."),
            ((1_000, 1_000), 1_000, ".........#"),
            ((900, u64::MAX), 1_000, ".........#"),
            ((500, 100), 1_000, ".....#...."),
        ] {
            assert_eq!(bar(Mark::Done, times, total, 10), expected, "{times:?}");
        }
    }
}
