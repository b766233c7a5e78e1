//! Claiming orphans, and migrating groups between providers.

mod migrate;
mod orphans;
mod support;
