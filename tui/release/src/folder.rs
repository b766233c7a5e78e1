//! Lists the folder of `boot.source`, and says how it differs from what a fresh clone would ship.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use executor_source::{
    docker_ignore::Pattern,
    scan::{self, IGNORE_FILE, Listing},
};
use reconciler_core::tree::CollectTree as _;

use crate::{
    git::{self, GitError, Tracked},
    unfit::Unfit,
};

/// The most paths that one remark names.
const NAMED: usize = 8;
const ATTRIBUTES: &str = ".gitattributes";

pub(crate) struct Folder {
    path: PathBuf,
    pub(crate) listing: Listing,
    tracked: Result<Tracked, GitError>,
}

impl Folder {
    pub(crate) fn read(path: PathBuf, excluded: &[PathBuf]) -> io::Result<Self> {
        let mut listing = scan::folder(&path, excluded)?;
        let tracked = Tracked::of(&path);
        if let Ok(tracked) = &tracked {
            listing = listing.with_tracked(&tracked.files, excluded)?;
        }
        if listing.is_empty() {
            return Err(io::Error::other("it has no files that are not ignored"));
        }
        Ok(Self { path, listing, tracked })
    }

    /// The lines to show with a plan. `name` is the folder as the file has it.
    pub(crate) fn remarks(&self, name: &str) -> Vec<String> {
        let mut lines = Vec::new();
        match &self.tracked {
            Ok(tracked) => lines = self.remarks_of_git(name, tracked, &self.untracked()),
            Err(GitError::NoRepository) => {}
            Err(error) => lines.push(format!(
                "warning: source `{name}` lacks any tracked file that .gitignore matches; {error}"
            )),
        }
        if let Some(paths) =
            list(self.listing.outside_links().filter(|link| self.is_absolute(link)))
        {
            lines.push(format!(
                "source `{name}` has links to paths that each machine must have: {paths}"
            ));
        }
        lines
    }

    fn is_absolute(&self, link: &Path) -> bool {
        fs::read_link(self.path.join(link)).is_ok_and(|target| target.is_absolute())
    }

    /// Outside a repository, that is every file.
    fn untracked(&self) -> Vec<&Path> {
        let is_tracked =
            |path| self.tracked.as_ref().is_ok_and(|tracked| tracked.files.contains(path));
        self.listing.paths().filter(|path| !is_tracked(*path)).collect()
    }

    /// The reasons not to ship the folder. `name` is the folder as the file has it.
    pub(crate) fn unfit(&self, name: &str) -> Vec<Unfit> {
        let mut found = Vec::new();
        let root = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        let mut private = self.untracked();
        private
            .retain(|path| scan::is_private(&root, path) && !scan::is_asked_for(&root.join(path)));
        if !private.is_empty() {
            found.push(Unfit::Private {
                rules: private.iter().map(|path| format!("/{}", Pattern::escape(path))).collect(),
                files: private.into_iter().map(Path::to_owned).collect(),
                ignore_file: scan::normalized(&Path::new(name).join(IGNORE_FILE))
                    .display()
                    .to_string(),
            });
        }

        let submodules = self.tracked.iter().flat_map(|tracked| &tracked.unfetched_submodules);
        let missing: Vec<_> = submodules.filter(|path| self.listing.has(path)).cloned().collect();
        if !missing.is_empty() {
            found.push(Unfit::UnfetchedSubmodules(missing));
        }
        found.extend(lfs_pointers(&self.path, self.listing.paths()));

        let leaving = self.listing.outside_links().filter(|link| !self.is_absolute(link));
        let broken: Vec<_> = leaving.map(Path::to_owned).collect();
        if !broken.is_empty() {
            found.push(Unfit::BrokenLinks(broken));
        }
        found
    }

    fn remarks_of_git(&self, name: &str, tracked: &Tracked, untracked: &[&Path]) -> Vec<String> {
        let mut lines = Vec::new();
        match git::uncommitted(&self.path) {
            Ok(mut changed) => {
                changed.retain(|path| self.listing.has(path) || !self.path.join(path).exists());
                if let Some(paths) = list(changed) {
                    lines.push(format!("source `{name}` has uncommitted changes: {paths}"));
                }
            }
            Err(error) => {
                lines.push(format!("source `{name}` may have uncommitted changes; {error}"));
            }
        }
        if let Some(paths) = list(by_folder(untracked, tracked)) {
            lines.push(format!("source `{name}` has untracked files: {paths}"));
        }
        lines
    }
}

/// Those `files` of `root` whose content Git LFS has not fetched.
pub(crate) fn lfs_pointers<'a>(
    root: &Path,
    files: impl Iterator<Item = &'a Path>,
) -> Option<Unfit> {
    // tidy: reads the files of Git LFS
    let files: Vec<_> = files.collect();
    let root = std::path::absolute(root.join(".")).unwrap_or_default();
    let inner = files.iter().filter(|path| path.ends_with(ATTRIBUTES)).map(|path| root.join(path));
    let mut attributes = root.ancestors().map(|folder| folder.join(ATTRIBUTES)).chain(inner);
    if !attributes.any(|path| {
        path.is_file() && fs::read_to_string(path).is_ok_and(|rules| rules.contains("filter=lfs"))
    }) {
        return None;
    }
    let pointers = files.into_iter().filter(|path| {
        let path = root.join(path);
        path.metadata().is_ok_and(|file| file.is_file() && file.len() < 1_024)
            && fs::read(path).is_ok_and(|bytes| bytes.starts_with(b"version https://git-lfs."))
    });
    let pointers: Vec<_> = pointers.map(Path::to_owned).collect();
    (!pointers.is_empty()).then_some(Unfit::LfsPointers(pointers))
}

/// Like `git status`, this names a folder in place of its files if none of them is tracked.
pub(crate) fn by_folder(untracked: &[&Path], tracked: &Tracked) -> BTreeSet<PathBuf> {
    let mut known: BTreeSet<_> =
        tracked.files.iter().flat_map(|path| path.ancestors()).collect_tree();
    known.insert(Path::new(""));
    let shown = |path: &&Path| {
        let folders = path.ancestors().skip(1).take_while(|folder| !known.contains(folder));
        folders.last().map_or_else(|| path.to_path_buf(), |folder| folder.join(""))
    };
    untracked.iter().map(shown).collect_tree()
}

/// `None` without paths.
pub(crate) fn list(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Option<String> {
    let mut paths = paths.into_iter();
    let named = paths.by_ref().take(NAMED).map(|path| path.as_ref().display().to_string());
    let named = named.collect::<Vec<_>>().join(", ");
    match paths.count() {
        0 if named.is_empty() => None,
        0 => Some(named),
        more => Some(format!("{named} and {more} more")),
    }
}

#[cfg(test)]
mod tests {
    use std::{path::Path, process::Command};

    use executor_source::scan::looks_secret;

    use super::{Folder, Unfit};

    /// Runs `script` in the folder `app` of a new repository, and examines that folder.
    fn examine<T>(script: &str, examine: impl Fn(&Folder) -> T) -> T {
        let dir = tempfile::tempdir().unwrap();
        let start = "commit() { git add -f .; git -c user.name=t -c user.email=t@example.com commit -qm x; }
                     git init -q; mkdir app; cd app";
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(format!("{start}\n{script}")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        assert!(shell.current_dir(&dir).status().unwrap().success());
        let app = dir.path().join("app");
        let folder = Folder::read(app.clone(), &[app.join("lib/private")]).unwrap();
        examine(&folder)
    }

    /// Returns the folder's files and remarks.
    fn read(script: &str) -> (String, Vec<String>) {
        examine(script, |folder| {
            let files: Vec<_> = folder.listing.paths().map(Path::to_string_lossy).collect();
            (files.join(" "), folder.remarks("app"))
        })
    }

    #[test]
    fn private_files_are_unfit_until_an_ignore_file_names_them() {
        let script = "echo A=1 > .env.test; commit; mkdir tls node_modules
             pem() { echo \"-----BEGIN $1-----\" > $2; }
             pem 'PRIVATE KEY' tls/site.pem; pem CERTIFICATE tls/ca.pem; pem 'PRIVATE KEY' node_modules/a.pem
             pem 'OPENSSH PRIVATE KEY' deploy; chmod 600 deploy; echo A=1 > .env.production; touch empty.env";
        let found = examine(script, |folder| folder.unfit("app"));
        let [Unfit::Private { rules, ignore_file, .. }] = &found[..] else { panic!("{found:?}") };
        assert_eq!(rules, &["/.env.production", "/deploy", "/tls/site.pem"]);
        assert_eq!(ignore_file, "app/.levelheadignore");

        let named = "printf '%s\\n' /.env.production '!/deploy' '!tls/' > .levelheadignore";
        let found = examine(&format!("{script}\n{named}"), |folder| folder.unfit("app"));
        let [Unfit::Private { rules, .. }] = &found[..] else { panic!("{found:?}") };
        assert_eq!(rules, &["/tls/site.pem"]);
    }

    #[test]
    fn a_submodule_a_large_file_or_a_link_without_content_is_unfit() {
        let script = "mkdir theme; (cd theme; git init -q; touch c; commit); commit; rm -rf theme/.git theme/c
             echo '*.bin filter=lfs' > .gitattributes; echo 'version https://git-lfs.example/spec' > a.bin
             ln -s ../shared lib; ln -s /srv absolute";
        let expected = [
            Unfit::UnfetchedSubmodules(vec!["theme".into()]),
            Unfit::LfsPointers(vec!["a.bin".into()]),
            Unfit::BrokenLinks(vec!["lib".into()]),
        ];
        assert_eq!(examine(script, |folder| folder.unfit("app")), expected);
    }

    #[test]
    fn files_that_git_tracks_are_sent_whatever_it_ignores() {
        let (files, remarks) = read(
            "mkdir lib theme; touch lib/a.js lib/a.map lib/private
             echo lib/ > ../.gitignore; echo '*.map' > ../.levelheadignore
             (cd theme; git init -q; echo '*' > .gitignore; touch b.css; commit)
             commit; touch lib/built.js; echo new > lib/private",
        );
        assert_eq!(files, "lib/a.js theme/.gitignore theme/b.css");
        assert_eq!(remarks, [""; 0]);
    }

    #[test]
    fn differences_from_what_git_has_are_named() {
        let (_, remarks) = read(
            "mkdir src theme; touch 'src/a b' gone test.key; (cd theme; git init -q; touch c; commit)
             ln -s ../test.key src/inside; ln -s ../../x src/up; ln -s /srv absolute; commit
             rm -rf gone theme/.git theme/c; echo x > 'src/a b'
             mkdir -p new/deep; touch new/deep/.env.local new/b src/c",
        );
        let facts: Vec<_> = remarks.iter().map(|line| line.split(';').next().unwrap()).collect();
        let expected = [
            "source `app` has uncommitted changes: gone, src/a b",
            "source `app` has untracked files: new/, src/c",
            "source `app` has links to paths that each machine must have: absolute",
        ];
        assert_eq!(facts, expected);
    }

    #[test]
    fn a_failure_of_git_is_reported_and_blocks_no_deploy() {
        let (files, remarks) = read("touch a; commit; echo torn > ../.git/index");
        assert_eq!(files, "a");
        assert!(remarks[0].contains("git failed: "), "{remarks:?}");
    }

    #[test]
    fn secrets_are_told_from_code_and_samples() {
        for name in
            [".env", ".env~", ".env.prod", "staging.env", "TLS.KEY", "id_rsa", "secrets.yml"]
        {
            assert!(looks_secret(Path::new(name)), "{name}");
        }
        for name in [".env.example", "env", "env.py", "secrets.py", "id_rsa.pub", "key"] {
            assert!(!looks_secret(Path::new(name)), "{name}");
        }
    }
}
