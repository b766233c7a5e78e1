//! Remembers the machines that failed to boot, so that they are not rented again for a day.
//!
//! Each has a document that is named after its id and holds the reason.

use std::{collections::BTreeMap, path::Path, time::Duration};

use executor_util::documents::{Document, Documents};
use reconciler_model::tree::CollectTree as _;

const AVOID_FOR: Duration = Duration::from_hours(24);

#[derive(Debug)]
pub(super) struct Avoided(Documents);

impl Avoided {
    pub(super) fn new(state_dir: &Path) -> Self {
        Self(Documents::of(state_dir).folder("avoided"))
    }

    pub(super) fn add(&self, machine: u64, why: &str) {
        let new = (machine.to_string(), Some(why.as_bytes().to_vec()));
        let added = self.0.submit(move |documents| {
            let old = documents.list().into_iter().flatten().filter(|known| !is_recent(known));
            documents.write(old.map(|known| (known.name, None)).chain([new])).inspect_err(|error| {
                tracing::warn!(machine, %error, "cannot record a machine that failed to boot");
            })
        });
        added.detach();
    }

    /// The machines to avoid at present, with the reasons.
    pub(super) async fn read(&self) -> BTreeMap<u64, String> {
        self.0.flush().await;
        let recent = self.0.list().into_iter().flatten().filter(is_recent);
        let entry =
            |it: Document| Some((it.name.parse().ok()?, String::from_utf8(it.content).ok()?));
        recent.filter_map(entry).collect_tree()
    }
}

fn is_recent(document: &Document) -> bool {
    document.modified.elapsed().unwrap_or_default() < AVOID_FOR
}
