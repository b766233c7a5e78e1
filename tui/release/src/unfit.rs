//! The reasons for which a source or a build context must not be shipped.

use std::path::PathBuf;

use driver_protocol::Refusal;
use reconciler_core::hazard::Hazard;
use tui_session::{
    context::Context,
    output::{exit::Failure, print},
};

use crate::folder::list;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Unfit {
    /// `rules` are the lines of `ignore_file` that leave the `files` out.
    Private {
        files: Vec<PathBuf>,
        ignore_file: String,
        rules: Vec<String>,
    },
    UnfetchedSubmodules(Vec<PathBuf>),
    LfsPointers(Vec<PathBuf>),
    /// Relative links that leave the folder, and so lead nowhere in a release.
    BrokenLinks(Vec<PathBuf>),
}

impl Unfit {
    const fn hazard(&self) -> Hazard {
        match self {
            Self::Private { .. } => Hazard::PrivateFile,
            Self::UnfetchedSubmodules(_) | Self::LfsPointers(_) | Self::BrokenLinks(_) => {
                Hazard::IncompleteSource
            }
        }
    }

    /// `subject` names the folder.
    fn refusal(&self, subject: &str) -> Refusal {
        let (kind, files, advice, next_step) = match self {
            Self::Private { files, ignore_file, rules } => {
                let mut advice = vec![format!("to leave them out, add this to {ignore_file}:")];
                advice.extend(rules.iter().map(|rule| format!("  {rule}")));
                advice.push("to send one on purpose, start its line with `!`".to_owned());
                ("private files", files, advice, "add those lines, and run `levelhead up`")
            }
            Self::UnfetchedSubmodules(folders) => {
                let next_step = "run `git submodule update --init --recursive`";
                ("submodules that are not fetched", folders, Vec::new(), next_step)
            }
            Self::LfsPointers(files) => {
                ("Git LFS pointers in place of files", files, Vec::new(), "run `git lfs pull`")
            }
            Self::BrokenLinks(links) => {
                let next_step =
                    "ship a folder that has their targets, or name them in .levelheadignore";
                ("links to files that are not sent", links, Vec::new(), next_step)
            }
        };
        let message = format!("{subject} has {kind}: {}", list(files).unwrap_or_default());
        Refusal::hazard(self.hazard(), message, advice, next_step)
    }
}

/// Refuses the first of `found` that the user has not allowed. `dev` is never refused, and only names them.
pub(crate) fn check(context: &Context, subject: &str, found: &[Unfit]) -> Result<(), Failure> {
    for unfit in found.iter().filter(|unfit| !context.config.allows(unfit.hazard())) {
        let refusal = unfit.refusal(subject);
        if !context.config.inputs.is_development {
            return Err(refusal.into());
        }
        print::note(format!("{}, so `up` would refuse it", refusal.message));
    }
    Ok(())
}
