//! Finds the secrets and untracked files that `docker build` would get, and keeps them out.

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::Command,
};

use driver_config::Resolved;
use driver_sections::Build;
use executor_source::{
    docker_ignore::{DockerIgnore, Pattern},
    scan::{self, looks_secret},
};
use reconciler_core::tree::CollectTree as _;

use crate::{
    folder::{by_folder, list},
    git::{GitError, Tracked},
    unfit::Unfit,
};

/// These also cover an env file that is created later, such as that of staging.
const ENV_RULES: [&str; 3] = ["**/.env", "**/.env.*", "**/*.env"];
/// The most paths that get a rule only because git ignores them. Plans name the rest.
const IGNORED_MAX: usize = 100;

pub(crate) struct BuildContext {
    /// The folder as the cluster file has it.
    name: String,
    root: PathBuf,
    dockerfile: PathBuf,
    tracked: Result<Tracked, GitError>,
    /// The env files, secrets and keys that the cluster file uses, as paths in the context.
    private: BTreeSet<PathBuf>,
}

impl BuildContext {
    pub(crate) fn new(base: &Path, build: &Build, file: Option<&Resolved>) -> Self {
        let root = base.join(&build.context);
        let root = root.canonicalize().unwrap_or(root);
        let mut named = Vec::new();
        if let Some(file) = file {
            named.extend(file.private_files.iter().cloned());
            named.extend(file.driver.env_files.keys().map(|path| base.join(path)));
        }
        let real = named.iter().flat_map(|path| path.canonicalize());
        let private =
            real.flat_map(|path| path.strip_prefix(&root).map(Path::to_owned)).collect_tree();
        Self {
            name: build.context.clone(),
            dockerfile: dockerfile(&root, build),
            tracked: Tracked::of(&root),
            private,
            root,
        }
    }

    fn ignore_file(&self) -> PathBuf {
        ignore_file(&self.root, &self.dockerfile)
    }

    fn shown(&self, file: &Path) -> String {
        let path = Path::new(&self.name).join(file.strip_prefix(&self.root).unwrap_or(file));
        scan::normalized(&path).display().to_string()
    }

    fn is_tracked(&self, path: &Path) -> bool {
        self.tracked.as_ref().is_ok_and(|tracked| tracked.files.contains(path))
    }

    /// True for a file that refuses a build. Every clone has the files that git tracks.
    fn is_private(&self, path: &Path) -> bool {
        !self.is_tracked(path)
            && (self.private.contains(path) || scan::is_private(&self.root, path))
    }

    /// True for a file that gets a rule. It may still be empty.
    fn is_secret(&self, path: &Path) -> bool {
        self.private.contains(path)
            || self.is_private(path)
            || (!self.is_tracked(path) && looks_secret(path))
    }

    /// The reasons not to build from the folder, and the lines to show with a plan.
    pub(crate) fn examine(&self) -> io::Result<(Vec<Unfit>, Vec<String>)> {
        let rules = DockerIgnore::read(&self.ignore_file())?;
        let files = rules.files(&self.root);
        let ignore_file = self.shown(&self.ignore_file());
        let (mut private, mut others): (Vec<_>, Vec<_>) =
            files.iter().map(PathBuf::as_path).partition(|path| self.is_private(path));

        let mut unfit = Vec::new();
        private.retain(|path| !rules.asks_for(path));
        if !private.is_empty() {
            unfit.push(Unfit::Private {
                rules: private.iter().map(|path| Pattern::escape(path)).collect(),
                files: private.into_iter().map(Path::to_owned).collect(),
                ignore_file: ignore_file.clone(),
            });
        }
        unfit.extend(crate::folder::lfs_pointers(&self.root, others.iter().copied()));

        let start = format!("warning: build context `{}`", self.name);
        let mut lines = Vec::new();
        others.retain(|path| !self.is_tracked(path) && !path.ends_with(DockerIgnore::FILE));
        match &self.tracked {
            Ok(tracked) => lines.extend(list(by_folder(&others, tracked)).map(|paths| {
                format!(
                    "{start} has untracked files: {paths}; commit them, or name them in {ignore_file}"
                )
            })),
            Err(GitError::NoRepository) => {}
            Err(error) => lines.push(format!("{start} may have untracked files; {error}")),
        }
        Ok((unfit, lines))
    }

    /// The rules that the ignore file lacks. A new file that git does not ignore may be code that is
    /// not committed yet, so it stays.
    fn missing_rules(&self, present: &DockerIgnore, wanted: &Wanted) -> Vec<String> {
        let files = present.files(&self.root);
        let mut rules = Vec::new();
        if !present.excludes(Path::new(".env")) && !wanted.copies(Path::new(".env")) {
            rules.extend(ENV_RULES.map(str::to_owned));
        }
        let general = DockerIgnore::parse(&rules.join("\n"));
        let ignored = self.ignored_by_git(&files, wanted);
        for path in files.iter().filter(|path| !path.ancestors().any(|up| ignored.contains(up))) {
            // Frameworks such as Symfony read their defaults from a committed `.env`.
            let is_default = self.is_tracked(path) && general.excludes(path);
            let stays = !self.is_secret(path) || is_default || wanted.copies(path);
            let is_unnamed = self.is_private(path) && !present.asks_for(path);
            if stays && (general.excludes(path) || is_unnamed) {
                rules.push(format!("!{}", Pattern::escape(path)));
            } else if !stays && !general.excludes(path) {
                rules.push(Pattern::escape(path));
            }
        }
        rules.extend(
            ignored.into_iter().filter(|path| !general.excludes(path)).map(Pattern::escape),
        );
        let git = Path::new(".git");
        // A build that installs git may read its version from the repository.
        let needs_git = wanted.mentions(git) || wanted.mentions(Path::new("git"));
        if self.root.join(git).exists() && !present.excludes(git) && !needs_git {
            rules.push(Pattern::escape(git));
        }
        rules
    }

    /// The topmost files and folders that no clone has, and that the build does not ask for.
    fn ignored_by_git<'f>(&self, files: &'f [PathBuf], wanted: &Wanted) -> BTreeSet<&'f Path> {
        let tracked = self.tracked.iter().flat_map(|tracked| &tracked.files);
        let kept = scan::not_ignored(&self.root, tracked);
        let tops = files
            .iter()
            .filter_map(|path| path.ancestors().take_while(|above| !kept.contains(*above)).last());
        let tops: BTreeSet<_> = tops.collect_tree();
        tops.into_iter().filter(|path| !wanted.mentions(path)).take(IGNORED_MAX).collect_tree()
    }

    /// Appends the missing rules to `file`, and returns them.
    fn complete(&self, file: &Path, dockerfiles: &str) -> io::Result<Vec<String>> {
        let present = DockerIgnore::read(file)?;
        let before = text_of(file);
        let rules = self.missing_rules(&present, &Wanted::of(dockerfiles, &before));
        if !rules.is_empty() {
            let gap = if before.is_empty() { "" } else { "\n" };
            let text = format!("{gap}# Secrets and local files\n{}\n", rules.join("\n"));
            OpenOptions::new().append(true).create(true).open(file)?.write_all(text.as_bytes())?;
        }
        Ok(rules)
    }
}

pub(crate) fn dockerfile(root: &Path, build: &Build) -> PathBuf {
    root.join(build.dockerfile.as_deref().unwrap_or("Dockerfile"))
}

/// `Dockerfile.dockerignore` replaces `.dockerignore`, but the legacy builder does not know it.
pub(crate) fn ignore_file(root: &Path, dockerfile: &Path) -> PathBuf {
    match DockerIgnore::of_dockerfile(dockerfile) {
        Some(own) if has_buildkit() => own,
        Some(_) | None => root.join(DockerIgnore::FILE),
    }
}

fn has_buildkit() -> bool {
    let is_off = std::env::var("DOCKER_BUILDKIT").is_ok_and(|on| on == "0" || on == "false");
    let mut docker = Command::new("docker");
    !is_off && docker.args(["buildx", "version"]).output().is_ok_and(|done| done.status.success())
}

/// Empty for a file that cannot be read, which the build reports.
fn text_of(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

/// The names that a project asks for, such as `target` and `*.jar` in `COPY target/*.jar /`.
#[derive(Default)]
struct Wanted {
    /// In `COPY`, in `ADD`, or in an exception of the ignore file.
    copied: Vec<Pattern>,
    /// In any other instruction, such as `CMD node dist/main.js`.
    used: Vec<Pattern>,
}

impl Wanted {
    fn of(dockerfiles: &str, ignore_file: &str) -> Self {
        let mut wanted = Self::default();
        let exceptions = ignore_file.lines().filter_map(|line| line.trim().strip_prefix('!'));
        wanted.copied.extend(exceptions.flat_map(names));
        for line in driver_config::instructions(dockerfiles).lines() {
            let (verb, rest) = line.trim().split_once(char::is_whitespace).unwrap_or_default();
            if !["COPY", "ADD"].contains(&verb.to_ascii_uppercase().as_str()) {
                wanted.used.extend(names(rest));
            } else if !rest.contains("--from=") {
                let (sources, _target) = rest.rsplit_once([' ', '\t', ',']).unwrap_or_default();
                wanted.copied.extend(names(sources));
            }
        }
        wanted
    }

    fn copies(&self, path: &Path) -> bool {
        has_name(&self.copied, path)
    }

    fn mentions(&self, path: &Path) -> bool {
        self.copies(path) || has_name(&self.used, path)
    }
}

fn names(text: &str) -> impl Iterator<Item = Pattern> {
    let words = text.split(|c: char| c.is_whitespace() || "/\"',=;:".contains(c));
    words.filter(|word| word.contains(char::is_alphanumeric)).map(Pattern::new)
}

fn has_name(patterns: &[Pattern], path: &Path) -> bool {
    let name = Path::new(path.file_name().unwrap_or_default());
    patterns.iter().any(|pattern| pattern.matches(name))
}

/// Adds secrets and what git ignores to the `.dockerignore` of each build. Returns the lines to show.
pub fn keep_out_of_images(base: &Path, builds: &[Build], file: Option<&Resolved>) -> Vec<String> {
    let all: Vec<_> = builds.iter().map(|build| BuildContext::new(base, build, file)).collect();
    let mut done = BTreeSet::new();
    let mut lines = Vec::new();
    // A remote context is no folder.
    for context in all.iter().filter(|context| context.root.is_dir()) {
        let ignore_file = context.ignore_file();
        if !done.insert(ignore_file.clone()) {
            continue;
        }
        let sharing = all.iter().filter(|other| other.root == context.root);
        let dockerfiles: Vec<_> = sharing.map(|other| text_of(&other.dockerfile)).collect();
        let shown = context.shown(&ignore_file);
        match context.complete(&ignore_file, &dockerfiles.join("\n")) {
            Ok(rules) => lines.extend(list(rules).map(|rules| {
                format!(
                    "added to {shown}, to keep secrets and local files out of the image: {rules}; \
                     a program gets the variables of an env file through `boot.env_file`"
                )
            })),
            Err(error) => lines.push(format!(
                "warning: cannot add to {shown}: {error}; list your secrets there before you deploy"
            )),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    fn project(script: &str) -> TempDir {
        let dir = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(script).env("GIT_CONFIG_GLOBAL", "/dev/null");
        assert!(shell.current_dir(&dir).status().unwrap().success());
        dir
    }

    fn build() -> Build {
        Build { context: ".".to_owned(), ..Build::default() }
    }

    /// The files that Docker gets after `init`, which changes nothing the second time.
    fn after_init(dir: &TempDir) -> String {
        assert_eq!(keep_out_of_images(dir.path(), &[build(), build()], None).len(), 1);
        assert_eq!(keep_out_of_images(dir.path(), &[build()], None), [""; 0]);
        let rules = DockerIgnore::read(&dir.path().join(DockerIgnore::FILE)).unwrap();
        let files = rules.files(dir.path());
        files.iter().map(|path| path.to_string_lossy()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_secret_that_docker_gets_is_unfit_and_untracked_files_are_named() {
        let dir = project(
            "git init -q; mkdir app dump; touch app/main test.key; printf '.env\ndump' > .gitignore
             echo .env > .dockerignore; git add .; touch dump/a new; echo A=1 | tee .env app/.env",
        );
        let examine = || BuildContext::new(dir.path(), &build(), None).examine().unwrap();
        let (unfit, remarks) = examine();
        let [Unfit::Private { rules, .. }] = &unfit[..] else { panic!("{unfit:?}") };
        assert_eq!(rules, &["app/.env"]);
        let facts: Vec<_> = remarks.iter().map(|line| line.split(';').next().unwrap()).collect();
        assert_eq!(facts, ["warning: build context `.` has untracked files: dump/, new"]);

        fs::write(dir.path().join(DockerIgnore::FILE), ".env\n!app/.env").unwrap();
        assert_eq!(examine().0, []);
    }

    #[test]
    fn init_keeps_out_secrets_and_ignored_files_unless_the_build_names_them() {
        let dir = project(
            "git init -q; mkdir dist dump; touch .env.test; printf 'dist\ndump\n*.jar' > .gitignore
             printf 'COPY .npmrc *.jar ./\nCOPY .env.test .env\nCMD node dist/a' > Dockerfile
             git add .; touch .env .npmrc a.jar dist/a dist/tls.key dump/a new staging.env",
        );
        let kept = ".dockerignore .env.test .gitignore .npmrc Dockerfile a.jar dist/a new";
        assert_eq!(after_init(&dir), kept);
    }

    #[test]
    fn init_keeps_the_rules_that_are_there_and_needs_no_repository() {
        let dir = project(
            "mkdir src; touch .env.example public.env src/a src/.env
             printf '*\n!public.env\n!src' > .dockerignore",
        );
        assert_eq!(after_init(&dir), "public.env src/a");
    }
}
