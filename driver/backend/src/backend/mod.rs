//! Ties each provider to the backend on which its leases, volumes and networks were made.
//!
//! A provider can be pointed elsewhere by its options, by `DOCKER_HOST` or by its credentials. The
//! other backend then responds "not found" for nodes that still run. Trusting that would leak those
//! nodes and create them a second time.

mod binding;
mod checks;
mod confirm;
mod gone;
mod guard;
mod guarded;
mod held;
mod machine;
mod record;
mod resources;
mod set;
#[cfg(test)]
mod tests;
mod work;

pub use confirm::{ConfirmedBackend, confirm_provider};
pub use gone::{is_confirmed_gone, unbuilt_provider};
pub use set::{Holdings, ProviderGuards, Providers, check_declared};
