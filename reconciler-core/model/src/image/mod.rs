//! Decides which images are protected, and which may be pruned.

mod lease;
mod stored;

pub use lease::{ImageLease, LeaseReason, leases};
pub use stored::{ImageOrigin, Kept, StoredImage, prune_hash};
