//! Compatibility with release 7a3f68c, checked against files that its binary made. Never regenerate them.
//!
//! `run.tar.gz` holds a state directory, a backup and the machines of `cloud.py`, after `up`, `scale api=3` and
//! `stop idle` on `cluster.toml`. `status.json` and `events.jsonl` are what the release printed about that run.

mod fixtures;
mod interface;
mod stored;
