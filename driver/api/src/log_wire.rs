//! The query and the response lines of `GET /v1/logs`.

use std::{borrow::Cow, fmt::Write as _};

use executor_logs::{LogNotice, LogOrigin, LogQuery};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LogParameters {
    /// Separated by commas.
    subjects: String,
    tail: Option<usize>,
    since: Option<i64>,
    follow: bool,
    previous: bool,
    grep: Option<String>,
    by_source: bool,
}

impl From<LogParameters> for LogQuery {
    fn from(given: LogParameters) -> Self {
        let mut query = Self::default();
        query.subjects = given.subjects.split_terminator(',').map(str::to_owned).collect();
        (query.tail, query.since, query.grep) = (given.tail, given.since, given.grep);
        (query.follow, query.previous, query.by_source) =
            (given.follow, given.previous, given.by_source);
        query
    }
}

/// The path that asks for `query`.
pub(super) fn path(query: &LogQuery) -> String {
    let LogQuery { follow, previous, by_source, .. } = query;
    let mut path = format!("/v1/logs?follow={follow}&previous={previous}&by_source={by_source}");
    for (name, value) in [
        ("subjects", Some(query.subjects.join(","))),
        ("tail", query.tail.map(|it| it.to_string())),
        ("since", query.since.map(|it| it.to_string())),
        ("grep", query.grep.clone()),
    ] {
        let Some(value) = value else { continue };
        path.extend(["&", name, "="]);
        value.bytes().try_for_each(|byte| write!(path, "%{byte:02x}")).unwrap_or_default();
    }
    path
}

/// One line of the response.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum LogMessage<'a> {
    /// One or more lines that were written at one time.
    Lines {
        time: i64,
        #[serde(flatten)]
        origin: Cow<'a, LogOrigin>,
        text: Cow<'a, str>,
    },
    Notice(Cow<'a, LogNotice>),
    /// Everything was sent. A stream that follows never has this.
    End,
    /// A heartbeat, or a type from a later release.
    #[serde(other)]
    Alive,
}
