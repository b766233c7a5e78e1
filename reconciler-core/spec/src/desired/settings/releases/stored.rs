//! Splits the releases from a shape for the journal, which stores each of them once, and joins them again.
#![allow(missing_docs, reason = "internal")]

use alloc::{collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};
use core::mem::take;

use serde::{Deserialize, Serialize};

use super::{Abandoned, KeptShape, Release};
use crate::desired::ClusterShape;

/// A part of the history that has a row of its own.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Row {
    Release(Arc<Release>),
    Shape(Arc<KeptShape>),
    Abandoned(Arc<Abandoned>),
}

impl Row {
    /// Keys sort as the numbers do.
    pub fn key(&self) -> String {
        match self {
            Self::Release(release) => format!("{:020}", release.number),
            Self::Shape(kept) => format!("{:020}/shape", kept.release),
            Self::Abandoned(ended) => format!("{:020}/abandoned", ended.release.number),
        }
    }
}

#[doc(hidden)]
impl ClusterShape {
    /// This shape without its history, and the rows of that.
    pub fn split_history(&self) -> (Self, Vec<Row>) {
        let mut origin = self.origin().clone();
        let releases = &mut origin.releases;
        if releases.list.is_empty() {
            return (self.clone(), Vec::new());
        }

        releases.add_old_form(self);
        releases.order = releases.list.iter().map(|release| release.number).collect();

        // The last one stays, so that an earlier version does not use its number again.
        let older = releases.abandoned.len().saturating_sub(1);
        let mut rows: Vec<_> = releases.abandoned.drain(..older).map(Row::Abandoned).collect();
        rows.extend(take(&mut releases.list).into_iter().map(Row::Release));
        rows.extend(take(&mut releases.shapes).into_iter().map(Row::Shape));
        (self.with_origin(origin), rows)
    }

    /// The reverse of [`Self::split_history`]. `rows` are in the order of their keys.
    #[must_use]
    pub fn join_history(&self, rows: Vec<Row>) -> Self {
        let mut origin = self.origin().clone();
        let releases = &mut origin.releases;

        // An earlier version has written this shape, so any rows are out of date.
        if releases.order.is_empty() {
            return self.with_old_history_adopted();
        }

        // These replace damaged rows, so that the present releases are never lost.
        let mut found = BTreeMap::new();
        for old in take(&mut releases.old_list) {
            let release = old.into_release();
            found.insert(release.number, Arc::new(release));
        }
        releases.old_kept.clear();

        let last_abandoned = take(&mut releases.abandoned);
        for row in rows {
            match row {
                Row::Release(release) => drop(found.insert(release.number, release)),
                Row::Shape(kept) => releases.shapes.push(kept),
                Row::Abandoned(ended) => releases.abandoned.push(ended),
            }
        }
        releases.abandoned.extend(last_abandoned);

        let order = take(&mut releases.order);
        releases.list = order.iter().filter_map(|number| found.remove(number)).collect();
        self.with_origin(origin)
    }
}
