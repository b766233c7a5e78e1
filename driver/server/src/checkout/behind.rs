//! Warns if `up` from this checkout would undo the last release.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use reconciler_core::{
    desired::ClusterShape,
    release::{Release, is_in_effect},
};

/// The warning for the checkout of `who` in `dir`, if one is due.
pub(super) fn warning(live: &ClusterShape, dir: &Path, who: &str) -> Option<String> {
    // A release that was rolled back has nothing left to undo.
    let mut deploys =
        live.origin().releases.list.iter().filter(|release| release.is_plain_deploy());
    let last = deploys.rfind(|release| is_in_effect(live, release))?;
    let Release { number, author, commit, committed_at, .. } = &**last;
    let author = author.to_string();
    let commit = commit.as_ref().map(ToString::to_string);
    // A release from before the driver was on a server names no machine.
    let is_own = author == who || who.rsplit_once('@').is_some_and(|(user, _)| user == author);
    let has = |commit: &str| {
        contains(dir, commit) || committed_at.is_some_and(|time| is_shallow_since(dir, time))
    };
    let why = match doubt(commit.as_deref(), is_own, has)? {
        Doubt::NoGit => "without git, it is unknown whether this folder has".to_owned(),
        Doubt::Behind { commit } => format!("this checkout is behind: it lacks commit {commit} of"),
        Doubt::Uncommitted => "this checkout may lack the uncommitted changes of".to_owned(),
    };
    let author = author.strip_prefix("op:").unwrap_or(&author);
    Some(format!("warning: {why} release {number}, which {author} deployed; this plan may undo it"))
}

/// A reason that the checkout may lack a part of a release.
#[derive(Debug, PartialEq, Eq)]
enum Doubt<'a> {
    NoGit,
    Behind { commit: &'a str },
    Uncommitted,
}

fn doubt(commit: Option<&str>, is_own: bool, contains: impl Fn(&str) -> bool) -> Option<Doubt<'_>> {
    let Some(commit) = commit else {
        return if is_own { None } else { Some(Doubt::NoGit) };
    };
    let base_of_changes = commit.strip_suffix("-dirty");
    if !contains(base_of_changes.unwrap_or(commit)) {
        return Some(Doubt::Behind { commit });
    }
    if base_of_changes.is_some() && !is_own { Some(Doubt::Uncommitted) } else { None }
}

/// True if the history of the checkout has `commit`.
fn contains(dir: &Path, commit: &str) -> bool {
    commit.bytes().all(|byte| byte.is_ascii_hexdigit())
        && git(dir, &["merge-base", "--is-ancestor", commit, "HEAD"]).is_some()
}

/// True if the checkout has too little history to tell, and its commit is not older than `time`.
fn is_shallow_since(dir: &Path, time: u64) -> bool {
    let is_shallow = git(dir, &["rev-parse", "--is-shallow-repository"])
        .and_then(|text| text.trim().parse().ok());
    let own =
        git(dir, &["log", "-1", "--format=%ct"]).and_then(|text| text.trim().parse::<u64>().ok());
    is_shallow == Some(true) && own >= Some(time)
}

/// The output of git, if it succeeds.
pub(super) fn git(dir: &Path, args: &[&str]) -> Option<String> {
    match Command::new("git").args(args).current_dir(dir).stdin(Stdio::null()).output() {
        Ok(output) => {
            output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
        }
        Err(error) => {
            tracing::debug!(%error, "cannot run git");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Doubt, doubt};

    #[test]
    fn a_checkout_is_in_doubt_unless_it_has_all_of_the_last_release() {
        for (commit, is_own, expected) in [
            (Some("aa"), false, None),
            (Some("aa-dirty"), true, None),
            (None, true, None),
            (Some("bb"), true, Some(Doubt::Behind { commit: "bb" })),
            (Some("bb-dirty"), false, Some(Doubt::Behind { commit: "bb-dirty" })),
            (Some("aa-dirty"), false, Some(Doubt::Uncommitted)),
            (None, false, Some(Doubt::NoGit)),
        ] {
            let found = doubt(commit, is_own, |commit| commit == "aa");
            assert_eq!(found, expected, "{commit:?}");
        }
    }
}
