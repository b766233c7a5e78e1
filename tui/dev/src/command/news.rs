//! Prints what has changed in the run: as notes for a person, and as a status for a program.

use driver_client::DriverClient;
use driver_protocol::{ResourceView, RunView, query, status::Status};
use serde::Serialize;
use tui_inspect::status;
use tui_session::output::{exit::Failure, print, style};

use super::session::Session;

/// A status among the JSON lines of the nodes' output. It has the fields of those too, so that a
/// program which expects only output can read it.
#[derive(Serialize)]
struct StatusLine {
    time: String,
    slot: &'static str,
    attempt: u32,
    stream: &'static str,
    file: &'static str,
    line: String,
    status: Status,
}

impl Session<'_> {
    pub(super) async fn show_news(
        &mut self,
        link: &DriverClient,
        view: &RunView,
        resources: &[ResourceView],
    ) -> Result<(), Failure> {
        let lines = self.report.follow(&self.project, view, resources);
        if lines.is_empty() || !self.context().global.json {
            lines.iter().for_each(print::note);
            return Ok(());
        }
        // The caller notices by itself that the driver has exited.
        let status = link.query(query::Status).await;
        let status = status.unwrap_or_else(|_gone| Status::new(view.clone(), resources.to_vec()));
        print::json(&StatusLine {
            time: style::instant(jiff::Timestamp::now()),
            slot: "",
            attempt: 0,
            stream: "status",
            file: "",
            line: lines.join("\n"),
            status: status::completed(self.context(), status),
        })
    }
}
