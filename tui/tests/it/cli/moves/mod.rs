//! Claiming orphans, and migrating groups between providers.

#[cfg(all(feature = "kubernetes", feature = "vast"))]
mod defaults;
mod migrate;
mod orphans;
mod support;
