//! Records which file `support create` made, so that `support delete` removes no other.
//!
//! A receipt is on disk before its bundle appears, and is removed after it. An interruption can
//! therefore leave a receipt without a bundle, but never a bundle without a receipt.

use std::{
    fs::{self, File, Metadata},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use checkpoint::local::{Receipt, make_dir, paths::StatePaths};
use driver_controller::system_clock;
use driver_event_loop::providers::StartError;
use reconciler_core::id::RevisionDigest;
use rustix::fs::{Mode, OFlags};
use tui_session::output::{
    exit::{Exit, Failure},
    new_file::NewFile,
};

/// The reason that a file is not deleted.
#[derive(Clone, Copy)]
enum Mismatch {
    Unknown,
    Linked,
    Replaced,
    Changed,
}

impl Mismatch {
    fn refuse(self, path: &Path) -> Failure {
        let (code, why) = match self {
            Self::Unknown => ("unknown", "`support create` did not make it there for this run"),
            Self::Linked => ("linked", "it is a symbolic link, or has another hard link"),
            Self::Replaced => ("replaced", "another file has taken the place of the bundle"),
            Self::Changed => ("changed", "its content changed after it was made"),
        };
        let failure =
            Failure::new(Exit::Refused, format!("not deleting {}: {why}", path.display()))
                .hint("check what the file is, and remove it with `rm` if you do not need it");
        Failure { json: Some(Box::new(serde_json::json!({ "reason": code }))), ..failure }
    }
}

fn resolved(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_empty| path.to_owned());
    let inside = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    inside().as_ref().unwrap_or(&path).to_string_lossy().into_owned()
}

fn sha256(content: &[u8]) -> String {
    RevisionDigest::of(content).to_string()
}

/// Describes the file that will appear at `path`.
pub(super) fn of(path: &Path, file: &Metadata, content: &[u8]) -> Receipt {
    Receipt::new(resolved(path), file, sha256(content), system_clock()())
}

pub(super) fn save(receipt: &Receipt, paths: &StatePaths) -> Result<(), Failure> {
    make_dir(paths.dir())
        .and_then(|()| make_dir(&paths.receipts()))
        .map_err(StartError::Journal)?;
    let text = serde_json::json!(receipt).to_string();
    NewFile::write_whole(&receipt.location(paths), text.as_bytes())
}

/// Removes a receipt. One that stays does no harm, since it matches no file.
pub(super) fn discard(receipt: &Receipt, paths: &StatePaths) {
    drop(fs::remove_file(receipt.location(paths)));
}

/// Deletes the bundle at `path`. Returns false if it was already gone.
pub(super) fn delete(paths: &StatePaths, path: &Path) -> Result<bool, Failure> {
    let (mut receipts, place) = (Receipt::all(paths), resolved(path));
    receipts.retain(|it| it.path == place);
    let deleted = match remove_exactly(path, &receipts) {
        Ok(Ok(())) => true,
        Ok(Err(mismatch)) => return Err(mismatch.refuse(path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound && !receipts.is_empty() => false,
        Err(error) => {
            let text = format!("cannot delete {}: {error}", path.display());
            let hint = "name a file that `support create` made, in a directory that is writable";
            return Err(Failure::new(Exit::Invalid, text).hint(hint));
        }
    };
    for receipt in receipts {
        discard(&receipt, paths);
    }
    Ok(deleted)
}

fn remove_exactly(path: &Path, receipts: &[Receipt]) -> io::Result<Result<(), Mismatch>> {
    let found = fs::symlink_metadata(path)?;
    if found.is_symlink() || (found.is_file() && found.nlink() > 1) {
        return Ok(Err(Mismatch::Linked));
    }
    // A new bundle may get the inode of one that was removed by hand.
    let receipts_of_inode: Vec<_> = receipts.iter().filter(|it| it.is_for(&found)).collect();
    let Some(longest) = receipts_of_inode.iter().map(|it| it.bytes).max() else {
        return Ok(Err(if receipts.is_empty() { Mismatch::Unknown } else { Mismatch::Replaced }));
    };
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let mut content = Vec::new();
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    file.take(longest.saturating_add(1)).read_to_end(&mut content)?;
    let digest = sha256(&content);
    let Some(receipt) = receipts_of_inode.into_iter().find(|it| it.sha256 == digest) else {
        return Ok(Err(Mismatch::Changed));
    };
    // Reading took time, so check that nothing happened to the file meanwhile.
    let now = fs::symlink_metadata(path)?;
    if !receipt.is_for(&now) {
        return Ok(Err(Mismatch::Replaced));
    }
    if (now.ctime(), now.ctime_nsec()) != (found.ctime(), found.ctime_nsec()) {
        return Ok(Err(Mismatch::Changed));
    }
    fs::remove_file(path).map(Ok)
}
