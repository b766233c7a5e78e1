//! `levelhead logs --access`: prints the requests that the ingress has answered.

use std::time::Duration;

use driver_protocol::{
    LogQuery,
    query::{AccessLine, AccessLog},
};
use tui_session::{
    context::Context,
    output::{
        exit::{Exit, Failure, Outcome},
        print, style,
    },
};

/// The most lines that a machine sends at a time.
const PAGE_MAX: usize = 10_000;
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn show(context: &Context, query: LogQuery, no_prefix: bool) -> Outcome {
    check(context, &query.subjects)?;
    let pattern = query.grep.as_deref().and_then(|text| regex::Regex::new(text).ok());
    let is_shown = |line: &AccessLine| {
        (query.subjects.is_empty() || query.subjects.contains(&line.service))
            && pattern.as_ref().is_none_or(|it| it.is_match(&line.text))
    };
    let since = query.since.and_then(|micros| u64::try_from(micros).ok()).unwrap_or(0);
    let (mut next, mut tail) = (AccessLog { cursor: None, since, limit: PAGE_MAX }, query.tail);
    let mut reported = Vec::new();
    loop {
        let mut page = context.query(next.clone()).await?;
        page.lines.retain(is_shown);
        let skipped = tail.take().map_or(0, |tail| page.lines.len().saturating_sub(tail));
        for line in &page.lines[skipped..] {
            print_line(context, line, no_prefix)?;
        }
        if page.problems != reported {
            page.problems.iter().for_each(|problem| print::note(format!("warning: {problem}")));
            reported = page.problems;
        }
        if !query.follow || print::is_stdout_closed() {
            if page.lines.is_empty() && reported.is_empty() {
                print::note("no request is logged");
            }
            return Ok(if reported.is_empty() { Exit::Done } else { Exit::Unavailable });
        }
        next.cursor = Some(page.cursor);
        tokio::time::sleep(FOLLOW_PAUSE).await;
    }
}

fn check(context: &Context, subjects: &[String]) -> Result<(), Failure> {
    let services = context.loaded.shape.services().filter(|(_, spec)| spec.http.is_some());
    let names: Vec<_> = services.map(|(name, _)| name.as_str()).collect();
    if names.is_empty() {
        let failure =
            Failure::new(Exit::Invalid, "no service has `domains`, so there is no access log");
        return Err(failure.hint("levelhead logs"));
    }
    let Some(unknown) = subjects.iter().find(|it| !names.contains(&it.as_str())) else {
        return Ok(());
    };
    let failure =
        Failure::new(Exit::Invalid, format!("`{unknown}` is not a service with `domains`"));
    Err(failure.hint(format!("those are: {}", names.join(", "))))
}

fn print_line(context: &Context, line: &AccessLine, no_prefix: bool) -> Result<(), Failure> {
    if context.global.json {
        print::line(
            serde_json::to_string(line)
                .map_err(|it| Failure::new(Exit::Unavailable, it.to_string()))?,
        );
        return Ok(());
    }
    let time =
        i64::try_from(line.time).ok().and_then(|it| jiff::Timestamp::from_microsecond(it).ok());
    let host = line.host.as_ref().map(|host| format!("@{host}")).unwrap_or_default();
    let prefix = if no_prefix { String::new() } else { format!("{}{host} | ", line.service) };
    let text = line.text.replace(char::is_control, "?");
    print::line(format!("{prefix}{} {text}", style::instant(time.unwrap_or_default())));
    Ok(())
}
