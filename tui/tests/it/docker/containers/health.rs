//! Version 2 uses an image's `ENTRYPOINT`, and its `HEALTHCHECK` decides readiness.

use serde_json::json;

use super::support::{derive_image, down, inspect, shell, sleeper, write};
use crate::{
    docker::support::fleet::{Fleet, IMAGE},
    support::world::until_true,
};

#[test]
fn a_node_is_ready_only_while_it_is_healthy() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let changes =
        "ENTRYPOINT [\"env\"]\nHEALTHCHECK --interval=300ms --retries=1 CMD test -e /tmp/ok";
    let image = derive_image(&fleet, &format!("levelhead-test/{}", fleet.world.uuid()), changes);
    let checked = |name: &str, more: &str| sleeper(name, more).replace("IMAGE", &image);
    let body = "[provider.docker]\nnetworks = ['none']\n".to_owned()
        + &checked("db", "")
        + &checked(
            "probed",
            "boot.healthcheck.interval = '1h'\npolicy.probes.readiness.exec = 'true'",
        )
        + &sleeper("web", "after = { db = 'ready' }");
    write(&fleet.world, &body);
    fleet.world.drive();
    let is_ready = |slot: &str| {
        let view = fleet.world.status();
        view["nodes"].as_array().unwrap().iter().any(|it| it["slot"] == slot && it["ready"] == true)
    };
    let shows = |text: &str| fleet.world.run(&["status", "FILE"]).out.contains(text);
    until_true("the probe decides for its group", || is_ready("probed-0"));
    until_true("the failed check is shown", || shows("health check failed with status 1"));
    assert!(!is_ready("db-0") && !fleet.nodes().contains_key("web-0"));
    assert_eq!(inspect(&fleet, "db-0")["Config"]["Entrypoint"], json!(["env"]));

    shell(&fleet, "db-0", "touch /tmp/ok");
    until_true("the dependent starts", || is_ready("web-0"));
    assert_eq!(fleet.world.events_of("probe", "web-0"), [json!(null); 0], "{IMAGE} has no check");
    assert!(!fleet.world.events_of("probe", "db-0").is_empty());
    shell(&fleet, "db-0", "rm /tmp/ok");
    until_true("the node is unready again", || !is_ready("db-0"));
    down(&fleet);
    fleet.untag(&image);
}
