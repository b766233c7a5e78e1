//! `levelhead volume`, with one file per subcommand.

mod args;
mod list;
mod run;

pub(crate) use args::VolumeVerb;
pub(crate) use run::run;
