//! Watches real folders.

use std::{path::PathBuf, time::Duration};

use executor_source::watch::Patterns;
use tokio::{process::Command, time::timeout};

use crate::{Scope, Watcher};

struct Project {
    _dir: tempfile::TempDir,
    path: PathBuf,
    watcher: Watcher,
}

impl Project {
    /// Runs `script` in a new folder, and then watches `pattern` from its subfolder `app`.
    async fn new(script: &str, pattern: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().canonicalize().unwrap().join("app");
        std::fs::create_dir(&path).unwrap();
        let mut project = Self { _dir: dir, path, watcher: Watcher::new().unwrap() };
        project.run(script).await;
        project.watch(pattern);
        project
    }

    fn watch(&mut self, pattern: &str) {
        let patterns = Patterns::new(&self.path, &[pattern.to_owned()]).unwrap();
        let scope = Scope {
            groups: [("web".parse().unwrap(), patterns)].into(),
            config: [self.path.join(".env")].into(),
            excluded: [self.path.join("state")].into(),
            includes_ignored: self.watcher.scope().includes_ignored,
            others: Vec::new(),
        };
        self.watcher.set_scope(scope).unwrap();
    }

    fn run(&self, script: &str) -> impl Future<Output = ()> + use<> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.path).env("GIT_CONFIG_GLOBAL", "/dev/null");
        async move { assert!(shell.status().await.unwrap().success()) }
    }

    /// The names of the files of the next save.
    async fn save(&mut self) -> String {
        let files = timeout(Duration::from_mins(1), self.watcher.next()).await.unwrap().unwrap();
        let names: Vec<_> =
            files.iter().map(|file| file.file_name().unwrap().to_str().unwrap()).collect();
        names.join(" ")
    }

    async fn after(&mut self, script: &str) -> String {
        self.run(script).await;
        self.save().await
    }
}

#[tokio::test]
async fn ignored_and_temporary_files_and_logs_are_no_save() {
    let mut project =
        Project::new("printf 'build/\n*.gen\n.env\n' > .gitignore; mkdir build src state", ".")
            .await;
    let noise = "mkdir node_modules logs; touch build/a src/a.gen state/a node_modules/a logs/web.txt web.log \
                 .a.py.swp a.py~ db.sqlite3 gone; rm gone";
    assert_eq!(project.after(&format!("{noise}; echo 1 > src/a.py")).await, "a.py");
    assert_eq!(project.after("echo A=1 > .env").await, ".env");
}

#[tokio::test]
async fn every_way_of_changing_a_file_is_seen() {
    let mut project = Project::new("mkdir src; echo > src/a.py", "*.py").await;
    for script in [
        "echo 1 >> src/a.py",
        "sed s/1/2/ src/a.py > src/sedX7f; mv src/sedX7f src/a.py",
        "mv src/a.py src/a.py~; echo 3 > src/a.py",
        "chmod +x src/a.py",
        "rm -r src; mkdir src; echo 44 > src/a.py",
        "echo 5 >> src/a.py",
        "mv src ../away",
        "mkdir -p new/deep; mv ../away new/deep",
        "echo 6 >> new/deep/away/a.py",
        "rm new/deep/away/a.py",
    ] {
        assert_eq!(project.after(script).await, "a.py", "{script}");
    }
}

#[tokio::test]
async fn slow_checkout_in_a_worktree_is_one_save() {
    let setup = "git init -q ../main; cd ../main; git config user.name t; git config user.email t@example.com
                 echo '*.py filter=slow' > .gitattributes; git add .; git commit -qm 1
                 git worktree add -q --detach ../app
                 for name in a b c; do echo 1 > $name.py; done; git add .; git commit -qm 2; git tag new
                 git config filter.slow.smudge 'sleep 0.4; cat'";
    let mut project = Project::new(setup, "*.py").await;
    let ((), save) = tokio::join!(project.run("git checkout -q new"), project.save());
    assert_eq!(save, "a.py b.py c.py");
}

#[tokio::test]
async fn new_scope_keeps_a_pending_save_and_reports_no_other_file() {
    let mut project = Project::new("mkdir ../lib; touch a.py ../lib/b.py", "*.py").await;
    project.run("echo 1 > a.py").await;
    project.watch("../**/*.py");
    assert_eq!(project.save().await, "a.py");
    assert_eq!(project.after("echo 1 > ../lib/b.py").await, "b.py");
    project.watch("*.py");
    assert_eq!(project.after("echo 22 > ../lib/b.py; echo 22 > a.py").await, "a.py");
}

#[tokio::test]
async fn temporary_file_of_any_name_is_no_part_of_a_save() {
    let mut project = Project::new("mkdir .git; touch .git/index.lock a.py", ".").await;
    let saving = project.run("echo 1 > sedX7f; sleep 0.2; mv sedX7f a.py; rm .git/index.lock");
    let ((), save) = tokio::join!(saving, project.save());
    assert_eq!(save, "a.py");
}

#[tokio::test]
async fn one_watch_can_cover_a_thousand_folders_as_on_a_mac() {
    let script = "echo build >.gitignore; mkdir build; seq 1000 | xargs mkdir; touch 999/a.py";
    let mut project = Project::new(script, "nothing").await;
    project.watcher = Watcher::new().unwrap();
    project.watcher.trees = Some([].into());
    project.watch("*.py");
    assert_eq!(project.watcher.trees, Some([project.path.clone()].into()));
    assert_eq!(project.after("echo 1 > build/b.py; echo 1 > 999/a.py").await, "a.py");
    assert_eq!(project.after("rm -r 999").await, "a.py");
    assert_eq!(project.after("mkdir 999; echo 1 > 999/c.py").await, "c.py");
}

#[tokio::test]
async fn ignored_output_is_watched_even_if_its_folder_is_made_again() {
    let mut project = Project::new("echo dist >.gitignore", "nothing").await;
    project.watcher.set_scope(Scope { includes_ignored: true, ..Scope::default() }).unwrap();
    project.watch("/dist/**/*.js");
    assert_eq!(project.after("mkdir dist; echo 1 > dist/a.js").await, "a.js");
    assert_eq!(project.after("rm -r dist; mkdir dist; echo 22 > dist/a.js").await, "a.js");
}
