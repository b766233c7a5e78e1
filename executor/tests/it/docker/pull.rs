//! Images that an engine lacks and may fetch: from a registry that has them, lacks them, is away, or never answers.

use std::time::{Duration, Instant};

use bollard::query_parameters::RemoveImageOptions;
use reconciler_core::{
    effect::{Certainty, CommandKind, EffectFailure, FailureClass},
    id::{AttemptId, AttemptOrdinal, Generation},
};
use serde_json::json;

use super::{
    engine::{IMAGE, containers},
    support::{fixture::Fixture, registry::Registry},
};

/// A rig whose engine may pull, and a registry that this engine reaches.
async fn pulling() -> Option<(Fixture, Registry)> {
    if std::env::var_os("DOCKER_HOST").is_some() {
        crate::skip::because("DOCKER_HOST is set, so the engine may not reach a local registry");
        return None;
    }
    let fx = Fixture::new(&[("pull", json!("missing"))]).await?;
    Some((fx, Registry::open().await))
}

fn told(failure: &EffectFailure, classes: &[FailureClass], words: &str) {
    assert_eq!(failure.certainty, Certainty::Definite, "{failure:?}");
    assert!(classes.contains(&failure.class), "{failure:?}");
    for words in ["cannot be pulled", words] {
        assert!(failure.message.as_str().contains(words), "{failure:?}");
    }
}

/// D16: an image that the engine lacks is pulled where that is allowed, once, and its content is what the revision runs,
/// also after its tag is gone.
#[tokio::test]
async fn a_missing_image_is_pulled_once() {
    let Some((mut fx, registry)) = pulling().await else { return };
    fx.spec.shape.image = Some(registry.image());
    let first = fx.create().await.unwrap();
    fx.start(&first, 1).await.unwrap();
    let seen = fx.docker.inspect_container(first.lease.id.as_str(), None).await.unwrap();
    let id = seen.image.unwrap();
    assert_eq!(fx.docker.inspect_image(&registry.image()).await.unwrap().id.as_ref(), Some(&id));
    let asked = registry.asked();
    assert!(asked > 0);
    fx.destroy(&first.lease).await.unwrap();
    let second = fx.create().await.unwrap();
    let seen = fx.docker.inspect_container(second.lease.id.as_str(), None).await.unwrap();
    assert_eq!((seen.image, registry.asked()), (Some(id), asked));
    fx.destroy(&second.lease).await.unwrap();
    let gone = fx.docker.remove_image(&registry.image(), None::<RemoveImageOptions>, None).await;
    gone.unwrap();
    fx.clean().await;
}

/// D16: an image that its registry lacks, and one whose registry is away, are told as what they are, and nothing is made.
#[tokio::test]
async fn an_image_that_cannot_be_pulled_is_told_and_nothing_is_made() {
    let Some((mut fx, registry)) = pulling().await else { return };
    fx.spec.shape.image = Some(registry.missing());
    let missing = fx.create().await.unwrap_err();
    told(&missing, &[FailureClass::Invalid], "manifest unknown");
    fx.spec.shape.image = Some(registry.image());
    drop(registry);
    told(&fx.create().await.unwrap_err(), &[FailureClass::Unavailable], "connection refused");
    assert!(containers(&fx.docker, &fx.run.to_string()).await.is_empty());
    fx.clean().await;
}

/// P4: a registry that never answers keeps the nodes of its own revision waiting, and no other one's.
#[tokio::test]
async fn a_registry_that_never_answers_delays_its_own_revision_alone() {
    let Some((mut fx, registry)) = pulling().await else { return };
    let mut stuck = fx.request();
    let mut spec = fx.spec.clone();
    spec.shape.image = Some(registry.slow());
    stuck.slot = "slow-0".parse().unwrap();
    stuck.attempt =
        AttemptId::derive(fx.run, &stuck.slot, Generation::new(1), AttemptOrdinal::new(1));
    (stuck.revision, stuck.spec) = (spec.revision(), spec.into());
    let mut ctx = fx.context(CommandKind::CreateLease, "slow");
    (ctx.slot, ctx.attempt) = (stuck.slot.clone(), stuck.attempt);
    fx.spec.shape.image = Some(IMAGE.to_owned());
    let made = tokio::select! {
        biased;
        stuck = fx.provider.create_lease(&ctx, &stuck) => panic!("{stuck:?}"),
        made = fx.create() => made.unwrap(),
    };
    // Others of the stuck revision give up at their own time.
    ctx.deadline = Instant::now() + Duration::from_millis(300);
    let late = fx.provider.create_lease(&ctx, &stuck).await.unwrap_err();
    assert_eq!(late.class, FailureClass::TimedOut, "{late:?}");
    fx.destroy(&made.lease).await.unwrap();
    fx.clean().await;
}
