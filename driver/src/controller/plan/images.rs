//! The images of a plan: looked up before it is made, bound into its hash, and locked as it is confirmed (D16).

use std::{collections::BTreeMap, time::Duration};

use executor::plugin::{ImageRequest, ImageResponse, ImageWant};
use reconciler_core::{
    effect::FailureClass,
    id::{GroupId, ProviderName},
    plan::ImageNeed,
};

use crate::view::{Refusal, RefusalKind, refusal::refuse};

/// The images that a plan needs, and what their providers said of each.
#[derive(Clone, Debug, Default)]
pub(crate) struct Images {
    needs: Vec<ImageNeed>,
    /// In the order of the needs; none until they were asked for.
    answers: Vec<ImageResponse>,
}

impl Images {
    /// Images that nobody asked for yet.
    pub(crate) const fn new(needs: Vec<ImageNeed>) -> Self {
        Self { needs, answers: Vec::new() }
    }

    /// True if both are about the same.
    pub(crate) fn is_about(&self, other: &Self) -> bool {
        self.needs == other.needs
    }

    /// The questions that find them, and change nothing.
    pub(crate) fn looks(&self) -> Vec<ImageRequest> {
        let want =
            |need: &ImageNeed| if need.is_in_use { ImageWant::Locked } else { ImageWant::Present };
        self.needs.iter().map(|need| ask(need, want(need))).collect()
    }

    /// Takes the answers to `looks`; refuses what cannot be had.
    pub(crate) fn found(&mut self, answers: Vec<ImageResponse>) -> Result<(), Refusal> {
        self.answers = answers;
        self.all().try_for_each(judge)
    }

    /// What makes revisions that come into use run what was found.
    pub(crate) fn locks(&self) -> Vec<ImageRequest> {
        let want = |answer: &ImageResponse| match answer {
            Ok(Some(id)) => ImageWant::Lock(id.clone()),
            Ok(None) => ImageWant::Fetch,
            Err(_away) => ImageWant::Unlock,
        };
        let fresh = self.all().filter(|(need, _)| !need.is_in_use);
        fresh.map(|(need, answer)| ask(need, want(answer))).collect()
    }

    /// Refuses what could not be had, by the answers to `locks`.
    pub(crate) fn locked(&self, answers: &[ImageResponse]) -> Result<(), Refusal> {
        self.needs.iter().filter(|need| !need.is_in_use).zip(answers).try_for_each(judge)
    }

    /// Adds what was found to what the providers say of themselves, which the hash of a plan covers.
    pub(crate) fn bind(&self, texts: &mut BTreeMap<ProviderName, String>) {
        for (need, id) in self.ids() {
            if let Some(text) = texts.get_mut(&need.group.spec.provider) {
                text.extend([" image.", need.group.group.as_str(), "=", id]);
            }
        }
    }

    /// What was found, by group.
    pub(crate) fn view(&self) -> BTreeMap<GroupId, String> {
        self.ids().map(|(need, id)| (need.group.group.clone(), id.to_owned())).collect()
    }

    fn ids(&self) -> impl Iterator<Item = (&ImageNeed, &str)> {
        self.all().filter_map(|(need, answer)| Some((need, answer.as_ref().ok()?.as_deref()?)))
    }

    fn all(&self) -> impl Iterator<Item = (&ImageNeed, &ImageResponse)> {
        self.needs.iter().zip(&self.answers)
    }
}

fn ask(ImageNeed { group, .. }: &ImageNeed, want: ImageWant) -> ImageRequest {
    ImageRequest {
        provider: group.spec.provider.clone(),
        revision: group.revision,
        image: group.spec.shape.image.clone().unwrap_or_default(),
        want,
        timeout: Duration::from_millis(group.policy.timeouts.create.get()),
    }
}

/// Where nobody can tell, only what would cost nodes is refused: a provider that is away stops no other (P4).
fn judge((need, answer): (&ImageNeed, &ImageResponse)) -> Result<(), Refusal> {
    match answer {
        Err(failure) if need.replaces || failure.class == FailureClass::Invalid => {
            let (group, why) = (&need.group.group, &failure.message);
            let message = format!("the image of group {group} cannot be had: {why}");
            let hint = "check `shape.image`, and that its provider has it; then plan again";
            Err(Refusal { hint: Some(hint.to_owned()), ..refuse(RefusalKind::Forbidden, message) })
        }
        Ok(_) | Err(_) => Ok(()),
    }
}
