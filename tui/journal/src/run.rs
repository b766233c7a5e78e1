//! Dispatches the subcommands of `levelhead journal`.

use driver_sections::ProviderRegistry;
use tui_session::{
    args::global::Global,
    output::exit::{Failure, Outcome},
};

use super::{
    args::{JournalFlags, JournalVerb},
    backup, compact, documents,
    etcd::{
        accept,
        access::{EtcdRun, refresh},
        migrate, resync,
    },
    inspect,
    location::JournalLocation,
    rebuild, replace, verify,
};

pub fn run(verb: JournalVerb, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let on = |at: JournalFlags, command: &dyn Fn(&JournalLocation) -> Outcome| {
        let journal = JournalLocation::find(at, global)?;
        command(&journal).map_err(|failure: Failure| journal.complete(failure))
    };
    let read = |at, command: &dyn Fn(&JournalLocation) -> Outcome| {
        on(at, &|it| refresh(it, catalogue).and_then(|()| command(it)))
    };
    let write = |at, command: &dyn Fn(&JournalLocation, Option<&EtcdRun>) -> Outcome| {
        on(at, &|it| command(it, EtcdRun::of(it, catalogue)?.as_ref()))
    };
    match verb {
        JournalVerb::Verify { backup: Some(file), at: _ } => verify::backup(&file, global.json),
        JournalVerb::Verify { backup: None, at } => on(at, &|it| verify::journal(it, catalogue)),
        JournalVerb::Backup { target, at } => read(at, &|it| backup::run(it, catalogue, &target)),
        JournalVerb::Restore { backup, how, at } => {
            write(at, &|it, etcd| replace::restore(it, catalogue, etcd, &backup, how.confirm))
        }
        JournalVerb::Quarantine { how, at } => {
            write(at, &|it, etcd| replace::quarantine(it, etcd, how.confirm))
        }
        JournalVerb::Repair { how, at } => {
            write(at, &|it, etcd| rebuild::run(it, etcd, how.confirm))
        }
        JournalVerb::Compact { older_than, keep, backup, how, at } => {
            let scope = compact::Scope { older_than, keep, backup };
            write(at, &|it, etcd| compact::run(it, etcd, &scope, how.confirm))
        }
        JournalVerb::Move { to, at } => on(at, &|it| migrate::run(it, catalogue, to)),
        JournalVerb::AcceptRestore { how, at } => {
            on(at, &|it| accept::run(it, &EtcdRun::required(it, catalogue)?, how.confirm))
        }
        JournalVerb::Resync { at } => {
            on(at, &|it| resync::run(it, &EtcdRun::required(it, catalogue)?))
        }
        JournalVerb::Forget { name, at } => {
            write(at, &|it, etcd| documents::forget(it, etcd, &name))
        }
        JournalVerb::Export { target, at } => {
            read(at, &|it| inspect::export(it, target.as_deref()))
        }
        JournalVerb::Inspect { what, limit, at } => read(at, &|it| inspect::run(it, &what, limit)),
    }
}
