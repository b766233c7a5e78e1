//! Internal: replicates the journal through etcd, for several drivers.
//!
//! The elected leader writes a log there, which each copy of the journal follows.
//!
//! May depend on: `checkpoint-journal`, `checkpoint-os`, `checkpoint-sqlite`, `reconciler-model`.
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

pub mod etcd;

use checkpoint_journal::{model, store};
use checkpoint_sqlite::{self as sqlite, local};
