//! A local Levelhead binary that may be uploaded.

use std::{
    fs::{self, File},
    io::{self, BufReader, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::Mutex,
};

use executor_util::mutex::locked;
use flate2::{Compression, write::GzEncoder};
use ring::digest::{Context, SHA256};

use super::files::short_name;

/// An open binary. It stays the same if its path is replaced.
pub(super) struct Binary {
    pub(super) file: File,
    pub(super) size: u64,
    pub(super) sha256: String,
}

impl Binary {
    /// Opens a binary. Its digest is cached in `cache_dir`. This blocks.
    pub(super) fn open(path: &Path, cache_dir: &Path) -> io::Result<Self> {
        // Many hosts ask at once, and only the first has to read the file.
        static HASHING: Mutex<()> = Mutex::new(());
        let file = File::open(path)?;
        let facts = file.metadata()?;
        let stamp = format!("{:?} ", (facts.dev(), facts.ino(), facts.len(), facts.modified()?));
        let cache = cache_dir.join(format!("{}.sha256", short_name(&path.to_string_lossy())));
        let _hashing = locked(&HASHING);
        let cached = fs::read_to_string(&cache).unwrap_or_default();
        // The cache is not synced, so a power loss may have torn it.
        let is_whole =
            |text: &&str| text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let sha256 = if let Some(known) = cached.strip_prefix(&stamp).filter(is_whole) {
            known.to_owned()
        } else {
            let digest = digest(&file)?;
            drop(fs::write(cache, stamp + &digest));
            digest
        };
        Ok(Self { file, size: facts.len(), sha256 })
    }

    /// Opens its gzip archive at `path`, and writes that first if it is missing. This blocks.
    pub(super) fn compressed(&self, path: &Path) -> io::Result<File> {
        // Many hosts ask at once, and only the first has to compress.
        static COMPRESSING: Mutex<()> = Mutex::new(());
        let _compressing = locked(&COMPRESSING);
        if let Ok(archive) = File::open(path) {
            return Ok(archive);
        }
        let part = path.with_extension(format!("part{}", std::process::id()));
        let write = || {
            let mut encoder = GzEncoder::new(File::create(&part)?, Compression::fast());
            io::copy(&mut BufReader::with_capacity(1 << 20, &self.file), &mut encoder)?;
            encoder.finish()?.sync_all()?;
            let archive = File::open(&part)?;
            fs::rename(&part, path).map(|()| archive)
        };
        let archive = write().inspect_err(|_| drop(fs::remove_file(&part)));
        io::Seek::rewind(&mut &self.file)?;
        archive
    }
}

/// Reads `file` to its end, and rewinds it.
fn digest(mut file: &File) -> io::Result<String> {
    let (mut context, mut buffer) = (Context::new(&SHA256), vec![0; 1 << 20]);
    while let count @ 1.. = file.read(&mut buffer)? {
        context.update(buffer.get(..count).unwrap_or_default());
    }
    io::Seek::rewind(&mut file)?;
    Ok(hex::encode(context.finish()))
}
