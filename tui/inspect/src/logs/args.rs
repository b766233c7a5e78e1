//! The arguments of `levelhead logs`. Doc comments on them are help text.

use driver_protocol::LogQuery;
use jiff::Timestamp;
use tui_session::args::{flags::FileFlag, time::time};

use super::surroundings::Surroundings;

/// The default of `--tail` for a single node.
const LINES_OF_ONE: usize = 200;

#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent flags")]
pub struct Logs {
    /// Groups such as `web`, or single nodes such as `web-0` [default: all].
    #[arg(value_name = "GROUP|NODE")]
    pub subjects: Vec<String>,
    #[command(flatten)]
    file: FileFlag,
    /// Keep printing new output, also from new and replaced nodes. Short: -f.
    #[arg(long)]
    follow: bool,
    /// Number of lines to show from the end of each log, or `all` [default: all; 200 for a single
    /// node without --since or --grep].
    #[arg(short = 'n', long, visible_alias = "tail", value_name = "N", value_parser = lines)]
    lines: Option<usize>,
    /// Show only output since a time, such as 10m, 09:30 or 2026-01-31T09:30:00Z.
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Timestamp>,
    /// Show when each line was written.
    #[arg(short, long)]
    timestamps: bool,
    /// Like --timestamps, in your time zone instead of UTC.
    #[arg(long)]
    pub local: bool,
    /// Show the output of the last three finished attempts instead, oldest first.
    #[arg(long, conflicts_with = "follow")]
    previous: bool,
    /// Show only lines that match a regular expression. Start it with (?i) to ignore case.
    #[arg(long, value_name = "PATTERN", value_parser = pattern)]
    grep: Option<String>,
    /// Also show this many lines of the same log before and after each match, up to 1000.
    #[arg(short = 'C', long, value_name = "N", requires = "grep", conflicts_with = "access")]
    #[arg(value_parser = clap::value_parser!(u16).range(..=1_000))]
    context: Option<u16>,
    /// Show the HTTP requests to the domains of all services, or of those that are named.
    #[arg(long, conflicts_with = "previous")]
    pub(super) access: bool,
    /// Do not start lines with the name of their node.
    #[arg(long)]
    pub(super) no_prefix: bool,
}

impl Logs {
    pub(super) const fn shows_times(&self) -> bool {
        self.timestamps || self.local
    }

    /// The filter that takes the place of the query's own, if lines around the matches are wanted.
    pub(super) fn surroundings(&self, separates: bool) -> Option<Surroundings> {
        let pattern = regex::Regex::new(self.grep.as_deref()?).ok()?;
        Some(Surroundings::new(pattern, self.context?.into(), separates))
    }

    pub fn query(&self, is_single: bool) -> LogQuery {
        let is_limited = is_single && self.since.is_none() && self.grep.is_none();
        let tail = self.lines.or(is_limited.then_some(LINES_OF_ONE));
        let mut query = LogQuery::default();
        (query.subjects, query.grep) = (self.subjects.clone(), self.grep.clone());
        query.tail = tail.filter(|lines| *lines != usize::MAX);
        query.since = self.since.map(Timestamp::as_microsecond);
        (query.follow, query.previous) = (self.follow, self.previous);
        query.by_source = is_single && !self.shows_times();
        query
    }
}

fn lines(text: &str) -> Result<usize, &'static str> {
    let count = if text == "all" { Ok(usize::MAX) } else { text.parse() };
    count.map_err(|_bad| "expected a number of lines, or `all`")
}

fn pattern(text: &str) -> Result<String, String> {
    regex::Regex::new(text).map(|_| text.to_owned()).map_err(|error| {
        let error = error.to_string();
        let why = error.rsplit("error: ").next().unwrap_or_default();
        format!("{why}; put a backslash before a character to match it literally")
    })
}

fn since(text: &str) -> Result<Timestamp, &'static str> {
    time(text.trim(), &tui_session::remote_command::now())
        .ok_or("expected a duration such as 10m, or a time such as 09:30 or 2026-01-31T09:30:00Z")
}
