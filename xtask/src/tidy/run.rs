//! Runs every tidy rule.

use anyhow::Result;

use super::{banned_code, banned_text, cycles, files, guarantees, layout, linux_only, own_text};
use crate::{finding, shell::Shell};

pub(crate) fn run(shell: &Shell) -> Result<()> {
    let files = files::read(shell)?;
    let rules = [
        layout::check,
        banned_text::check,
        banned_code::check,
        cycles::check,
        own_text::check,
        linux_only::check,
        guarantees::check,
    ];
    finding::report("tidy", rules.iter().flat_map(|rule| rule(&files)).collect())
}
