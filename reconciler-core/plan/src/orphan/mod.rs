//! Decides which orphans may be destroyed or adopted.
//!
//! Both turn an orphan into an attempt of its slot, which the ordinary rules then delete or keep.
//! Its destruction is therefore journaled, fenced and confirmed like that of any other node.

mod claim;
pub(crate) mod identity;
mod successors;

pub use claim::{Claim, OrphanAction};

pub use crate::{compat::orphan::overdue, fold::run::Obstacle};
