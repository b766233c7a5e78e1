//! Internal: the part of the core that lies below its rules.
//!
//! The journal and the providers depend on this crate instead of the facade, so an edit to a rule or a plan does not rebuild
//! them. It adds what they store or carry out to the modules of the layers below.
//!
//! May depend on: `reconciler-effect`, `reconciler-spec`, `reconciler-state`, `reconciler-value`.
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

pub use reconciler_effect::{checkpoint, durable, effect, resource};
pub use reconciler_spec::desired;
pub use reconciler_spec::supply;
pub use reconciler_state::{certificate, fold, observed, run_record, saga};
use reconciler_value::money;
pub use reconciler_value::{canonical, hazard, hold, id, limits, redact, time, util::tree};

pub mod release {
    //! The code and the values of a release.

    pub use reconciler_spec::desired::settings::{
        code::{BUILT_REGISTRY, Install},
        releases::{FileCounts, KEPT, KeptVariable, Offer, Row, ValuesInUse},
    };
}
