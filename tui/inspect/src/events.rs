//! `levelhead events`: prints the journal's events, oldest first.

use std::time::Duration;

use clap::Args;
use driver_api::Client;
use driver_protocol::{EventView, EventsView, query};
use tui_session::{
    args::{flags::FileFlag, selection::Selection},
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
    signals::{StopSignals, exit_of},
};

use super::status;

/// Poll interval for `--follow`.
const PERIOD: Duration = Duration::from_millis(250);
/// Events read at once while following.
const PAGE: u32 = 1_000;

#[derive(Debug, Args)]
pub struct Events {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    file: FileFlag,
    /// Start after the event with this sequence number. Not available with --attach.
    #[arg(long, value_name = "SEQ")]
    after: Option<u64>,
    /// Continue from the cursor of an earlier call, or from `start` or `end`, and print the next one.
    #[arg(long, value_name = "CURSOR", conflicts_with = "after", value_parser = cursor)]
    cursor: Option<String>,
    /// Maximum number of events to show (up to 1000 with --attach).
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    /// Keep printing new events. `-f` means the same, unless a file comes next.
    #[arg(long)]
    follow: bool,
    /// Show times in your time zone instead of UTC.
    #[arg(long)]
    local: bool,
}

/// Rejects text that cannot be a cursor.
fn cursor(text: &str) -> Result<String, String> {
    if text.parse::<u64>().is_ok() {
        return Err(format!("that is an event's number; use `--after {text}`"));
    }
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    is_plain
        .then(|| text.to_owned())
        .ok_or_else(|| "give the cursor of an earlier call, `start` or `end`".to_owned())
}

pub async fn run(context: &Context, args: &Events) -> Outcome {
    if args.local {
        style::use_local_time();
    }
    if let Some(cursor) = &args.cursor {
        return run_from(context, cursor.clone(), args).await;
    }
    let Events { after, limit, follow, ref selection, .. } = *args;
    if let Some(named) = &context.remote {
        if after.is_some() {
            let failure = Failure::new(Exit::Usage, "--after cannot be used with --attach");
            return Err(
                failure.hint("leave out --after, or run the command on the driver's machine")
            );
        }
        return run_remote(context, &named.client, args).await;
    }
    let mut stops = StopSignals::listen()?;
    // The journal cannot select by group, so read more until enough of it is selected.
    let mut span = limit;
    let mut page = driver_client::events(&context.paths, after, span)?;
    while count(&page) == span && count(selected(&page, selection)) < limit && span < u32::MAX {
        span = span.saturating_mul(4);
        page = driver_client::events(&context.paths, after, span)?;
    }
    check_names(context, selection, &page).await?;
    let span = trim(&mut page, args).unwrap_or(span);
    let mut seen = after.or(start_of(context, &page, span));
    if let Some(after) = after.filter(|_| page.is_empty()) {
        let newest = driver_client::events(&context.paths, None, 1).map_err(Failure::from)?;
        let newest = newest.last().map_or(0, |event| event.seq);
        if newest < after {
            print::note(format!(
                "warning: the journal ends at event {newest}, before event {after}"
            ));
        }
    }
    loop {
        print_page(context, &page, selection, &mut seen)?;
        if !follow || print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            () = tokio::time::sleep(PERIOD) => {}
        }
        page =
            driver_client::events(&context.paths, seen.or(Some(0)), PAGE).map_err(Failure::from)?;
    }
}

/// Prints the page of events after `cursor` with the next cursor, and with `--follow` every later one.
async fn run_from(context: &Context, mut cursor: String, args: &Events) -> Outcome {
    let (mut stops, mut is_first) = (StopSignals::listen()?, true);
    loop {
        let query = query::Events { after: Some(cursor), limit: Some(args.limit), wait: false };
        let mut page = context.query_history(query).await??;
        if is_first {
            check_names(context, &args.selection, &page.events).await?;
        }
        page.events.retain(|event| args.selection.has(&event.subject));
        if std::mem::take(&mut is_first) || page.gap.is_some() || !page.events.is_empty() {
            print_with_cursor(context, &page)?;
        }
        if !args.follow || print::is_stdout_closed() {
            return Ok(Exit::Done);
        }
        cursor = page.cursor;
        tokio::select! {
            reason = stops.requested() => return Ok(exit_of(reason)),
            () = tokio::time::sleep(if page.more { Duration::ZERO } else { PERIOD }) => {}
        }
    }
}

fn print_with_cursor(context: &Context, page: &EventsView) -> Result<(), Failure> {
    if context.global.json {
        return print::json(page);
    }
    if let Some(gap) = &page.gap {
        print::line(format!("gap: {gap}"));
    }
    page.events.iter().try_for_each(|event| print(context, event))?;
    print::line(format!(
        "cursor: {}{}",
        page.cursor,
        if page.more { " (more follow)" } else { "" }
    ));
    Ok(())
}

/// Prints the events of a remote driver through its API.
async fn run_remote(context: &Context, client: &Client, args: &Events) -> Outcome {
    let Events { limit, follow, ref selection, .. } = *args;
    let mut stops = StopSignals::listen()?;
    let span = if selection.is_all() { limit } else { limit.max(PAGE) };
    let mut page = client.events(None, span, false).await?;
    check_names(context, selection, &page.events).await?;
    let span = trim(&mut page.events, args).unwrap_or(span);
    let mut seen = start_of(context, &page.events, span);
    loop {
        if let Some(gap) = page.gap.as_ref().filter(|_| page.events.is_empty()) {
            print::note(format!("warning: {gap}"));
            seen = None;
        }
        print_page(context, &page.events, selection, &mut seen)?;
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

fn count(items: impl IntoIterator) -> u32 {
    u32::try_from(items.into_iter().count()).unwrap_or(u32::MAX)
}

/// The positions of the selected events.
fn selected(page: &[EventView], selection: &Selection) -> Vec<usize> {
    let events = page.iter().enumerate();
    events.filter(|(_, event)| selection.has(&event.subject)).map(|(at, _)| at).collect()
}

/// Cuts `page` down to `--limit` selected events, and returns its new length if it had more.
fn trim(page: &mut Vec<EventView>, args: &Events) -> Option<u32> {
    let (selected, limit) = (selected(page, &args.selection), usize::try_from(args.limit).ok()?);
    let first_surplus = *selected.get(limit)?;
    if args.after.is_some() {
        page.truncate(first_surplus);
    } else {
        page.drain(..*selected.get(selected.len() - limit)?);
    }
    Some(count(&*page))
}

/// Fails on an unknown name. A group that was removed is still known by its events.
async fn check_names(
    context: &Context,
    selection: &Selection,
    page: &[EventView],
) -> Result<(), Failure> {
    let subjects: Vec<&str> = page.iter().map(|event| event.subject.as_str()).collect();
    let unseen = selection.without(&subjects);
    if unseen.is_all() {
        return Ok(());
    }
    status::check_names(context, &unseen, status::view(context).await?.as_ref())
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
    selection: &Selection,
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
        if selection.has(&event.subject) {
            print(context, event)?;
        }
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
    print::message(format!(
        "{:>6} {} pass {:<5} {:<16} {:<9} {}{times}",
        event.seq,
        style::time(event.at),
        event.pass,
        event.subject,
        event.kind,
        tui_text::node_status::event_text(event)
    ));
    Ok(())
}
