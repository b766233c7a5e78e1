//! Reads the logs that the console's log pane asks for.

use std::{collections::BTreeMap, time::Duration};

use driver_api::RequestError;
use driver_protocol::{LogBatch, LogNoticeKind, LogQuery, RefusalKind, query::AccessLog};
use reconciler_core::{
    id::{LogicalNodeId, ResourceName},
    time::Timestamp,
};
use tokio::{sync::watch, task::yield_now, time::sleep};
use tui_console::Backoff;
use tui_model::model::logs::{
    buffer::{Buffer, Line},
    source::{Delivery, Request, Status, Subject},
};
use tui_session::output::exit::chain;

use super::link::Link;

/// How long a selection must last before its logs are read, so that moving through a list is free.
const SETTLE: Duration = Duration::from_millis(60);
/// How often the gateways are asked for new requests.
const ACCESS_PERIOD: Duration = Duration::from_secs(1);
/// The most requests that each gateway sends at a time.
const ACCESS_LINES: usize = 2_000;

/// Serves the latest request until the console closes.
pub(crate) async fn feed(
    link: Link,
    mut requests: watch::Receiver<Option<Request>>,
    delivery: watch::Sender<Delivery>,
) {
    let mut drivers = link.changes();
    loop {
        let request = requests.borrow_and_update().clone();
        let work = async {
            if let Some(request) = &request {
                serve(&link, request, &delivery).await;
            }
            std::future::pending().await
        };
        let changed = tokio::select! {
            changed = requests.changed() => changed,
            changed = drivers.changed() => changed,
            never = work => never,
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Reads the logs, and retries after an error that may pass.
async fn serve(link: &Link, request: &Request, delivery: &watch::Sender<Delivery>) {
    sleep(SETTLE).await;
    let mut backoff = Backoff::new(request.id);
    loop {
        let (why, retries) = match read(link, request, delivery).await {
            Ok(()) if request.previous => return,
            Ok(()) => ("the driver has stopped sending logs".to_owned(), true),
            Err(RequestError::Refused(refusal)) => {
                let hint = refusal.hint.map(|hint| format!("; {hint}")).unwrap_or_default();
                let why = format!("cannot show logs: {}{hint}", refusal.message);
                (why, refusal.kind != RefusalKind::Forbidden)
            }
            Err(error) => (format!("cannot show logs: {}", chain(&error)), true),
        };
        delivery.send_modify(|it| {
            if it.request != request.id {
                *it = Delivery { request: request.id, ..Delivery::default() };
            }
            it.status = Some(Status::Failed(why));
        });
        if !retries {
            return;
        }
        sleep(backoff.next(false).1).await;
    }
}

async fn read(
    link: &Link,
    request: &Request,
    delivery: &watch::Sender<Delivery>,
) -> Result<(), RequestError> {
    if let Subject::Access(service) = &request.subject {
        return read_access_log(link, service, request, delivery).await;
    }
    let mut query = LogQuery::default();
    query.subjects = request.subject.names();
    (query.tail, query.follow, query.previous) =
        (Some(request.tail), !request.previous, request.previous);
    let mut stream = link.logs(query).await?;
    let mut attempts = BTreeMap::new();
    // Wait briefly for the first lines, so that the pane does not flash "no output".
    let mut first = tokio::time::timeout(SETTLE, stream.next()).await.ok();
    let mut opened = Some(Delivery {
        request: request.id,
        replaces: true,
        status: Some(Status::Open),
        lines: Buffer::default(),
    });
    loop {
        let next = if opened.is_some() { first.take() } else { Some(stream.next().await) };
        let has_ended = matches!(next, Some(None));
        let batch = next.flatten().transpose()?.unwrap_or_default();
        let lines = convert(&batch, &mut attempts, request.previous);
        delivery.send_modify(|it| {
            if let Some(opened) = opened.take() {
                *it = opened;
            }
            it.lines.append(lines);
        });
        if has_ended {
            return Ok(());
        }
        yield_now().await;
    }
}

/// Ends only with an error.
async fn read_access_log(
    link: &Link,
    service: &ResourceName,
    request: &Request,
    delivery: &watch::Sender<Delivery>,
) -> Result<(), RequestError> {
    let mut cursor = None;
    let mut reported = Vec::new();
    loop {
        let is_first = cursor.is_none();
        let page = link.query(AccessLog { cursor, since: 0, limit: ACCESS_LINES }).await?;
        let mut lines = Buffer::default();
        for line in page.lines.iter().filter(|line| line.service == service.as_str()) {
            lines.push(Line::request(Timestamp::from_millis(line.time / 1_000), &line.text));
        }
        for problem in page.problems.iter().filter(|problem| !reported.contains(*problem)) {
            lines.push(Line::note(problem));
        }
        delivery.send_modify(|delivery| {
            if is_first {
                let status = Some(Status::Open);
                *delivery =
                    Delivery { request: request.id, replaces: true, status, ..Delivery::default() };
            }
            delivery.lines.append(lines);
        });
        reported = page.problems;
        cursor = Some(page.cursor);
        sleep(ACCESS_PERIOD).await;
    }
}

/// Parses a batch, and marks where an attempt begins. `attempts` has the latest one of each slot.
fn convert(
    batch: &LogBatch,
    attempts: &mut BTreeMap<LogicalNodeId, u32>,
    previous: bool,
) -> Buffer {
    let mut lines = Buffer::default();
    for notice in batch.notices().iter().filter(|it| it.kind != LogNoticeKind::Missing) {
        lines.push(Line::note(&notice.text));
    }
    for line in batch.lines() {
        let known = attempts.get(&line.slot).copied();
        if known.is_none_or(|known| known < line.attempt) {
            attempts.insert(line.slot.clone(), line.attempt);
            if known.is_some() || previous {
                lines.push(Line::note(&format!("{}, attempt {}", line.slot, line.attempt)));
            }
        }
        let at = u64::try_from(line.time / 1_000).ok().map(Timestamp::from_millis);
        lines.push(Line::output(at, line.slot, &line.text));
    }
    lines
}
