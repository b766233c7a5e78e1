//! Follows the output of all nodes, for `dev`, `up --logs` and `driver --logs`.

use driver_client::DriverClient;
use driver_protocol::LogQuery;
use reconciler_core::id::LogicalNodeId;
use tui_session::output::{exit::Failure, print};

use super::printer::{Label, Printer};

/// The number of earlier lines that [`follow_all`] shows of each log.
const EARLIER_LINES: usize = 200;

/// Prints recent and new output until the driver stops or stdout is closed.
pub async fn follow_all(link: &DriverClient, json: bool) -> Result<(), Failure> {
    let mut query = LogQuery::default();
    query.tail = Some(EARLIER_LINES);
    follow(link.clone(), query, json).await
}

/// Like [`follow_all`], but without earlier output, so that a restarted driver repeats none.
pub fn copy_from_now(link: DriverClient, json: bool) -> impl Future<Output = Result<(), Failure>> {
    let mut query = LogQuery::default();
    query.since = Some(jiff::Timestamp::now().as_microsecond());
    follow(link, query, json)
}

/// Prints the output that `query` selects.
pub async fn follow(link: DriverClient, mut query: LogQuery, json: bool) -> Result<(), Failure> {
    query.follow = true;
    let mut printer = Printer::new(Label::Prefix, json, false);
    let view = link.run_view(None).await?;
    view.nodes.iter().for_each(|node| printer.make_room(&node.slot));
    for group in &view.groups {
        printer.make_room(&LogicalNodeId::new(group.group.clone(), group.want.saturating_sub(1)));
    }
    let mut stream = link.logs(query).await?;
    while !print::is_stdout_closed()
        && let Some(batch) = stream.next().await
    {
        printer = printer.print(batch?).await?;
    }
    Ok(())
}
