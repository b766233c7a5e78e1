//! The records that `cloud.sh` keeps, by which the sweep is judged.

use std::{collections::BTreeMap, fs};

use tempfile::TempDir;

/// One line of the cloud's records.
#[derive(Debug)]
pub(super) struct Record {
    /// `accepted` or `refused` for each effect, and then `created` or `duplicate` for some.
    pub(super) outcome: String,
    pub(super) call: String,
    pub(super) slot: String,
    pub(super) fence: u64,
    /// The process that started the call.
    pub(super) driver: u32,
}

pub(super) struct Cloud(TempDir);

impl Cloud {
    pub(super) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        for folder in ["instances", "running"] {
            fs::create_dir(dir.path().join(folder)).unwrap();
        }
        for (file, text) in
            [("records", ""), ("fences", ""), ("cloud.sh", include_str!("cloud.sh"))]
        {
            fs::write(dir.path().join(file), text).unwrap();
        }
        Self(dir)
    }

    /// The table `[provider.cloud]`.
    pub(super) fn provider(&self) -> String {
        let dir = self.0.path().display();
        format!(
            "[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"{dir}/cloud.sh\", \"{dir}\"]\n\
             visibility_ms = 300\nlisting_period_ms = 1000\nrate_per_second = 1000\nrate_burst = 1000\n"
        )
    }

    /// The highest fence that the cloud has seen.
    pub(super) fn fence(&self) -> u64 {
        self.lines("fences").last().map_or(0, |line| line.parse().unwrap())
    }

    /// The slot of each instance, sorted.
    pub(super) fn slots(&self) -> Vec<String> {
        let files = fs::read_dir(self.0.path().join("instances")).unwrap();
        let texts = files.filter_map(|file| fs::read_to_string(file.unwrap().path()).ok());
        let mut slots: Vec<_> =
            texts.filter_map(|text| Some(text.split_once(' ')?.0.to_owned())).collect();
        slots.sort();
        slots
    }

    pub(super) fn records(&self, outcome: &str) -> Vec<Record> {
        let parse = |line: &String| {
            let words: Vec<_> = line.split(' ').collect();
            let [outcome, call, slot] = [0, 1, 2].map(|n| words[n].to_owned());
            let (fence, driver) = (words[3].parse().unwrap(), words[4].parse().unwrap());
            Record { outcome, call, slot, fence, driver }
        };
        self.lines("records").iter().map(parse).filter(|it| it.outcome == outcome).collect()
    }

    /// Checks what must hold at every moment, and returns the number of leaders that had an effect.
    pub(super) fn check(&self, drivers: &[u32]) -> usize {
        let duplicates = self.records("duplicate");
        assert!(duplicates.is_empty(), "a slot had two instances: {duplicates:?}");
        let accepted = self.records("accepted");
        let stale = accepted.windows(2).find(|pair| pair[1].fence < pair[0].fence);
        assert!(stale.is_none(), "an effect of a stale leader was accepted: {stale:?}");
        // The fence protects nothing if two drivers share one. A call that outlived its driver has
        // another parent.
        let mut holders = BTreeMap::new();
        for effect in accepted.iter().filter(|it| drivers.contains(&it.driver)) {
            let first = *holders.entry(effect.fence).or_insert(effect.driver);
            assert_eq!(first, effect.driver, "two drivers used one fence: {effect:?}");
        }
        holders.len()
    }

    fn lines(&self, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.0.path().join(file)).unwrap();
        text.split_inclusive('\n').filter_map(|it| it.strip_suffix('\n')).map(Into::into).collect()
    }
}
