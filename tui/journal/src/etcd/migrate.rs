//! `levelhead journal move`: moves the journal between `SQLite` and etcd.

use checkpoint::{
    etcd::{EtcdError, Location, location},
    read_journal,
    sqlite::maintenance::{finding::Integrity, verify},
    store::OpenError,
};
use driver_sections::ProviderRegistry;
use serde_json::json;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    journal_error::{integrity_failure, read_failure},
    print,
};

use super::{access::EtcdRun, credentials, scratch::Scratch};
use crate::{args::StoreName, location::JournalLocation};

pub(crate) fn run(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
    to: StoreName,
) -> Outcome {
    let here = location(journal.paths.dir()).map_err(read_failure)?;
    let (store, place, next) = match to {
        StoreName::Etcd => {
            let run = EtcdRun::required(journal, catalogue)?;
            to_etcd(&run, &here, journal)?;
            let start = run.context.command("driver");
            ("etcd", run.name(), format!("run `{start}` here and on each standby machine"))
        }
        StoreName::Sqlite => {
            let run = EtcdRun::configured(journal, catalogue)?;
            if here != Location::Sqlite {
                to_sqlite(&run, journal)?;
            }
            let start = format!("run `{}` on this machine", run.context.command("driver"));
            let edit = if run.is_chosen() { "set `store.kind = \"sqlite\"`, then " } else { "" };
            ("sqlite", journal.paths.journal().display().to_string(), format!("{edit}{start}"))
        }
    };
    let is_on_server = tui_session::remote_command::current().is_some();
    let next = if is_on_server {
        format!("with `store.kind = \"{store}\"`, run `levelhead up`")
    } else {
        next
    };
    if journal.global.json {
        print::json(&json!({"store": store, "journal": place}))?;
    } else {
        print::line(format!("the journal is now in {place}; no node was touched"));
        print::note(format!("next: {next}"));
    }
    Ok(Exit::Done)
}

fn to_etcd(run: &EtcdRun, here: &Location, journal: &JournalLocation) -> Result<(), Failure> {
    // Otherwise an earlier move has come that far, and only needs finishing.
    let is_new = !matches!(here, Location::Etcd(_));
    if is_new {
        if let Err(error @ OpenError::OlderSchema { .. }) = read_journal(journal.paths.dir()) {
            let up = run.context.command("up");
            let hint = format!("with `store.kind = \"sqlite\"`, `{up}` migrates it");
            return Err(read_failure(error).hint(hint));
        }
        check_sound(run)?;
        let compact = journal.command("compact --older-than 0s --keep 1");
        credentials::check(journal.paths.dir()).map_err(|failure| {
            failure.hint(format!(
                "with `store.kind = \"sqlite\"`, move it to `secret_env`, then run `{}`, `{}` and \
                 `{compact}`",
                run.context.command("up"),
                // Compaction keeps the newest operation, which has the spec that it replaced.
                run.context.command("restart --rolling GROUP"),
            ))
        })?;
    }
    let leadership = run.lead()?;
    if is_new {
        if run.cluster.holds_journal()? {
            let resync = journal.command("resync");
            return Err(Failure::from(EtcdError::Occupied).hint(format!(
                "choose another `store.prefix`, or use the journal in etcd with `{resync}`"
            )));
        }
        // This goes first, so that the first driver finds all that it needs.
        run.files().upload(&leadership)?;
    }
    Ok(leadership.move_to_etcd()?)
}

fn to_sqlite(run: &EtcdRun, journal: &JournalLocation) -> Result<(), Failure> {
    let leadership = run.lead()?;
    if run.cluster.holds_journal()? {
        run.cluster.catch_up()?;
        // The copy becomes the only journal, so it must not have damage of its own.
        if check_sound(run)? != Integrity::Healthy && is_healthy_in_etcd(run, journal)? {
            let text = "this machine's copy is damaged, and the journal in etcd is not";
            return Err(Failure::new(Exit::Journal, text).hint(journal.command("resync")));
        }
        run.files().download()?;
    }
    Ok(leadership.move_to_sqlite()?)
}

fn is_healthy_in_etcd(run: &EtcdRun, journal: &JournalLocation) -> Result<bool, Failure> {
    let scratch = Scratch::new(&journal.paths)?;
    run.cluster.download_to(scratch.dir())?;
    Ok(verify::journal(scratch.dir()).map_err(read_failure)?.integrity == Integrity::Healthy)
}

/// Fails if a driver could not use the local journal.
fn check_sound(run: &EtcdRun) -> Result<Integrity, Failure> {
    let report = verify::journal(run.cluster.paths().dir()).map_err(read_failure)?;
    match report.integrity {
        Integrity::Healthy | Integrity::Degraded => Ok(report.integrity),
        Integrity::Unrecoverable => Err(integrity_failure(&report)),
    }
}
