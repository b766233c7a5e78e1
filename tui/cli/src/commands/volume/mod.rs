//! `levelhead volume`, with one file per subcommand.

mod args;
mod delete;
mod known;
mod list;
mod restore;
mod save;
mod target;

pub(crate) use args::VolumeVerb;
pub(crate) use args::run;
pub(crate) use known::note_snapshots;
pub(crate) use save::size;
