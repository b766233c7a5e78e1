//! Finds the log files of nodes and reads their last lines.
//!
//! The shim writes and rotates the files, even while no driver runs.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use executor_logs::without_escapes;
use executor_output::{Archive, SETUP_LOG, begins_within_a_line, older};
use executor_secret::{
    Needles, Secrets,
    redact::log_tail::{clean, lines},
};
use reconciler_model::{desired::HookPoint, id::LogicalNodeId, redact::Redacted};

use crate::lease::files::{LeaseDir, STREAMS, hook_log_name, parse_lease_name};

/// The number of bytes to read from the end of a file.
const TAIL_READ: u64 = 32 * 1024;

/// Every output file of a slot: the archived attempts, then its leases, each rotated file before
/// its successor.
pub(crate) fn log_paths(state_dir: &Path, slot: &LogicalNodeId) -> Vec<PathBuf> {
    let prefix = format!("{slot}.");
    let lease = |entry: fs::DirEntry| {
        let name = entry.file_name();
        let (other, ordinal) =
            parse_lease_name(name.to_str().filter(|it| it.starts_with(&prefix))?)?;
        (other == *slot).then(|| (ordinal, entry.path()))
    };
    let entries = fs::read_dir(state_dir).into_iter().flatten().flatten();
    let mut leases: Vec<_> = entries.filter_map(lease).collect();
    leases.sort_unstable();
    let names = log_names();
    let logs = leases.iter().flat_map(|(_, dir)| names.iter().map(|name| dir.join(name)));
    let mut paths = Archive::new(state_dir, slot).paths();
    let setup = setup_log_dir(state_dir, slot).join(SETUP_LOG);
    let logs = [setup].into_iter().chain(logs.flat_map(|log| [older(&log), log]));
    paths.extend(logs.filter(|path| path.is_file()));
    paths
}

/// The directory with the output of the last `boot.setup` that ran for `slot`.
pub(crate) fn setup_log_dir(state_dir: &Path, slot: &LogicalNodeId) -> PathBuf {
    state_dir.join("source/logs").join(slot.to_string())
}

/// The names of a lease's output files, without their rotated parts.
pub(crate) fn log_names() -> Vec<String> {
    let names = STREAMS.into_iter().chain(["verify.log"]).map(str::to_owned);
    names.chain(HookPoint::ALL.map(hook_log_name)).collect()
}

/// The last lines of a workload's standard error, or of its standard output if the former is empty.
pub(crate) fn tail(dir: &LeaseDir, secrets: &Secrets) -> Redacted {
    let errors = tail_of(&dir.file("stderr.log"), secrets);
    if errors.as_str().trim().is_empty() {
        return tail_of(&dir.file("stdout.log"), secrets);
    }
    errors
}

/// The last lines of one file, redacted. Empty if it cannot be read.
pub(crate) fn tail_of(path: &Path, secrets: &Secrets) -> Redacted {
    let needles = secrets.needles();
    match last_part(path, &needles) {
        // The file may have been rotated just before the last line.
        Ok((text, true)) => match last_part(&older(path), &needles) {
            Ok((before, whole)) => {
                let before = lines(&before, whole).into_iter().map(|line| format!("{line}\n"));
                clean(&(before.collect::<String>() + &text), true)
            }
            Err(_none) => clean(&text, true),
        },
        Ok((text, false)) => clean(&text, false),
        Err(error) => {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(path = %path.display(), %error, "cannot read the last lines of an output file");
            }
            Redacted::default()
        }
    }
}

/// The redacted end of a file, and whether that is the whole file.
///
/// Reads extra bytes, so that a secret that starts before the returned part is still recognised.
fn last_part(path: &Path, needles: &Needles) -> io::Result<(String, bool)> {
    let most = TAIL_READ.saturating_add(u64::try_from(needles.max_span()).unwrap_or(u64::MAX));
    let mut file: File = OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW).open(path)?;
    let len = file.metadata()?.len();
    let start = len.saturating_sub(most);
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(most).read_to_end(&mut bytes)?;
    let mut text = String::from_utf8_lossy(&bytes).into_owned();
    let rotated = if start == 0 { begins_within_a_line(path) } else { None };
    // A rotated part may itself begin within a line.
    let is_part = start == 0 && path.extension().is_some_and(|extension| extension == "1");
    if rotated.is_some() || is_part {
        needles.redact_remainder(&mut text);
    }
    let mut text = needles.cleaned(&text);
    if text.contains('\u{1b}') {
        // Highlighting can put a change of colour inside a secret.
        text = needles.cleaned(&without_escapes(&text));
    }
    let surplus = u64::try_from(text.len()).unwrap_or(u64::MAX).saturating_sub(TAIL_READ);
    let mut cut = usize::try_from(surplus).unwrap_or(0);
    while !text.is_char_boundary(cut) {
        cut = cut.saturating_add(1);
    }
    text.drain(..cut);
    Ok((text, start == 0 && cut == 0 && !is_part && rotated != Some(true)))
}
