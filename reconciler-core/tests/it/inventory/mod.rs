//! Provider listings: missing leases, orphans and resources that reappear.

mod listings;
mod orphan_revision;
mod orphan_tracking;
mod orphans;
mod provider_recovery;
mod reappeared;
mod running_workload;
mod superseded;
mod unconfirmed;
