//! Reads the ends of the driver's logs and of the nodes' output for a bundle.

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom},
    path::Path,
};

use checkpoint::local::paths::StatePaths;
use driver_protocol::{LogNoticeKind, LogQuery};
use executor_logs::without_colours;
use rustix::fs::{Mode, OFlags};
use tui_session::{context::Context, output::exit::Failure};

use super::bundle::{Bundle, FILE_BYTES_MAX};
use crate::logs::command;

/// The number of daily log files.
const DAYS: usize = 2;
/// The most bytes of one log file.
const LOG_BYTES_MAX: u64 = 1 << 20;
/// The most lines of one log of a node.
const NODE_LINES_MAX: usize = 200;
/// The fatal errors of a background driver.
const STDERR: &str = "background.stderr";

pub(super) fn add_driver_logs(bundle: &mut Bundle, paths: &StatePaths) {
    let dir = paths.logs();
    let entries = fs::read_dir(&dir).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let is_daily = |name: &String| {
        let date = name.strip_prefix("levelhead.").and_then(|rest| rest.strip_suffix(".log"));
        date.is_some_and(|date| date.parse::<jiff::civil::Date>().is_ok())
    };
    let mut names: Vec<String> = names.filter(is_daily).collect();
    names.sort();
    let mut names = match names.split_at(names.len().saturating_sub(DAYS)) {
        ([], newest) => newest.to_vec(),
        (older, newest) => {
            bundle.leave_out("older logs of the driver", &older.join(", "));
            newest.to_vec()
        }
    };
    names.extend(dir.join(STDERR).exists().then(|| STDERR.to_owned()));
    for name in names {
        let inside = format!("logs/{name}");
        match end_of(&dir.join(name)) {
            Ok((text, is_cut)) => {
                let cut = is_cut.then(|| "only the last 1 MiB".to_owned());
                bundle.text(&inside, "Log of the driver", &text, cut);
            }
            Err(error) => bundle.leave_out(&inside, &error.to_string()),
        }
    }
}

/// The last whole lines of a regular file, and whether it has more.
fn end_of(path: &Path) -> io::Result<(String, bool)> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let mut file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let found = file.metadata()?;
    if !found.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let start = file.seek(SeekFrom::Start(found.len().saturating_sub(LOG_BYTES_MAX)))?;
    let mut bytes = Vec::new();
    file.take(LOG_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    // A partial line may have a secret without the key that marks it.
    let whole = if start == 0 { &*text } else { text.split_once('\n').unwrap_or_default().1 };
    Ok((whole.to_owned(), start > 0))
}

/// The output of the current and of the previous attempts.
pub(super) struct NodeOutput {
    texts: [String; 2],
    /// The reasons why some output is missing.
    problems: Vec<String>,
}

/// Reads the output as `logs` does, so a node whose secrets cannot be read is withheld.
pub(super) async fn node_output(context: &Context) -> Result<NodeOutput, Failure> {
    let (mut texts, mut problems) = ([String::new(), String::new()], Vec::new());
    for (text, previous) in texts.iter_mut().zip([false, true]) {
        let mut query = LogQuery::default();
        (query.tail, query.previous) = (Some(NODE_LINES_MAX), previous);
        let mut stream = command::open(context, query, |_| ()).await?;
        while let Some(batch) = stream.next().await {
            let batch = batch?;
            let notices = batch.notices().iter().filter(|it| it.kind != LogNoticeKind::Missing);
            problems.extend(notices.map(|notice| notice.text.clone()));
            for run in batch.runs() {
                let time = jiff::Timestamp::from_microsecond(run.time()).unwrap_or_default();
                let (slot, log) = (&run.origin().slot, &run.origin().stream);
                for line in without_colours(run.text()).lines() {
                    writeln!(text, "{time:.3} {slot} {log} | {line}")
                        .expect("writing to a string cannot fail");
                }
            }
            // Keep more than fits, so that the bundle makes and reports the final cut.
            if text.len() > 4 * FILE_BYTES_MAX {
                text.drain(..text.floor_char_boundary(text.len() - 2 * FILE_BYTES_MAX));
            }
        }
    }
    problems.sort();
    problems.dedup();
    Ok(NodeOutput { texts, problems })
}

impl NodeOutput {
    pub(super) fn add_to(self, bundle: &mut Bundle) {
        let [current, previous] = &self.texts;
        bundle.text("output/current.log", "Last 200 lines of each node", current, None);
        bundle.text("output/previous.log", "Last 200 lines of earlier attempts", previous, None);
        // The list of things left out is bounded, and a large fleet must not fill it.
        for problem in self.problems.iter().take(20) {
            bundle.leave_out("output of a node", problem);
        }
    }
}
