//! Version 2 runs: identity without a UUID, overlays and variables, live edits, rolling restarts.

mod files;
mod identity;
mod live_edits;
mod overlays;
mod site;
