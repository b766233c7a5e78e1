//! Dispatches the subcommands of `levelhead journal`.

use super::{
    args::JournalVerb, backup, compact, inspect, location::JournalLocation, replace, verify,
};
use crate::cli::{args::global::Global, output::exit::Outcome};

pub(crate) fn run(verb: JournalVerb, global: &Global) -> Outcome {
    let find = |at| JournalLocation::find(at, global);
    match verb {
        JournalVerb::Verify { backup: Some(file), at: _ } => verify::backup(&file, global.json),
        JournalVerb::Verify { backup: None, at } => verify::journal(&find(at)?),
        JournalVerb::Backup { target, at } => backup::run(&find(at)?, &target),
        JournalVerb::Restore { backup, how, at } => {
            replace::restore(&find(at)?, &backup, how.confirm)
        }
        JournalVerb::Quarantine { how, at } => replace::quarantine(&find(at)?, how.confirm),
        JournalVerb::Compact { older_than, keep, backup, how, at } => {
            compact::run(&find(at)?, &compact::Scope { older_than, keep, backup }, how.confirm)
        }
        JournalVerb::Export { target, at } => inspect::export(&find(at)?, target.as_deref()),
        JournalVerb::Inspect { what, limit, at } => inspect::run(&find(at)?, &what, limit),
    }
}
