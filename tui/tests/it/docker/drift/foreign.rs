//! A container that has the run's labels, but is not one of its nodes.

use std::collections::HashMap;

use bollard::{models::ContainerCreateBody, query_parameters::CreateContainerOptions};

use crate::docker::{
    engine::remove,
    support::fleet::{Fleet, IMAGE, sleepers},
};

#[test]
fn container_with_invalid_labels_does_not_hide_the_loss_of_a_node() {
    let Some(mut fleet) = Fleet::new(&sleepers(1)) else {
        return;
    };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let labels = [("run", fleet.world.uuid()), ("provider", "box"), ("slot", "?")];
    let labels = labels.map(|(name, value)| (format!("levelhead.{name}"), value.to_owned()));
    let body = ContainerCreateBody {
        image: Some(IMAGE.to_owned()),
        cmd: Some(vec!["true".to_owned()]),
        labels: Some(HashMap::from(labels)),
        ..ContainerCreateBody::default()
    };
    fleet.ask(fleet.docker.create_container(None::<CreateContainerOptions>, body)).unwrap();
    // The first loss happens without a driver, and the second one under it.
    let first = fleet.node("web-0").id;
    fleet.ask(remove(&fleet.docker, &first));
    fleet.world.drive();
    let second = fleet.until_replaced("web-0", &first).id;
    fleet.ask(remove(&fleet.docker, &second));
    fleet.until_replaced("web-0", &second);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(fleet.nodes().into_keys().collect::<Vec<_>>(), ["?"]);
}
