//! Finds the images of a node.

use std::{collections::BTreeSet, time::Duration};

use executor_kit::registry::reference::Reference;
use executor_plugin::{ImageRequest, ImageResponse, ImageWant};
use reconciler_model::{
    desired::{ClusterShape, NodeSpec, RunNodeGroupSpec},
    id::{GroupId, RevisionDigest},
    tree::CollectTree as _,
};
use serde_json::Value;

/// A pull that makes no progress for this long has failed.
const PULL_STALL: Duration = Duration::from_mins(2);

/// An image to check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Subject {
    /// The group that runs it.
    pub group: GroupId,
    /// The request that resolves it. By default it asks for the revision's lock.
    pub request: ImageRequest,
    /// The response to `request`, if the caller has it already.
    pub found: Option<ImageResponse>,
    /// The reason that a tag of this image cannot be locked, if there is one.
    pub(super) needs_digest: Option<&'static str>,
}

impl Subject {
    /// The images of a group of `shape`.
    pub fn of_group(shape: &ClusterShape, group: &RunNodeGroupSpec) -> Vec<Self> {
        let mut all = Self::of_node(&group.group, group.revision, &group.spec);
        if shape.placement().providers_of(&group.group, &group.spec).len() > 1 {
            for subject in &mut all {
                subject.needs_digest = Some("each of the group's providers resolves a tag itself");
            }
        }
        all
    }

    pub(super) fn of_node(group: &GroupId, revision: RevisionDigest, spec: &NodeSpec) -> Vec<Self> {
        let revision = spec.image_revision(revision);
        let subject = |image, needs_digest| {
            let (provider, want) = (spec.provider.clone(), ImageWant::Locked);
            let request = ImageRequest { provider, revision, image, want, timeout: PULL_STALL };
            Self { group: group.clone(), request, found: None, needs_digest }
        };
        let own = spec.shape.image.as_ref().map(|_| subject(ImageRequest::image_of(spec), None));
        let rented = spec.provider_settings("vast").filter(|(key, _)| *key == "image");
        let rented = rented.map(|(_, json)| {
            let image = serde_json::from_str(json).unwrap_or_else(|_text| json.to_owned());
            subject(image, Some("plans do not lock `vast.image`"))
        });
        let in_pod = images_in_pod_spec(spec).into_iter();
        let in_pod =
            in_pod.map(|it| subject(it, Some("plans do not lock images in `kubernetes.spec`")));
        own.into_iter().chain(rented).chain(in_pod).collect()
    }

    /// The image's name, without a platform.
    pub(super) fn image(&self) -> &str {
        self.request.image.split(' ').next().unwrap_or_default()
    }

    /// The digest in the image's name.
    pub(super) fn pinned(&self) -> Option<&str> {
        Reference::parse(self.image()).digest
    }
}

/// The images of the containers that `kubernetes.spec` adds to a Pod.
fn images_in_pod_spec(spec: &NodeSpec) -> BTreeSet<String> {
    let table = spec.provider_settings("kubernetes").find(|(key, _)| *key == "spec");
    let pod: Value =
        table.and_then(|(_, json)| serde_json::from_str(json).ok()).unwrap_or_default();
    let lists =
        ["containers", "initContainers", "ephemeralContainers"].map(|field| pod[field].as_array());
    let containers = lists.into_iter().flatten().flatten();
    containers.filter_map(|container| container["image"].as_str()).map(str::to_owned).collect_tree()
}
