//! The counts of answers in the forms that drivers of earlier releases read.
//!
//! They get only the requests that were assigned at random, and the front page. They would roll a release
//! back by the other answers too, which any visitor can fake.

use std::collections::BTreeMap;

use reconciler_model::observed::{
    answers::{Period, Sample, Tally, Update},
    pages::Figures,
};
use serde::{Deserialize, Serialize};

/// The counts for a driver of release 0.1.3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answers {
    pub(crate) update: Option<Update>,
    pub(crate) has_overlapped: bool,
    pub(crate) periods: Vec<Period>,
}

/// [`Figures`], with the fields that a driver of release 0.1.4 requires beside them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentFigures {
    #[serde(flatten)]
    pub figures: Figures,
    #[serde(skip_deserializing)]
    spans: Vec<Span>,
    #[serde(skip_deserializing)]
    has_overlapped: bool,
    #[serde(skip_deserializing)]
    old: BTreeMap<u32, Tally>,
    #[serde(skip_deserializing)]
    old_pages: usize,
    #[serde(skip_deserializing)]
    was_failing: bool,
    #[serde(skip_deserializing)]
    paths: BTreeMap<u32, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Span {
    pages: BTreeMap<u32, Page>,
    has_old_nodes: bool,
    is_disturbed: bool,
    requests: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Page {
    free: Period,
}

impl From<Figures> for SentFigures {
    fn from(figures: Figures) -> Self {
        let span = |sample: &Sample| Span {
            pages: [(0, Page { free: sample.failed })].into(),
            has_old_nodes: true,
            is_disturbed: false,
            requests: sample.failed.new.and(sample.failed.old).requests,
        };
        let mut spans: Vec<_> = figures.samples.iter().map(span).collect();

        // The last span tells that driver whether old nodes still serve.
        let has_old_nodes = figures.has_old_nodes;
        spans.push(Span { has_old_nodes, ..span(&Sample::default()) });
        Self {
            spans,
            has_overlapped: !figures.samples.is_empty(),
            old: BTreeMap::new(),
            old_pages: 0,
            was_failing: false,
            paths: BTreeMap::new(),
            figures,
        }
    }
}
