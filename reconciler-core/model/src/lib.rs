//! Internal: the part of the core that the journal and the providers use.
//!
//! They depend on this crate instead of the facade, so an edit to a rule or a plan does not rebuild
//! them. It adds what they store or carry out to the modules of the two layers below.
//!
//! May depend on: `reconciler-spec`, `reconciler-state`.
#![no_std]
#![deny(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

extern crate alloc;

pub mod cost;
pub mod drift;
pub mod gateways;
pub mod image;
#[doc(hidden)]
pub mod job;
#[doc(hidden)]
pub mod leadership;
pub mod ownership;
pub mod routing;
pub mod standing_order;

use reconciler_spec::money;
pub use reconciler_spec::{
    canonical, checkpoint, desired, durable, effect, hold, id, limits, redact, resource, supply,
    time, util::tree,
};
pub use reconciler_state::{certificate, fold, observed, run_record, saga};

pub mod release {
    //! The code and the values of a release.

    pub use reconciler_spec::desired::settings::{
        code::{BUILT_REGISTRY, Install},
        releases::{FileCounts, KEPT, KeptVariable, Offer, ValuesInUse},
    };
}
