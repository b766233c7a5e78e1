//! Compatibility with the releases, checked against files that their binaries made.
//!
//! In `7a3f68c/`, `run.tar.gz` holds a state directory, a backup and the machines of `cloud.py`, after `up`,
//! `scale api=3` and `stop idle` on `cluster.toml`. `status.json` and `events.jsonl` are what the release printed about
//! that run. Never regenerate them. `scenarios.rs` describes the later releases.

mod fixtures;
mod interface;
#[cfg(all(feature = "docker", feature = "kubernetes", feature = "vast"))]
mod scenarios;
mod stored;
