//! Creates a bundle and unpacks it with the system's `tar`.

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::Value;

use crate::support::world::World;

/// The files of a bundle, by name.
pub(super) struct Unpacked(pub(super) BTreeMap<String, String>);

impl Unpacked {
    pub(super) fn create(world: &World, flags: &[&str]) -> Self {
        let name = format!("{}.tar.gz", uuid::Uuid::new_v4());
        world.expect(0, &[&["support", "create", &name], flags].concat());
        Self::read(world, &name)
    }

    /// Asserts that the manifest lists exactly the files in the archive.
    pub(super) fn read(world: &World, name: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        let tar = tar.arg("-xvzf").arg(world.dir().join(name)).current_dir(dir.path());
        let output = tar.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let read = |path: &str| {
            let name = path.strip_prefix("levelhead-support/").unwrap();
            (name.to_owned(), fs::read_to_string(dir.path().join(path)).unwrap())
        };
        let bundle = Self(String::from_utf8(output.stdout).unwrap().lines().map(read).collect());
        let listed = bundle.manifest()["files"].as_array().unwrap().clone();
        assert_eq!(listed.len() + 1, bundle.0.len());
        for file in listed {
            assert_eq!(file["bytes"], bundle.0[file["name"].as_str().unwrap()].len(), "{file}");
        }
        bundle
    }

    pub(super) fn manifest(&self) -> Value {
        serde_json::from_str(&self.0["manifest.json"]).unwrap()
    }

    pub(super) fn leaves_out(&self, what: &str) -> bool {
        self.manifest()["left_out"].as_array().unwrap().iter().any(|it| it["what"] == what)
    }

    /// The lines that contain `text`, each after the name of its file.
    pub(super) fn lines_with(&self, text: &str) -> Vec<String> {
        let lines = self.0.iter().flat_map(|(name, all)| all.lines().map(move |it| (name, it)));
        let found = lines.filter(|(_, line)| line.contains(text));
        found.map(|(name, line)| format!("{name}: {line}")).collect()
    }
}
