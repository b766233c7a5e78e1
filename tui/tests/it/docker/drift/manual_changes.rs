//! Manual changes to containers: lost ones are replaced, and doubtful ones are left alone.

use std::collections::HashMap;

use bollard::{
    models::ContainerCreateBody,
    query_parameters::{CreateContainerOptions, KillContainerOptions, RenameContainerOptions},
};
use serde_json::Value;

use crate::{
    docker::{
        engine::remove,
        support::fleet::{Fleet, IMAGE, sleepers},
    },
    support::world::{node, until, until_true},
};

/// `docker kill` and `docker rm -f` end a node's attempt. Renaming and pausing do not.
#[test]
fn lost_containers_are_replaced_but_not_renamed_or_paused_ones() {
    let Some(mut fleet) = Fleet::new(&sleepers(5)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    let kill = KillContainerOptions { signal: "KILL".to_owned() };
    fleet.ask(fleet.docker.kill_container(&before["web-0"], Some(kill))).unwrap();
    fleet.ask(remove(&fleet.docker, &before["web-1"]));
    let name = format!("by-hand-{}", fleet.world.uuid());
    let rename = RenameContainerOptions { name };
    fleet.ask(fleet.docker.rename_container(&before["web-2"], rename)).unwrap();
    fleet.ask(fleet.docker.pause_container(&before["web-3"])).unwrap();
    for slot in ["web-0", "web-1"] {
        fleet.until_replaced(slot, &before[slot]);
    }
    fleet.world.until_state("converged");
    let after = fleet.ids();
    for slot in ["web-2", "web-3", "web-4"] {
        assert_eq!(after[slot], before[slot], "{slot}");
    }
    let view = fleet.world.status();
    assert_eq!(view["holds"], Value::Array(Vec::new()));
    assert_eq!(node(&view, "web-0")["attempt"], 2, "{view}");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// Only that slot is held. The container is reported and left untouched.
#[test]
fn foreign_container_with_a_node_name_holds_the_slot() {
    let Some(mut fleet) = Fleet::new(&sleepers(2)) else { return };
    let body = ContainerCreateBody {
        image: Some(IMAGE.to_owned()),
        cmd: Some(vec!["sleep".to_owned(), "60".to_owned()]),
        labels: Some(HashMap::new()),
        ..ContainerCreateBody::default()
    };
    let options =
        CreateContainerOptions { name: Some(fleet.first_name("web-0")), ..Default::default() };
    let foreign = fleet.ask(fleet.docker.create_container(Some(options), body)).unwrap().id;
    fleet.world.drive();
    let held = until("web-0 is held", || {
        let view = fleet.world.status();
        let held = view["holds"].as_array().unwrap().first().cloned();
        held.filter(|_| node(&view, "web-1")["ready"] == true)
    });
    assert_eq!(held["code"], "effect.refused", "{held}");
    assert!(held["text"].as_str().unwrap().contains("does not belong to this attempt"), "{held}");
    fleet.ask(fleet.docker.inspect_container(&foreign, None)).unwrap();
    fleet.ask(remove(&fleet.docker, &foreign));
    let shown = fleet.world.expect(0, &["release", "web-0", "--file", "FILE"]);
    let all = format!("{}{}", shown.out, shown.err);
    let next =
        all.lines().find_map(|line| line.strip_prefix("next: ")).expect("a suggested command");
    assert_eq!(fleet.world.paste(next).code, 0, "{next}");
    until_true("web-0 is there", || fleet.nodes().contains_key("web-0"));
    fleet.world.until_state("converged");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// This holds even if every node was removed or killed.
#[test]
fn losses_without_a_driver_are_in_the_next_plan() {
    let Some(fleet) = Fleet::new(&sleepers(3)) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    for (lost, is_removed) in [(3, true), (1, true), (1, false)] {
        for id in fleet.ids().values().take(lost) {
            if is_removed {
                fleet.ask(remove(&fleet.docker, id));
            } else {
                fleet.ask(fleet.docker.stop_container(id, None)).unwrap();
            }
        }
        let plan = fleet.world.json(&["plan", "FILE"]);
        assert_eq!((&plan["empty"], &plan["held"]), (&false.into(), &0.into()), "{plan}");
        fleet.world.expect(0, &["up", "FILE", "--confirm", plan["hash"].as_str().unwrap()]);
        assert_eq!(fleet.ids().len(), 3);
    }
}
