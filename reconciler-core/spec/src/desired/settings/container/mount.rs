//! The mounts of a container other than declared volumes.

use alloc::{borrow::ToOwned, string::String, vec::Vec};

use super::words;

/// What is mounted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MountSource {
    /// A path on the engine's machine, as written. A relative one starts at the file's directory.
    Bind(String),
    /// A file system in memory.
    Tmpfs,
    /// A volume that belongs to the slot, like a `VOLUME` of the image.
    SlotData,
}

/// One entry of `boot.mounts`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContainerMount {
    /// What is mounted.
    pub source: MountSource,
    /// Mount options as the engine spells them, such as `ro` or `size=1024`.
    pub options: Vec<String>,
}

impl ContainerMount {
    /// A mount with these options.
    pub const fn new(source: MountSource, options: Vec<String>) -> Self {
        Self { source, options }
    }

    #[doc(hidden)]
    pub fn is_read_only(&self) -> bool {
        self.options.iter().any(|option| option == "ro")
    }

    pub(super) fn stored(&self) -> String {
        let head: &[&str] = match &self.source {
            MountSource::Bind(source) => &["bind", source],
            MountSource::Tmpfs => &["tmpfs"],
            MountSource::SlotData => &["data"],
        };
        words::join(head.iter().copied().chain(self.options.iter().map(String::as_str)))
    }

    pub(super) fn from_stored((path, text): (&str, &str)) -> Option<(String, Self)> {
        let mut words = words::split(text).into_iter();
        let source = match words.next()?.as_str() {
            "bind" => MountSource::Bind(words.next()?),
            "tmpfs" => MountSource::Tmpfs,
            _ => MountSource::SlotData,
        };
        Some((path.to_owned(), Self { source, options: words.collect() }))
    }
}
