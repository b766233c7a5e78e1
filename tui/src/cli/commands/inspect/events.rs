//! `levelhead events`: prints the journal's events, oldest first.

use std::time::Duration;

use driver::{api::Client, view::EventView};

use crate::cli::{
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    session::{
        context::Context,
        signals::{StopSignals, exit_of},
    },
};

/// Poll interval for `--follow`.
const PERIOD: Duration = Duration::from_millis(250);
/// Events read at once while following.
const PAGE: u32 = 1_000;

pub(crate) async fn run(
    context: &Context,
    after: Option<u64>,
    limit: u32,
    follow: bool,
) -> Outcome {
    if let Some(named) = &context.remote {
        if after.is_some() {
            let failure = Failure::new(Exit::Usage, "--after cannot be used with --attach");
            return Err(
                failure.hint("leave out --after, or run the command on the driver's machine")
            );
        }
        return run_remote(context, &named.client, limit, follow).await;
    }
    let mut stops = StopSignals::listen()?;
    let mut page = driver::events(&context.paths, after, limit).map_err(Failure::from)?;
    let mut seen = after.or(start_of(context, &page, limit));
    if let Some(after) = after.filter(|_| page.is_empty()) {
        let newest = driver::events(&context.paths, None, 1).map_err(Failure::from)?;
        let newest = newest.last().map_or(0, |event| event.seq);
        if newest < after {
            print::note(format!(
                "warning: the journal ends at event {newest}, before event {after}"
            ));
        }
    }
    loop {
        print_page(context, &page, &mut seen)?;
        if !follow || print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            () = tokio::time::sleep(PERIOD) => {}
        }
        page = driver::events(&context.paths, seen.or(Some(0)), PAGE).map_err(Failure::from)?;
    }
}

/// Prints the events of a remote driver through its API.
async fn run_remote(context: &Context, client: &Client, limit: u32, follow: bool) -> Outcome {
    let mut stops = StopSignals::listen()?;
    let mut page = client.events(None, limit, false).await?;
    let mut seen = start_of(context, &page.events, limit);
    loop {
        if let Some(gap) = page.gap.as_ref().filter(|_| page.events.is_empty()) {
            print::note(format!("warning: {gap}"));
            seen = None;
        }
        print_page(context, &page.events, &mut seen)?;
        if !follow || print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        let cursor = page.cursor;
        page = tokio::select! {
            page = client.events(Some(&cursor), PAGE, true) => page?,
            reason = stops.requested() => return Ok(exit_of(reason)),
        };
    }
}

/// The number before the first event that a page of the newest `limit` events should have.
///
/// A program that gives no `--after` has missed nothing, so its JSON begins with the oldest event
/// that is kept.
fn start_of(context: &Context, page: &[EventView], limit: u32) -> Option<u64> {
    page.last()
        .filter(|_| !context.global.json)
        .map(|newest| newest.seq.saturating_sub(limit.into()))
}

/// Prints the events that follow number `seen`, and a `gap` event wherever some were removed.
fn print_page(
    context: &Context,
    page: &[EventView],
    seen: &mut Option<u64>,
) -> Result<(), Failure> {
    for event in page {
        // Events are numbered without holes.
        let (first, last) = (seen.map(|seq| seq.saturating_add(1)), event.seq.saturating_sub(1));
        if let Some(first) = first.filter(|first| *first <= last) {
            let gap = EventView {
                seq: last,
                subject: "run".to_owned(),
                kind: "gap".to_owned(),
                text: format!(
                    "events {first} to {last} are not kept any more: compaction or retention removed them"
                ),
                count: 1,
                ..event.clone()
            };
            print(context, &gap)?;
        }
        print(context, event)?;
        *seen = Some(event.seq);
    }
    Ok(())
}

pub(crate) fn print(context: &Context, event: &EventView) -> Result<(), Failure> {
    let event = &EventView { text: context.hints.text(&event.text), ..event.clone() };
    if context.global.json {
        return print::json(event);
    }
    let times = if event.count > 1 { format!(" (x{})", event.count) } else { String::new() };
    print::line(format!(
        "{:>6} {} pass {:<5} {:<16} {:<9} {}{times}",
        event.seq,
        style::time(event.at),
        event.pass,
        event.subject,
        event.kind,
        crate::node_status::event_text(event)
    ));
    Ok(())
}
