//! Prunes images through a handle. The event loop only journals the events.

use std::sync::Arc;

use checkpoint::model::event::Subject;
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{ImageView, PrunedView, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::AccessError;
use reconciler_core::id::PlanHash;

use super::{handle::Handle, message::Request};

impl Handle {
    /// A snapshot that includes every change which a client was told about.
    #[doc(hidden)]
    pub async fn current(&self) -> Result<Arc<Snapshot>, Refusal> {
        self.ping().await?;
        Ok(Arc::clone(&self.published().borrow()))
    }

    /// Removes the unused images, if they are still those of the plan `hash`.
    #[doc(hidden)]
    pub async fn prune_images(&self, hash: PlanHash, who: &str) -> Result<PrunedView, Refusal> {
        let snapshot = self.current().await?;
        let view = snapshot.images(&self.reach().access.providers()).await;
        if view.hash != hash {
            let text = "the unused images are not those of that plan";
            let hint = Some("levelhead image prune --dry-run".to_owned());
            return Err(Refusal { hint, ..refuse(RefusalKind::Stale, text) });
        }
        let (mut pruned, plan) = (PrunedView::default(), hash.to_string());
        for image in view.unused() {
            let what = format!("{} ({}) from {}", image.name(), image.short_id(), image.place());
            // The commit also proves that this driver still has the run.
            self.record(image, format!("removing {what}, by plan {plan:.12} of {who:.160}"))
                .await?;
            let snapshot = self.current().await?;
            let text = match self.remove(&snapshot, image).await {
                Ok(()) => {
                    pruned.removed.push(image.clone());
                    format!("removed {what}")
                }
                Err(why) => {
                    let text = format!("cannot remove {what}: {why}");
                    pruned.failed.push(text.clone());
                    text
                }
            };
            self.record(image, text).await?;
        }
        Ok(pruned)
    }

    /// Checks the leases again. The provider does the same for the users on its engine.
    async fn remove(&self, snapshot: &Snapshot, image: &ImageView) -> Result<(), AccessError> {
        if image.stored.kept(&snapshot.image_leases()).is_some() {
            return Err(AccessError::failed("a revision needs it again"));
        }
        let provider = self.reach().access.provider(&image.provider)?;
        let store = provider.image_store().ok_or(AccessError::Unsupported)?;
        store.remove_image(snapshot.shape().uuid, &image.stored).await
    }

    async fn record(&self, image: &ImageView, text: String) -> Result<(), Refusal> {
        let subject = Subject::Provider(image.provider.clone());
        self.request(|answer| Request::Record { subject, kind: "image", text, answer }).await?;
        Ok(())
    }
}
