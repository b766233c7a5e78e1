//! Containers that the provider must not touch, and requests that it must refuse cleanly.

use std::collections::HashMap;

use bollard::{
    models::ContainerCreateBody,
    query_parameters::{CreateContainerOptions, TagImageOptions},
};
use reconciler_core::{
    effect::{
        Certainty, CommandKind, EffectFailure, FailureClass, Inspection, LeaseRevision, Listing,
        WorkloadState,
    },
    id::{AttemptId, AttemptOrdinal, Fence, Generation, RevisionDigest},
};
use serde_json::json;

use crate::{
    engine::{IMAGE, containers, load, remove},
    support::fixture::{Fixture, fresh_run},
};

async fn create_directly(fx: &Fixture, name: &str, labels: &[(&str, String)]) -> String {
    let labels: HashMap<String, String> =
        labels.iter().map(|(key, value)| ((*key).to_owned(), value.clone())).collect();
    let body = ContainerCreateBody {
        image: Some(IMAGE.to_owned()),
        cmd: Some(vec!["sleep".to_owned(), "60".to_owned()]),
        labels: Some(labels),
        ..ContainerCreateBody::default()
    };
    let options = CreateContainerOptions { name: Some(name.to_owned()), ..Default::default() };
    fx.docker.create_container(Some(options), body).await.unwrap().id
}

fn refused(failure: &EffectFailure, class: FailureClass, words: &str) {
    assert_eq!((failure.certainty, failure.class), (Certainty::Definite, class), "{failure:?}");
    assert!(failure.message.as_str().contains(words), "{failure:?}");
}

#[tokio::test]
async fn foreign_container_with_our_name_is_not_touched() {
    let Some(fx) = Fixture::new(&[]).await else {
        return;
    };
    let id = create_directly(&fx, &fx.name(), &[]).await;
    refused(
        &fx.create().await.unwrap_err(),
        FailureClass::Invalid,
        "does not belong to this attempt",
    );
    fx.docker.inspect_container(&id, None).await.unwrap();
    remove(&fx.docker, &id).await;
    fx.create().await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn container_is_not_adopted_with_another_idempotency_key() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    fx.create().await.unwrap();
    let ctx = fx.context(CommandKind::CreateLease, "another");
    let failure = fx.provider.create_lease(&ctx, &fx.request()).await.unwrap_err();
    refused(&failure, FailureClass::Invalid, "another request created it");
    fx.clean().await;
}

#[tokio::test]
async fn container_is_not_adopted_for_another_revision() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    fx.create().await.unwrap();
    let (ctx, mut other) = (fx.context(CommandKind::CreateLease, ""), fx.request());
    other.revision = RevisionDigest::of(b"another");
    let failure = fx.provider.create_lease(&ctx, &other).await.unwrap_err();
    refused(&failure, FailureClass::Invalid, "created for another revision");
    let Listing::Complete(owned) = fx.provider.list_owned(fx.run).await else { panic!() };
    assert_eq!(owned[0].revision, Some(LeaseRevision::new(fx.request().revision)));
    fx.clean().await;
}

/// The engine does not enforce fences, but the provider checks the container's fence label.
#[tokio::test]
async fn older_fence_cannot_destroy_a_newer_container() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let leased = fx.create().await.unwrap();
    let mut ctx = fx.context(CommandKind::DestroyLease, "");
    ctx.fence = Fence::new(4);
    let failure = fx.provider.destroy_lease(&ctx, &leased.lease).await.unwrap_err();
    refused(&failure, FailureClass::Fenced, "newer driver");
    assert_eq!(containers(&fx.docker, &fx.run.to_string()).await.len(), 1);
    ctx.fence = Fence::new(6);
    fx.provider.destroy_lease(&ctx, &leased.lease).await.unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn malformed_labels_make_the_listing_partial() {
    let Some(fx) = Fixture::new(&[]).await else {
        return;
    };
    let leased = fx.create().await.unwrap();
    let labels = [
        ("levelhead.run", fx.run.to_string()),
        ("levelhead.provider", "box".to_owned()),
        ("levelhead.slot", "?".to_owned()),
    ];
    let odd = create_directly(&fx, &format!("odd-{}", fx.run), &labels).await;
    let Listing::Partial(owned, why) = fx.provider.list_owned(fx.run).await else {
        panic!("a listing with a garbled container is not complete");
    };
    assert_eq!(owned.iter().map(|one| &one.lease.id).collect::<Vec<_>>(), [&leased.lease.id]);
    assert!(why.as_str().contains("levelhead."), "{why}");
    remove(&fx.docker, &odd).await;
    assert!(
        matches!(fx.provider.list_owned(fx.run).await, Listing::Complete(owned) if owned.len() == 1)
    );
    fx.clean().await;
}

#[tokio::test]
async fn missing_image_is_refused_before_anything_is_created() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    fx.spec.shape.image = Some("levelhead-test/never:1".to_owned());
    refused(&fx.create().await.unwrap_err(), FailureClass::Invalid, "levelhead-test/never:1");
    assert!(containers(&fx.docker, &fx.run.to_string()).await.is_empty());
    fx.clean().await;
}

#[tokio::test]
async fn engine_error_without_a_container_is_definite_and_quoted() {
    // Common storage drivers cannot limit disk size, which the engine reports as an internal error.
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    fx.spec.shape.disk_gib = Some(1);
    match fx.create().await {
        Ok(leased) => {
            executor_testing::skip::because("needs an engine that cannot limit disk size");
            fx.destroy(&leased.lease).await.unwrap();
        }
        Err(failure) => {
            refused(&failure, FailureClass::Unavailable, "storage-opt");
            assert_eq!(fx.inspect(None).await, Inspection::Absent);
        }
    }
    fx.clean().await;
}

#[tokio::test]
async fn moved_tag_does_not_change_the_image_of_a_revision() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    let (repo, tag) = ("levelhead-test/moving", fresh_run().to_string());
    let image = format!("{repo}:{tag}");
    let point_at = async |source: &str| {
        let to = TagImageOptions { repo: Some(repo.to_owned()), tag: Some(tag.clone()) };
        fx.docker.tag_image(source, Some(to)).await.unwrap();
    };
    let other = "levelhead-test/busybox:2";
    if fx.docker.inspect_image(other).await.is_err() {
        load(&fx.docker, other).await.unwrap();
    }
    point_at(IMAGE).await;
    fx.spec.shape.image = Some(image.clone());
    let first = fx.create().await.unwrap();
    point_at(other).await;
    fx.destroy(&first.lease).await.unwrap();
    fx.provider = fx.another(&[]);
    let second = fx.create().await.unwrap();
    let ran = fx.docker.inspect_container(second.lease.id.as_str(), None).await.unwrap().image;
    assert_eq!(ran, fx.docker.inspect_image(IMAGE).await.unwrap().id);
    // A new revision resolves the tag again.
    fx.destroy(&second.lease).await.unwrap();
    fx.spec.role = "other".to_owned();
    let third = fx.create().await.unwrap();
    let ran = fx.docker.inspect_container(third.lease.id.as_str(), None).await.unwrap().image;
    assert_eq!(ran, fx.docker.inspect_image(other).await.unwrap().id);
    fx.destroy(&third.lease).await.unwrap();
    fx.docker
        .remove_image(&image, None::<bollard::query_parameters::RemoveImageOptions>, None)
        .await
        .unwrap();
    fx.clean().await;
}

#[tokio::test]
async fn missing_program_is_a_definite_failure() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    fx.spec.boot.command = vec!["/no/such/program".to_owned()];
    let leased = fx.create().await.unwrap();
    refused(&fx.start(&leased, 1).await.unwrap_err(), FailureClass::Workload, "/no/such/program");
    assert_eq!(fx.workload(&leased.lease).await, WorkloadState::Absent);
    fx.clean().await;
}

#[tokio::test]
async fn failed_verify_command_prevents_the_start() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    fx.verify(&["true"]);
    fx.verify(&["sh", "-c", "echo not on $LEVELHEAD_SLOT; exit 7"]);
    let leased = fx.create().await.unwrap();
    let failure = fx.start(&leased, 1).await.unwrap_err();
    refused(&failure, FailureClass::Workload, "exited with status 7; last output: not on web-0");
    assert_eq!(fx.workload(&leased.lease).await, WorkloadState::Absent);
    assert_eq!(containers(&fx.docker, &fx.run.to_string()).await.len(), 1);
    fx.clean().await;
}

#[tokio::test]
async fn listing_excludes_nodes_of_other_providers() {
    let Some(fx) = Fixture::new(&[]).await else {
        return;
    };
    let attempt = AttemptId::derive(fx.run, &fx.slot, Generation::new(1), AttemptOrdinal::new(9));
    let labels = [
        ("levelhead.run", fx.run.to_string()),
        ("levelhead.provider", "other".to_owned()),
        ("levelhead.slot", fx.slot.to_string()),
        ("levelhead.attempt", attempt.uuid.to_string()),
        ("levelhead.ordinal", "9".to_owned()),
        ("levelhead.fence", "1".to_owned()),
        ("levelhead.role", "node".to_owned()),
    ];
    let other = create_directly(&fx, &format!("other-{}", fx.run), &labels).await;
    assert_eq!(fx.provider.list_owned(fx.run).await, Listing::Complete(Vec::new()));
    remove(&fx.docker, &other).await;
    fx.clean().await;
}

#[tokio::test]
async fn secret_appears_only_in_its_own_variable() {
    let Some(mut fx) = Fixture::new(&[]).await else {
        return;
    };
    let file = fx.provider_env.base_dir.join("key");
    let write = |value: &str| {
        use std::os::unix::fs::PermissionsExt as _;
        std::fs::write(&file, value).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
    };
    write("canary-5f2b91");
    fx.spec.boot.secret_env.insert("API_KEY".to_owned(), "file:key".parse().unwrap());
    fx.spec.boot.command =
        ["sh", "-c", "echo key is $API_KEY; sleep 3600"].map(String::from).to_vec();
    let leased = fx.create().await.unwrap();
    fx.start(&leased, 1).await.unwrap();
    let mut shown = fx.docker.inspect_container(leased.lease.id.as_str(), None).await.unwrap();
    let env = shown.config.as_mut().unwrap().env.take().unwrap();
    assert!(env.contains(&"API_KEY=canary-5f2b91".to_owned()));
    assert!(!serde_json::to_string(&json!(shown)).unwrap().contains("canary-5f2b91"));
    fx.cancel(&leased.lease).await.unwrap();
    let seen = fx.workload(&leased.lease).await;
    let WorkloadState::Exited { tail, .. } = seen else { panic!("{seen:?}") };
    assert!(tail.as_str().contains("key is") && !tail.as_str().contains("canary"), "{tail}");
    // A container's environment is fixed at creation, so a new value needs a new container.
    write("canary-other");
    let failure = fx.start(&leased, 2).await.unwrap_err();
    refused(&failure, FailureClass::NotFound, "API_KEY changed");
    assert!(!failure.message.as_str().contains("canary"), "{failure:?}");
    fx.clean().await;
}

#[tokio::test]
async fn containers_that_inherited_our_labels_are_not_touched() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    let lease = fx.create().await.unwrap().lease;
    let node = fx.docker.inspect_container(lease.id.as_str(), None).await.unwrap();
    let inherited = node.config.unwrap().labels.unwrap();
    fx.provider = fx.another(&[]);
    for role in ["node", "hook", "verify"] {
        let labels = inherited.iter().map(|(name, value)| (name.as_str(), value.clone()));
        let labels: Vec<_> = labels.chain([("levelhead.role", role.to_owned())]).collect();
        let id = create_directly(&fx, &format!("mine-{}", fx.run), &labels).await;
        fx.docker.start_container(&id, None).await.unwrap();
        fx.cancel(&lease).await.unwrap();
        fx.destroy(&lease).await.unwrap();
        let Listing::Complete(all) = fx.provider.list_owned(fx.run).await else { panic!("{role}") };
        assert!(all.iter().all(|one| one.site.unproven), "{all:?}");
        assert_eq!(fx.inspect(None).await, reconciler_core::effect::Inspection::Absent);
        let state = fx.docker.inspect_container(&id, None).await.unwrap().state.unwrap();
        assert_eq!(state.running, Some(true), "{role}");
        remove(&fx.docker, &id).await;
    }
    fx.clean().await;
}

/// Restoring a journal needs this fence, and must not depend on the engine.
#[tokio::test]
async fn highest_fence_is_stored_outside_the_journal() {
    let Some(fx) = Fixture::new(&[]).await else { return };
    let lease = fx.create().await.unwrap().lease;
    let providers = fx.provider_env.state_dir.parent().unwrap();
    assert_eq!(executor_plugin::highest_fence(providers).unwrap(), lease.fence);
    fx.clean().await;
}
