//! The files that a node needs on another machine.

use alloc::string::String;

use crate::desired::NodeSpec;

const FILES: &str = "files";
const BASE_DIR: &str = "base_dir";

impl NodeSpec {
    /// The entries of `boot.files` in order, each with the digest of its content.
    pub fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.settings_in(FILES)
    }

    /// The same spec with other files.
    #[must_use]
    pub fn with_files(mut self, files: impl IntoIterator<Item = (String, String)>) -> Self {
        self.set_settings_in(FILES, files);
        self
    }

    /// The directory in which relative paths start, if it is not that of the config file. A host
    /// sets it in its own copy of a spec, to the directory that has the files.
    pub fn base_dir(&self) -> Option<&str> {
        self.setting(BASE_DIR)
    }

    /// The same spec with another base directory.
    #[must_use]
    pub fn with_base_dir(mut self, dir: String) -> Self {
        self.set_setting(BASE_DIR, Some(dir));
        self
    }
}
