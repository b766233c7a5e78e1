//! Prints the output that a node's agent has sent to the driver, for providers that keep no logs.

use std::time::Duration;

use driver::{DriverClient, api::CallError, view::RefusalKind};
use reconciler_core::id::LogicalNodeId;

use super::{print::show, provider::LogOptions};
use crate::cli::{
    output::{exit::Failure, print},
    session::context::Context,
};

/// Poll interval. Agents report new output no more often than this.
const PERIOD: Duration = Duration::from_secs(1);

/// Prints, and optionally follows, the output from the agent of `slot`. Returns false if there is
/// no such agent.
pub(crate) async fn run(
    context: &Context,
    slot: &LogicalNodeId,
    options: LogOptions,
) -> Result<bool, Failure> {
    let Some(link) = context.attached().await? else { return Ok(false) };
    let Some(mut known) = fetch(&link, slot).await? else { return Ok(false) };
    let name = format!("agent of {slot}");
    let last = known.iter().skip(known.len().saturating_sub(options.lines));
    show(context, name.as_ref(), &text(last), true);
    while options.follow && !print::is_stdout_closed() {
        tokio::time::sleep(PERIOD).await;
        // The agent may reconnect, or the next attempt may bring a new one.
        let Some(lines) = fetch(&link, slot).await? else { continue };
        show(context, name.as_ref(), &text(lines.iter().skip(overlap(&known, &lines))), false);
        known = lines;
    }
    Ok(true)
}

async fn fetch(link: &DriverClient, slot: &LogicalNodeId) -> Result<Option<Vec<String>>, Failure> {
    match link.output(slot).await {
        Ok(output) => Ok(Some(output.lines)),
        Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn text<'a>(lines: impl Iterator<Item = &'a String>) -> String {
    lines.flat_map(|line| [line.as_str(), "\n"]).collect()
}

/// The length of the longest suffix of `known` that is a prefix of `lines`.
fn overlap(known: &[String], lines: &[String]) -> usize {
    let most = known.len().min(lines.len());
    let is_same = |n: &usize| known.ends_with(lines.get(..*n).unwrap_or_default());
    (0..=most).rev().find(is_same).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_counts_lines_already_printed() {
        let lines = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        for (known, now, same) in [
            ("a b c", "a b c", 3),
            ("a b c", "b c d", 2),
            ("a b c", "x y", 0),
            ("a a", "a a a", 2),
            ("c", "a b c", 0),
        ] {
            assert_eq!(overlap(&lines(known), &lines(now)), same, "{known} then {now}");
        }
        assert_eq!(overlap(&[], &lines("a")), 0);
    }
}
