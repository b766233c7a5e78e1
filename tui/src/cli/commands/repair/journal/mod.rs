//! `levelhead journal`, with one file per subcommand.

mod args;
mod backup;
mod compact;
mod etcd;
mod inspect;
mod location;
mod rebuild;
mod replace;
mod run;
mod verify;

pub(crate) use args::JournalVerb;
pub(crate) use run::run;
