//! Prints the output that a deploy waits for, and that of a program whose site does not work.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, SystemTime},
};

use driver_client::DriverClient;
use driver_protocol::{LogOrigin, LogQuery};
use executor_plugin::Stage;
use executor_util::{mutex::locked, task::SpawnBoxed as _};
use reconciler_core::id::{GroupId, LogicalNodeId};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};
use tui_session::output::print;

const POLL_PERIOD: Duration = Duration::from_millis(250);
/// The longest wait for the last lines. A host that does not answer must not delay the deploy.
const LAST_LINES_MAX: Duration = Duration::from_secs(3);

/// Enough for most of a traceback.
const LAST_LINES: usize = 20;

/// Prints the end of the output of one node of `subject`, which is a group or a slot.
pub(super) async fn print_last_lines(link: &DriverClient, subject: &str) {
    let mut query = LogQuery::default();
    query.subjects = vec![subject.to_owned()];
    query.tail = Some(LAST_LINES);

    let reading = async {
        let mut stream = link.logs(query).await.ok()?;
        let mut shown = None;
        while let Some(Ok(batch)) = stream.next().await {
            for run in batch.runs() {
                // The output of the setup belongs to no attempt.
                let LogOrigin { slot, attempt, .. } = &**run.origin();
                if *attempt > 0 && shown.get_or_insert_with(|| slot.clone()) == slot {
                    run.text().lines().for_each(|text| print::output(&slot.to_string(), text));
                }
            }
        }
        shown
    };
    if !matches!(timeout(LAST_LINES_MAX, reading).await, Ok(Some(_))) {
        print::note(format!("no output of {subject} was found"));
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// `boot.install` and `boot.setup`.
    Setup,
    Job,
}

/// The number of lines of each log, which is known by its slot, attempt and stream.
type Positions = BTreeMap<(LogicalNodeId, u32, String), usize>;
/// The positions in each place. Every host has a log of the setup, and their lines are shown once.
type Places = BTreeMap<String, Positions>;

/// Follows the output of some groups until it is dropped.
pub(super) struct Output {
    readers: Vec<Reader>,
    tasks: JoinSet<()>,
}

#[derive(Clone)]
struct Reader {
    group: GroupId,
    source: Source,
    /// In microseconds since 1970.
    since: i64,
    shown: Arc<Mutex<Positions>>,
}

impl Output {
    /// Shows what `groups` have written after `since`.
    pub(super) fn follow(
        link: &DriverClient,
        groups: &[GroupId],
        source: Source,
        since: SystemTime,
    ) -> Self {
        let since = since.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let since = i64::try_from(since.as_micros()).unwrap_or(i64::MAX);
        let mut output = Self { readers: Vec::new(), tasks: JoinSet::new() };
        for group in groups {
            let reader = Reader { group: group.clone(), source, since, shown: Arc::default() };
            output.tasks.spawn_boxed(reader.clone().follow(link.clone()));
            output.readers.push(reader);
        }
        output
    }

    /// Prints the lines that have not arrived yet. Returns the groups that had any output.
    pub(super) async fn finish(mut self, link: &DriverClient) -> Vec<GroupId> {
        self.tasks.shutdown().await;
        let reading = async {
            for reader in &self.readers {
                reader.read(link, reader.query()).await;
            }
        };
        // `logs` still has whatever is missed here.
        drop(timeout(LAST_LINES_MAX, reading).await);
        self.readers.retain(|reader| !locked(&reader.shown).is_empty());
        self.readers.into_iter().map(|reader| reader.group).collect()
    }
}

impl Reader {
    fn query(&self) -> LogQuery {
        let mut query = LogQuery::default();
        query.subjects = vec![self.group.to_string()];
        query.since = Some(self.since);
        query
    }

    async fn follow(self, link: DriverClient) {
        // Only the hosts of a group's nodes can be followed, so the setup of a new group is polled.
        let is_polled = self.source == Source::Setup && !self.has_nodes(&link).await;
        loop {
            // Until then, the log is that of an earlier setup.
            while self.source == Source::Setup && !self.is_setting_up(&link).await {
                sleep(POLL_PERIOD).await;
            }
            let mut query = self.query();
            query.follow = !is_polled;
            self.read(&link, query).await;
            sleep(POLL_PERIOD).await;
        }
    }

    async fn has_nodes(&self, link: &DriverClient) -> bool {
        let view = link.run_view(None).await;
        view.is_ok_and(|view| view.nodes.iter().any(|node| node.slot.group == self.group))
    }

    async fn is_setting_up(&self, link: &DriverClient) -> bool {
        let pulls = link.pulls().await.unwrap_or_default();
        let mut preparing = pulls.iter().filter_map(|pull| pull.preparing.as_ref());
        preparing.any(|one| one.group == self.group && one.stage == Stage::Setup)
    }

    /// Reads from the start, and prints the lines that no earlier read has printed.
    async fn read(&self, link: &DriverClient, query: LogQuery) {
        let mut stream = match link.logs(query).await {
            Ok(stream) => stream,
            Err(error) => return tracing::debug!(%error, "cannot read the output of a deploy"),
        };
        let mut places = Places::new();
        while let Some(Ok(batch)) = stream.next().await {
            for run in batch.runs() {
                let origin = run.origin();
                // The log of a job is one log, although it moves when the job ends.
                let place = if self.source == Source::Setup { &origin.place } else { "" };
                let read = places.entry(place.to_owned()).or_default();
                for text in run.text().lines() {
                    self.print(origin, text, read);
                }
            }
        }
    }

    fn print(&self, origin: &LogOrigin, text: &str, read: &mut Positions) {
        let mut shown = locked(&self.shown);
        // The output of a setup belongs to no attempt. Each host has the same, so one is shown.
        let is_wanted = match self.source {
            Source::Setup => {
                origin.attempt == 0 && shown.keys().all(|(slot, ..)| *slot == origin.slot)
            }
            Source::Job => origin.attempt > 0,
        };
        if !is_wanted {
            return;
        }
        let log = (origin.slot.clone(), origin.attempt, origin.stream.clone());
        let position = read.entry(log.clone()).or_default();
        *position += 1;
        let printed = shown.entry(log).or_default();
        if *position > *printed {
            *printed = *position;
            match self.source {
                Source::Setup => print::output(&format!("{} setup", self.group), text),
                Source::Job => print::output(&origin.slot.to_string(), text),
            }
        }
    }
}
