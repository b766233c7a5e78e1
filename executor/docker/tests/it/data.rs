//! The volumes of an image belong to the slot.

use bollard::{
    models::ContainerCreateBody,
    query_parameters::{CreateContainerOptions, RemoveImageOptions},
};
use executor_docker::DockerFactory;
use executor_plugin::ProviderFactory as _;
use reconciler_core::observed::{LeaseFacts, LeaseId};

use crate::{
    engine::{image_with_a_volume, remove},
    support::fixture::{Fixture, options},
};

async fn volume_of(fx: &Fixture) -> String {
    let mounts = fx.docker.inspect_container(&fx.name(), None).await.unwrap().mounts.unwrap();
    assert_eq!(mounts.len(), 1, "{mounts:?}");
    mounts[0].name.clone().unwrap()
}

/// Replaces the fixture's container with one in the format of release 0.1, which writes to its
/// anonymous volume and exits.
async fn as_first_release(fx: &Fixture, lease: LeaseFacts) -> LeaseFacts {
    let config = fx.docker.inspect_container(&fx.name(), None).await.unwrap().config.unwrap();
    let mut labels = config.labels.unwrap();
    labels.remove("levelhead.data").unwrap();
    fx.destroy(&lease).await.unwrap();
    let body = ContainerCreateBody {
        image: config.image,
        labels: Some(labels),
        cmd: Some(["touch", "/cache/rows"].map(String::from).to_vec()),
        network_disabled: Some(true),
        ..ContainerCreateBody::default()
    };
    let name = CreateContainerOptions { name: Some(fx.name()), ..Default::default() };
    let id = fx.docker.create_container(Some(name), body).await.unwrap().id;
    fx.docker.start_container(&id, None).await.unwrap();
    futures_util::StreamExt::count(fx.docker.wait_container(&id, None)).await;
    LeaseFacts { id: LeaseId::new(&id), ..lease }
}

#[tokio::test]
async fn anonymous_volume_from_release_0_1_stays_with_its_slot() {
    let Some(mut fx) = Fixture::new(&[]).await else { return };
    let image = image_with_a_volume(&fx.docker, &fx.run.to_string()).await;
    fx.spec.shape.image = Some(image.clone());
    let store = DockerFactory.data_store(&options(&[]), &fx.provider_env, fx.run).unwrap().unwrap();
    let old = as_first_release(&fx, fx.create().await.unwrap().lease).await;
    let anonymous = volume_of(&fx).await;
    let mut planned = store.list().await.unwrap();
    planned.retain(|data| data.releases.is_none());
    assert!(matches!(&planned[..], [one] if one.id == anonymous && one.in_use), "{planned:?}");

    fx.destroy(&old).await.unwrap();
    let new = fx.create().await.unwrap().lease;
    assert_eq!(volume_of(&fx).await, anonymous);
    assert!(store.delete(&planned).await.is_err(), "it is in use");
    // Not even `docker rm --volumes` deletes it now.
    remove(&fx.docker, new.id.as_str()).await;
    assert!(matches!(&store.list().await.unwrap()[..], [one] if !one.in_use));

    store.delete(&planned).await.unwrap();
    assert!(fx.docker.inspect_volume(&anonymous).await.is_err());
    fx.docker.remove_image(&image, None::<RemoveImageOptions>, None).await.unwrap();
    fx.clean().await;
}
