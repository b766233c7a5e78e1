//! Simulator tests: invariants hold, runs are deterministic, and seeded bugs are found.

mod bugs;
mod data_tasks;
mod defaults;
mod defects;
mod deploys;
mod handover;
mod lanes;
mod outages;
mod proof;
mod recovery;
mod releases;
mod relocation;
mod scripts;
mod seeds;
mod sites;
mod stories;
mod text;
mod volume_moves;
mod work;
