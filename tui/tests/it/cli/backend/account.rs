//! A fake cloud account for the exec provider in `account.py`.

use std::{fs, path::PathBuf};

use serde_json::Value;

use crate::support::world::{World, until_true};

pub(crate) const UP: [&str; 3] = ["up", "FILE", "--yes"];
pub(crate) const DOWN: [&str; 3] = ["down", "FILE", "--yes"];

pub(crate) struct Account(pub(crate) PathBuf);

/// A file with two nodes of `group` at the provider `cloud`, whose program gets `account` as its argument.
pub(crate) fn file(account: &str, group: &str) -> String {
    format!(
        "[provider.cloud]\nkind = \"exec\"\nprogram = [\"python3\", \"-IS\", \"account.py\", \"{account}\"]\n\
         secrets = true\nvisibility_ms = 0\nlisting_period_ms = 300\n\
         [group.{group}]\ncount = 2\nprovider = \"cloud\"\npolicy.restart.initial = \"50ms\"\n\
         boot.command = [\"serve\"]\nboot.settle = \"10ms\"\n"
    )
}

impl Account {
    pub(crate) fn new(world: &World, name: &str) -> Self {
        fs::write(world.dir().join("account.py"), include_str!("account.py")).unwrap();
        let dir = world.dir().join(name);
        fs::create_dir(&dir).unwrap();
        Self(dir)
    }

    pub(crate) fn set(&self, name: &str, value: &str) {
        fs::write(self.0.join("setting.new"), value).unwrap();
        fs::rename(self.0.join("setting.new"), self.0.join(name)).unwrap();
    }

    pub(crate) fn unset(&self, name: &str) {
        fs::remove_file(self.0.join(name)).unwrap();
    }

    /// Makes the link `current` point to this account, as switching credentials would.
    pub(crate) fn select(&self) {
        let new = self.0.with_file_name("current.new");
        std::os::unix::fs::symlink(&self.0, &new).unwrap();
        fs::rename(new, self.0.with_file_name("current")).unwrap();
    }

    /// The file of each machine.
    pub(crate) fn machines(&self) -> Vec<PathBuf> {
        let paths = fs::read_dir(&self.0).unwrap().map(|entry| entry.unwrap().path());
        let mut all: Vec<_> =
            paths.filter(|path| path.extension().is_some_and(|end| end == "json")).collect();
        all.sort();
        all
    }

    /// The requests for `call` so far.
    pub(crate) fn requests(&self, call: &str) -> Vec<Value> {
        let log = fs::read_to_string(self.0.join("requests")).unwrap_or_default();
        let all = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        all.filter(|request| request["call"] == call).collect()
    }

    pub(crate) fn until_listed(&self, times: usize) {
        let before = self.requests("list-owned").len();
        until_true("it is listed again", || self.requests("list-owned").len() >= before + times);
    }
}
