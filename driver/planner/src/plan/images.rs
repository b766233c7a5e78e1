//! The images of a plan. They are resolved before planning, included in the plan's hash, and locked
//! when it is confirmed.

use std::{collections::BTreeMap, time::Duration};

use driver_protocol::{
    Refusal, RefusalCode, RefusalKind, plan::bindings::ImageBinding, refusal::refuse,
};
use executor_dispatch::supply::Subject;
use executor_plugin::{ImageRequest, ImageResponse, ImageWant};
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    effect::FailureClass,
    id::GroupId,
    plan::ImageNeed,
    supply::Supply,
    tree::CollectTree as _,
};

use super::{supply::SupplyCheck, unchecked::Unchecked};

/// The images that a plan needs, with each provider's response.
#[derive(Clone, Debug, Default)]
pub struct Images {
    needs: Vec<ImageNeed>,
    /// In the order of `needs`. Empty until the lookup has run.
    answers: Vec<ImageResponse>,
    pub supply: Box<SupplyCheck>,
}

impl Images {
    pub fn new(needs: Vec<ImageNeed>, supply: SupplyCheck) -> Self {
        Self { needs, answers: Vec::new(), supply: Box::new(supply) }
    }

    /// Keeps only the images that `live` has at the same provider, and returns the others.
    pub(super) fn narrow_to(&mut self, live: &ClusterShape) -> Vec<Unchecked> {
        let is_new = |need: &mut ImageNeed| {
            let image = ImageRequest::image_of(&need.group.spec);
            !live.groups().any(|known| {
                known.spec.provider == need.group.spec.provider
                    && known.spec.shape.image == need.group.spec.shape.image
                    && ImageRequest::image_of(&known.spec) == image
            })
        };
        let dropped = self.needs.extract_if(.., is_new);
        let unchecked = dropped.map(|need| Unchecked::Image(need.group.group.clone()));
        unchecked.chain(self.supply.narrow_to(live)).collect()
    }

    /// True if both need the same images.
    pub(crate) fn is_about(&self, other: &Self) -> bool {
        self.needs == other.needs && self.supply.is_about(&other.supply)
    }

    /// The requests that resolve the images without changing anything.
    pub fn lookups(&self) -> Vec<ImageRequest> {
        let want =
            |need: &ImageNeed| if need.is_in_use { ImageWant::Locked } else { ImageWant::Present };
        self.needs.iter().map(|need| request(&need.group, want(need))).collect()
    }

    /// Stores the responses to `lookups`. Refuses an image that is unavailable.
    pub fn found(&mut self, answers: Vec<ImageResponse>) -> Result<(), Refusal> {
        self.answers = answers;
        self.all().try_for_each(check_response)
    }

    /// The input of the verifier, with the images that [`Self::found`] has stored.
    pub fn to_verify(&self) -> (Supply, Vec<Subject>) {
        let (policy, mut subjects) = self.supply.request();
        for subject in &mut subjects {
            let answer = self.all().find(|(need, _)| need.group.group == subject.group);
            subject.found = answer.map(|(_, answer)| answer.clone());
        }
        (policy, subjects)
    }

    /// The requests that lock each new revision to the image that was resolved.
    pub fn locks(&self) -> Vec<ImageRequest> {
        let want = |answer: &ImageResponse| match answer {
            Ok(Some(id)) => ImageWant::Lock(id.clone()),
            Ok(None) => ImageWant::Fetch,
            Err(_unreachable) => ImageWant::Unlock,
        };
        let fresh = self.all().filter(|(need, _)| !need.is_in_use);
        fresh.map(|(need, answer)| request(&need.group, want(answer))).collect()
    }

    /// Checks the responses to `locks`. Refuses an image that is unavailable.
    pub fn locked(&self, answers: &[ImageResponse]) -> Result<(), Refusal> {
        self.needs.iter().filter(|need| !need.is_in_use).zip(answers).try_for_each(check_response)
    }

    /// The image ids, which the plan's hash covers.
    pub(crate) fn bindings(&self) -> Vec<ImageBinding> {
        let binding = |(need, id): (&ImageNeed, &str)| ImageBinding {
            provider: need.group.spec.provider.clone(),
            group: need.group.group.clone(),
            id: id.to_owned(),
        };
        self.ids().map(binding).collect()
    }

    /// The image id of each group.
    pub fn view(&self) -> BTreeMap<GroupId, String> {
        self.ids().map(|(need, id)| (need.group.group.clone(), id.to_owned())).collect_tree()
    }

    /// Says for each group why its image is not locked.
    pub(crate) fn add_notes(&self, notes: &mut BTreeMap<GroupId, Vec<String>>) {
        self.supply.add_notes(notes);
        for (need, answer) in self.all() {
            if let Some(why) = answer.as_ref().err().filter(|it| ImageRequest::is_unlocked(it)) {
                notes.entry(need.group.group.clone()).or_default().push(why.message.to_string());
            }
        }
    }

    fn ids(&self) -> impl Iterator<Item = (&ImageNeed, &str)> {
        self.all().filter_map(|(need, answer)| Some((need, answer.as_ref().ok()?.as_deref()?)))
    }

    fn all(&self) -> impl Iterator<Item = (&ImageNeed, &ImageResponse)> {
        self.needs.iter().zip(&self.answers)
    }
}

pub(super) fn request(group: &RunNodeGroupSpec, want: ImageWant) -> ImageRequest {
    ImageRequest {
        provider: group.spec.provider.clone(),
        revision: group.revision,
        image: ImageRequest::image_of(&group.spec),
        want,
        timeout: Duration::from_millis(group.policy.timeouts.create.get()),
    }
}

/// Refuses an invalid image. If the provider is only unreachable, refuses only a plan that would
/// replace nodes, so that one provider's outage does not block the others.
fn check_response((need, answer): (&ImageNeed, &ImageResponse)) -> Result<(), Refusal> {
    match answer {
        Err(failure) if ImageRequest::is_unlocked(failure) => Ok(()),
        Err(failure) if need.replaces || failure.class == FailureClass::Invalid => {
            let (group, why) = (&need.group.group, &failure.message);
            let message = format!("the image of group {group} is unavailable: {why}");
            let hint =
                "check `shape.image` and that the provider can get that image, then plan again";
            Err(Refusal {
                hint: Some(hint.to_owned()),
                ..refuse(RefusalKind::Forbidden, message)
                    .with_code(RefusalCode::ImageUnavailable { group: group.clone() })
            })
        }
        Ok(_) | Err(_) => Ok(()),
    }
}
