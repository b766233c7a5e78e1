//! Names the files and documents that a provider keeps about its hosts.

use std::{fs::DirBuilder, io, os::unix::fs::DirBuilderExt as _, path::Path};

use sha2::{Digest as _, Sha256};

/// A file name that stands for `text`.
pub(crate) fn short_name(text: &str) -> String {
    hex::encode(Sha256::digest(text)).chars().take(16).collect()
}

/// Creates a directory that only this user can enter. Its sockets give access to hosts.
pub(super) fn create_private(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}
