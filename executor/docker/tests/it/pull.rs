//! Pulling from a registry that has the image, lacks it, is down or never responds.

use std::time::{Duration, Instant};

use bollard::query_parameters::RemoveImageOptions;
use reconciler_core::{
    effect::{Certainty, CommandKind, EffectFailure, FailureClass},
    id::{AttemptId, AttemptOrdinal, Generation},
};
use serde_json::json;

use crate::{
    engine::{IMAGE, containers},
    support::{fixture::Fixture, registry::Registry},
};

/// A fixture that may pull, and a registry that its engine can reach.
async fn pulling() -> Option<(Fixture, Registry)> {
    if std::env::var_os("DOCKER_HOST").is_some() {
        executor_testing::skip::because(
            "DOCKER_HOST is set, so the engine may not reach a local registry",
        );
        return None;
    }
    let fx = Fixture::new(&[("pull", json!("missing"))]).await?;
    Some((fx, Registry::open().await))
}

fn assert_pull_failed(failure: &EffectFailure, classes: &[FailureClass], words: &str) {
    assert_eq!(failure.certainty, Certainty::Definite, "{failure:?}");
    assert!(classes.contains(&failure.class), "{failure:?}");
    for words in ["cannot be pulled", words] {
        assert!(failure.message.as_str().contains(words), "{failure:?}");
    }
}

#[tokio::test]
async fn missing_image_is_pulled_once() {
    let Some((mut fx, registry)) = pulling().await else { return };
    fx.spec.shape.image = Some(registry.image());
    let first = fx.create().await.unwrap();
    fx.start(&first, 1).await.unwrap();
    let seen = fx.docker.inspect_container(first.lease.id.as_str(), None).await.unwrap();
    let id = seen.image.unwrap();
    assert_eq!(fx.docker.inspect_image(&registry.image()).await.unwrap().id.as_ref(), Some(&id));
    let manifest_requests = registry.manifest_requests();
    assert!(manifest_requests > 0);
    fx.destroy(&first.lease).await.unwrap();
    let second = fx.create().await.unwrap();
    let seen = fx.docker.inspect_container(second.lease.id.as_str(), None).await.unwrap();
    assert_eq!((seen.image, registry.manifest_requests()), (Some(id), manifest_requests));
    fx.destroy(&second.lease).await.unwrap();
    let gone = fx.docker.remove_image(&registry.image(), None::<RemoveImageOptions>, None).await;
    gone.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn failed_pull_is_reported_and_creates_nothing() {
    let Some((mut fx, registry)) = pulling().await else { return };
    fx.spec.shape.image = Some(registry.missing());
    let missing = fx.create().await.unwrap_err();
    assert_pull_failed(&missing, &[FailureClass::Invalid], "manifest unknown");
    fx.spec.shape.image = Some(registry.image());
    drop(registry);
    assert_pull_failed(
        &fx.create().await.unwrap_err(),
        &[FailureClass::Unavailable],
        "connection refused",
    );
    assert!(containers(&fx.docker, &fx.run.to_string()).await.is_empty());
    fx.clean().await;
}

#[tokio::test]
async fn hanging_registry_delays_only_its_own_revision() {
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
    // Other nodes of the stuck revision time out at their own deadline.
    ctx.deadline = Instant::now() + Duration::from_millis(300);
    let late = fx.provider.create_lease(&ctx, &stuck).await.unwrap_err();
    assert_eq!(late.class, FailureClass::TimedOut, "{late:?}");
    fx.destroy(&made.lease).await.unwrap();
    fx.clean().await;
}
