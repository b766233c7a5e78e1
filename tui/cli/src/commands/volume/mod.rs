//! `levelhead volume`, with one file per subcommand.

mod args;
mod delete;
mod known;
mod list;
mod restore;
mod run;
mod save;
mod target;

pub(crate) use args::VolumeVerb;
pub(crate) use known::note_snapshots;
pub(crate) use run::run;
pub(crate) use save::size;
