//! Warns if `up` from this checkout would undo the last release.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use reconciler_core::{
    desired::ClusterShape,
    release::{Kind, Release},
};

/// The warning for the checkout of `who` in `dir`, if one is due.
pub(super) fn warning(live: &ClusterShape, dir: &Path, who: &str) -> Option<String> {
    // A release that was rolled back has nothing left to undo.
    let is_live = |release: &Release| {
        let mut steps = release.groups.iter();
        steps.any(|(name, step)| live.group(name).is_some_and(|group| group.revision == step.to))
    };
    let mut deploys = live.origin().releases.list.iter().filter(|it| it.kind == Kind::Deploy);
    let last = deploys.rfind(|release| is_live(release))?;
    let Release { number, author, commit, .. } = &**last;
    let (author, commit) = (author.to_string(), commit.as_ref().map(ToString::to_string));
    // A release from before the driver was on a server names no machine.
    let is_own = author == who || who.rsplit_once('@').is_some_and(|(user, _)| user == author);
    let why = doubt(commit.as_deref(), is_own, |commit| contains(dir, commit))?;
    let author = author.strip_prefix("op:").unwrap_or(&author);
    Some(format!("warning: {why} release {number}, which {author} deployed; this plan may undo it"))
}

fn doubt(commit: Option<&str>, is_own: bool, contains: impl Fn(&str) -> bool) -> Option<String> {
    let Some(commit) = commit else {
        return (!is_own).then(|| "without git, it is unknown whether this folder has".to_owned());
    };
    let clean = commit.strip_suffix("-dirty");
    if !contains(clean.unwrap_or(commit)) {
        return Some(format!("this checkout is behind: it lacks commit {commit} of"));
    }
    let has_changes_of_another = clean.is_some() && !is_own;
    has_changes_of_another.then(|| "this checkout may lack the uncommitted changes of".to_owned())
}

/// True if the history of the checkout has `commit`.
fn contains(dir: &Path, commit: &str) -> bool {
    let mut git = Command::new("git");
    git.args(["merge-base", "--is-ancestor", commit, "HEAD"]).current_dir(dir).stdin(Stdio::null());
    commit.bytes().all(|it| it.is_ascii_hexdigit())
        && git.output().is_ok_and(|it| it.status.success())
}

#[cfg(test)]
mod tests {
    use super::doubt;

    #[test]
    fn a_checkout_is_in_doubt_unless_it_has_all_of_the_last_release() {
        for (commit, is_own, expected) in [
            (Some("aa"), false, None),
            (Some("aa-dirty"), true, None),
            (None, true, None),
            (Some("bb"), true, Some("is behind")),
            (Some("bb-dirty"), false, Some("is behind")),
            (Some("aa-dirty"), false, Some("uncommitted")),
            (None, false, Some("without git")),
        ] {
            let found = doubt(commit, is_own, |commit| commit == "aa");
            assert_eq!(found.is_some(), expected.is_some(), "{commit:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "{commit:?}");
        }
    }
}
