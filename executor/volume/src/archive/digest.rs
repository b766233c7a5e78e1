//! A reader or writer that computes the digest of its bytes, and can be cancelled.

use std::{
    io::{self, Read, Write},
    sync::atomic::{AtomicBool, Ordering},
};

use ring::digest::{Context, SHA256};

/// The size of the buffers between archives and files.
pub(super) const BUFFER: usize = 256 * 1024;

pub(super) struct Digesting<'a, T> {
    inner: T,
    /// On a CPU without SHA instructions, ring is about twice as fast as the `sha2` crate.
    pub(super) hasher: Context,
    cancelled: &'a AtomicBool,
}

impl<'a, T> Digesting<'a, T> {
    pub(super) fn new(inner: T, cancelled: &'a AtomicBool) -> Self {
        Self { inner, hasher: Context::new(&SHA256), cancelled }
    }

    /// The SHA-256 of the bytes so far, in hexadecimal.
    pub(super) fn digest(&self) -> String {
        hex::encode(self.hasher.clone().finish())
    }

    fn check(&self) -> io::Result<()> {
        // Not of kind `Interrupted`, which callers retry.
        if self.cancelled.load(Ordering::Relaxed) {
            Err(io::Error::other("interrupted"))
        } else {
            Ok(())
        }
    }
}

impl<T: Read> Read for Digesting<'_, T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.check()?;
        let count = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        Ok(count)
    }
}

impl<T: Write> Write for Digesting<'_, T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.check()?;
        let count = self.inner.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
