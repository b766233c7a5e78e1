//! Rents and destroys instances.

use std::time::{Duration, Instant, SystemTime};

use executor_plugin::EffectContext;
use executor_util::mutex::locked;
use reconciler_model::effect::{LeaseRevision, NodeRequest};
use serde_json::{Value, json};

use super::{
    api::{ApiError, Call, Kind},
    instance::{self, FENCE_VARIABLE, Instance, ORDINAL_VARIABLE, REVISION_VARIABLE},
    machines::Machines,
    market::Candidate,
    wanted::{Wanted, dollars},
};

/// The longest that an effect waits for its turn. It then goes back to the driver, which may have
/// changed its mind.
const PATIENCE: Duration = Duration::from_secs(45);
/// The age of a listing that shows the instances of earlier drivers.
const ADOPTION_AGE: Duration = Duration::from_secs(10);

/// The last moment at which to send a request, so that its response comes before the deadline.
fn send_by(ctx: &EffectContext) -> Instant {
    let now = Instant::now();
    now + PATIENCE.min(ctx.deadline.saturating_duration_since(now) / 2)
}

impl Machines {
    /// Returns the attempt's instance, and rents the cheapest offer if it has none.
    pub(super) async fn rent(
        &self,
        ctx: &EffectContext,
        request: &NodeRequest,
        image: String,
    ) -> Result<Instance, ApiError> {
        let by = send_by(ctx);
        self.admit(ctx.fence)?;
        let mut wanted = Wanted::of(&request.spec)?;
        wanted.image = image;
        let label = instance::label(ctx.run, &ctx.slot, ctx.attempt.uuid);
        if let Some(instance) = self.adopt(&label).await.map_err(ApiError::before_sending)? {
            return Ok(instance);
        }
        // Rent nothing that could not be reached.
        let public_key = self.login.public_key().await?;
        let image_login = self.options.registries.login(&self.api, &wanted.image)?;
        let (fence, revision) = (ctx.fence, Some(LeaseRevision::new(request.revision)));
        let (ordinal, is_interruptible) = (Some(ctx.attempt.ordinal), wanted.is_interruptible);
        let planned =
            Instance { label, fence, revision, ordinal, is_interruptible, ..Instance::default() };
        let overlay = Box::pin(self.overlay_for(request, &mut wanted))
            .await
            .map_err(ApiError::before_sending)?;
        let mut extras = json!({"onstart": self.onstart(public_key), "image_login": image_login});
        if let Some((name, _)) = &overlay {
            extras["env"] = json!({format!("-n {name}"): "1"});
        }
        let rented = self.order_next((ctx, by), &wanted, planned, &extras).await;
        if let Some((name, mut ordered)) = overlay {
            ordered.insert(name, Instant::now());
        }
        rented
    }

    /// Orders one offer after the other until one is rented. `extras` is the start of each order.
    async fn order_next(
        &self,
        (ctx, by): (&EffectContext, Instant),
        wanted: &Wanted,
        planned: Instance,
        extras: &Value,
    ) -> Result<Instance, ApiError> {
        loop {
            let turn = self.api.turn(Call::Create(0), by).await?;
            // The offer is chosen only now, because the wait for the turn can be long.
            let offer = self.market.take(&self.api, wanted, &self.avoided).await?;
            self.admit(ctx.fence)?;
            if Instant::now() >= ctx.deadline {
                return Err(ApiError::new(Kind::Unsent, "the search for offers took too long"));
            }
            locked(&self.unresolved).insert(planned.label.clone());
            let body = order(wanted, &offer, &planned, extras.clone());
            let error = match self.api.send(turn, Call::Create(offer.id), &body).await {
                Ok(response) => {
                    let unclear = || ApiError::new(Kind::Unclear, "Vast.ai named no instance");
                    let id = response["new_contract"].as_u64().ok_or_else(unclear)?;
                    return Ok(self.rented(id, &offer, planned));
                }
                Err(error) => error,
            };
            if let Kind::LeftInstance(id) = error.kind {
                // As a lease it is in the journal until it is destroyed.
                let instance = self.rented(id, &offer, planned);
                self.fail_boot(&instance, error.message.as_str());
                return Ok(instance);
            }
            if error.kind == Kind::Unclear {
                return Err(error);
            }
            locked(&self.unresolved).remove(&planned.label);
            if matches!(error.kind, Kind::OfferTaken | Kind::Gone) {
                self.market.note_taken(&offer).await;
                continue;
            }
            self.market.put_back(wanted, offer).await;
            if !matches!(error.kind, Kind::TooFrequent { .. }) {
                return Err(error);
            }
        }
    }

    /// Looks for an instance that an earlier request for the same attempt has rented.
    async fn adopt(&self, label: &str) -> Result<Option<Instance>, ApiError> {
        let is_unresolved = locked(&self.unresolved).contains(label);
        let is_known = is_unresolved
            || self.just_rented(label).is_some()
            || self.inventory.recent(&self.api, ADOPTION_AGE).await?.labelled(label).is_some();
        if is_known { self.find(None, label).await } else { Ok(None) }
    }

    fn rented(&self, id: u64, offer: &Candidate, planned: Instance) -> Instance {
        let (machine, price) = (Some(offer.machine), Some(offer.offer.price));
        let left = Duration::try_from_secs_f64(offer.offer.days * super::wanted::DAY)
            .ok()
            .filter(|it| !it.is_zero());
        let ends_at =
            left.and_then(|left| SystemTime::UNIX_EPOCH.elapsed().ok()?.checked_add(left));
        let instance = Instance {
            id,
            machine,
            price,
            ends_at,
            gpu: Some(format!("{}x {}", offer.offer.gpus, offer.offer.gpu)),
            rented_at: Some(SystemTime::now()),
            ..planned
        };
        self.note(id, |notes| notes.rented = Some((Instant::now(), instance.clone())));
        locked(&self.unresolved).remove(&instance.label);
        instance
    }

    pub(super) async fn destroy(&self, ctx: &EffectContext, id: u64) -> Result<(), ApiError> {
        let by = send_by(ctx);
        loop {
            let turn = self.api.turn(Call::Destroy(id), by).await?;
            self.admit(ctx.fence)?;
            self.note(id, |notes| notes.destroyed = Some(false));
            match self.api.send(turn, Call::Destroy(id), &json!({})).await {
                Ok(_) | Err(ApiError { kind: Kind::Gone, .. }) => {
                    self.note(id, |notes| notes.destroyed = Some(true));
                    return Ok(());
                }
                Err(ApiError { kind: Kind::TooFrequent { .. }, .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// The body of a create. The workload's settings and secrets are not in it: they go over SSH.
fn order(wanted: &Wanted, offer: &Candidate, planned: &Instance, mut body: Value) -> Value {
    let fields = [
        ("client_id", json!("me")),
        // An image may have another user, who can neither run sshd nor end the instance.
        ("user", json!("root")),
        ("image", json!(wanted.image)),
        ("disk", json!(wanted.disk_gb)),
        ("label", json!(planned.label)),
        ("runtype", json!("ssh_direc ssh_proxy")),
        ("price", json!(offer.bid.map(dollars))),
        ("cancel_unavail", json!(true)),
    ];
    for (name, value) in fields {
        body[name] = value;
    }
    body["env"][FENCE_VARIABLE] = json!(planned.fence.to_string());
    body["env"][REVISION_VARIABLE] = json!(planned.revision.map(|it| it.to_string()));
    body["env"][ORDINAL_VARIABLE] = json!(planned.ordinal.map(|it| it.get().to_string()));
    body
}
