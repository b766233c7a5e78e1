//! `levelhead journal verify`: checks a journal or a backup for corruption.

use std::path::Path;

use checkpoint::sqlite::maintenance::{
    finding::Integrity,
    verify::{self, Report},
};
use driver_sections::ProviderRegistry;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    journal_error::{integrity_failure, read_failure, repair_commands},
    print,
};

use super::{
    etcd::{
        access::{EtcdRun, warn_of_copy},
        resync::nothing_stored,
        scratch::Scratch,
    },
    location::JournalLocation,
};

/// This command, which must not be suggested as the fix for its own failure.
const ITSELF: &str = "levelhead journal verify";

pub(crate) fn journal(journal: &JournalLocation, catalogue: &ProviderRegistry) -> Outcome {
    let hint = "restore a backup with `levelhead journal restore BACKUP`";
    let checked = match EtcdRun::of(journal, catalogue) {
        Ok(Some(run)) => check_etcd(&run, journal),
        Ok(None) => check_journal(journal),
        Err(failure) => {
            warn_of_copy(&failure);
            check_journal(journal)
        }
    };
    checked.map_err(|failure| with_hint(failure, hint))
}

pub(crate) fn backup(file: &Path, json: bool) -> Outcome {
    check_backup(file, json).map_err(|failure| with_hint(failure, "use another backup"))
}

fn with_hint(failure: Failure, hint: &str) -> Failure {
    // tidy: reads suggested commands, to leave out this one
    let is_circular = failure.hint.as_ref().is_none_or(|hint| hint.contains(ITSELF));
    if failure.exit == Exit::Journal && is_circular { failure.hint(hint) } else { failure }
}

fn check_journal(journal: &JournalLocation) -> Outcome {
    // tidy: reads suggested commands, to leave out this one
    let report = verify::journal(journal.paths.dir()).map_err(read_failure)?;
    show(&report, journal.global.json)?;
    match report.integrity {
        Integrity::Healthy => Ok(Exit::Done),
        Integrity::Degraded => {
            print::note(
                "a driver can still use it: the damage affects only history or puts its subject on hold",
            );
            print::note(format!("to see what can be repaired: {}", journal.command("repair")));
            Ok(Exit::NotConverged)
        }
        Integrity::Unrecoverable => {
            let mut details = repair_commands(&journal.paths.journal());
            details.retain(|line| !line.contains(ITSELF));
            Err(Failure { details, ..integrity_failure(&report) })
        }
    }
}

/// Checks a new download, which is what any successor would get, and then this machine's copy.
fn check_etcd(run: &EtcdRun, journal: &JournalLocation) -> Outcome {
    let scratch = Scratch::new(&journal.paths)?;
    if !run.cluster.download_to(scratch.dir())? {
        return Err(nothing_stored(run, journal));
    }
    let stored = verify::journal(scratch.dir()).map_err(read_failure)?;
    let stored = Report { file: run.name().into(), ..stored };
    show(&stored, journal.global.json)?;
    match stored.integrity {
        Integrity::Healthy => {}
        Integrity::Degraded => return Ok(Exit::NotConverged),
        Integrity::Unrecoverable => return Err(integrity_failure(&stored)),
    }
    run.cluster.catch_up()?;
    let copy = verify::journal(journal.paths.dir()).map_err(read_failure)?;
    if copy.integrity == Integrity::Healthy {
        return Ok(Exit::Done);
    }
    let message = format!("this machine's copy {} is damaged", copy.file.display());
    Err(Failure { message, ..integrity_failure(&copy) }.hint(journal.command("resync")))
}

fn check_backup(file: &Path, json: bool) -> Outcome {
    let report = verify::backup(file).map_err(read_failure)?;
    show(&report, json)?;
    match report.integrity {
        Integrity::Healthy => Ok(Exit::Done),
        Integrity::Degraded => Ok(Exit::NotConverged),
        Integrity::Unrecoverable => Err(integrity_failure(&report)),
    }
}

fn show(report: &Report, json: bool) -> Result<(), Failure> {
    if json {
        return print::json(report);
    }
    print::line(format!("{} is {}", report.file.display(), report.integrity.as_str()));
    if let Some(manifest) = &report.manifest {
        let rows: Vec<String> =
            manifest.rows.iter().map(|(table, n)| format!("{table} {n}")).collect();
        print::line(format!(
            "run {} ({})  schema {}  term {}  change {}",
            manifest.name, manifest.run, manifest.schema, manifest.fence, manifest.generation
        ));
        print::line(format!("rows: {}", rows.join(", ")));
        print::line(format!("sha256 {}", manifest.sha256));
    }
    for found in &report.findings {
        let word = found.integrity.as_str();
        print::line(format!("{word:<14} {:<10} {:<12} {}", found.place, found.key, found.what));
    }
    Ok(())
}
