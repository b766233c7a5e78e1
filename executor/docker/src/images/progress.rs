//! Sums up the engine's messages about the layers of each pull.

use std::{collections::BTreeMap, sync::Mutex};

use bollard::models::CreateImageInfo;
use executor_plugin::PullProgress;
use executor_util::mutex::locked;

#[derive(Debug, Default)]
struct Layer {
    downloaded: u64,
    size: u64,
    is_done: bool,
}

/// The layers of the pulls in progress, by image.
#[derive(Debug, Default)]
pub(super) struct Pulls(Mutex<BTreeMap<String, BTreeMap<String, Layer>>>);

/// Lists one pull until it is dropped.
pub(super) struct Pulling<'a> {
    pulls: &'a Pulls,
    image: &'a str,
}

impl Pulls {
    pub(super) fn begin<'a>(&'a self, image: &'a str) -> Pulling<'a> {
        locked(&self.0).entry(image.to_owned()).or_default();
        Pulling { pulls: self, image }
    }

    pub(super) fn progress(&self) -> Vec<PullProgress> {
        let sum = |(image, layers): (&String, &BTreeMap<String, Layer>)| PullProgress {
            image: image.clone(),
            layers: layers.len(),
            layers_done: layers.values().filter(|layer| layer.is_done).count(),
            bytes: layers.values().map(|layer| layer.size).fold(0, u64::saturating_add),
            bytes_done: layers.values().map(|it| it.downloaded).fold(0, u64::saturating_add),
            preparing: None,
            non_exhaustive: (),
        };
        locked(&self.0).iter().map(sum).collect()
    }
}

impl Pulling<'_> {
    pub(super) fn note(&self, step: CreateImageInfo) {
        // tidy: reads the messages of the Docker Engine
        let (Some(id), Some(status)) = (step.id, step.status) else { return };
        if status.starts_with("Pulling from") {
            return;
        }
        let mut all = locked(&self.pulls.0);
        let layer = all.entry(self.image.to_owned()).or_default().entry(id).or_default();
        let bytes = |count: Option<i64>| count.and_then(|it| it.try_into().ok()).unwrap_or(0);
        match (status.as_str(), step.progress_detail) {
            ("Downloading", Some(detail)) => {
                (layer.downloaded, layer.size) = (bytes(detail.current), bytes(detail.total));
            }
            ("Download complete", _) => layer.downloaded = layer.size,
            ("Pull complete" | "Already exists", _) => layer.is_done = true,
            _ => {}
        }
    }
}

impl Drop for Pulling<'_> {
    fn drop(&mut self) {
        locked(&self.pulls.0).remove(self.image);
    }
}
