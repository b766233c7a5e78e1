//! `levelhead migrate` between the `process` provider and a fake cloud.

use std::{fs, time::Duration};

use super::support::{CLOUD, expect, fault, instances, refused, with_cloud, words};
use crate::support::{
    driver_kills::kill_after,
    world::{World, until_true},
};

/// As a process, it fails while the file `broken` exists. `more` are further keys of the group.
fn web(world: &World, more: &str) -> String {
    format!(
        "{CLOUD}[group.web]\ncount = 2\n{more}\n[group.web.boot]\nworkdir = \"{}\"\n\
         command = [\"sh\", \"-c\", \"test ! -e broken && exec sleep 86391\"]\nsettle = \"200ms\"\n",
        world.dir().display()
    )
}

fn started(more: &str) -> World {
    let world = with_cloud("");
    world.write(&web(&world, more));
    expect(&world, 0, "up --yes");
    world
}

fn commits(world: &World) -> Vec<String> {
    let events = world.events().into_iter().filter(|event| event["kind"] == "migration");
    events.map(|event| event["text"].to_string()).collect()
}

#[track_caller]
fn assert_on(world: &World, provider: &str) {
    let expected = if provider == "cloud" { (2, 0) } else { (0, 2) };
    assert_eq!((instances(world).len(), world.alive().len()), expected);
    assert!(world.alive().values().all(|pids| pids.len() == 1));
    assert_eq!(world.status()["groups"][0]["provider"], provider);
}

#[test]
fn migration_outlasts_the_file_until_that_names_another_provider() {
    let mut world = started("");
    refused(&world, 65, "migrate web --to nowhere --yes", "there is no provider `nowhere`");
    fault(&world, "html");
    refused(&world, 71, "migrate web --to cloud --yes", "provider `cloud` cannot be listed");
    fault(&world, "none");

    world.drive();
    let plan = expect(&world, 0, "migrate web --to cloud --dry-run").out;
    assert!(plan.contains("2 to replace") && plan.contains("The file is not edited"), "{plan}");
    expect(&world, 0, "migrate web --to cloud --yes");
    assert_on(&world, "cloud");
    assert!(commits(&world)[0].contains("(version 2)"));

    assert_eq!(world.json(&words("plan"))["empty"], true);
    world.write(&web(&world, "role = \"edge\""));
    expect(&world, 0, "up --yes");
    assert_on(&world, "cloud");
    world.write(&web(&world, "role = \"edge\"\nprovider = \"cloud\""));
    assert_eq!(world.json(&words("plan"))["empty"], true);
    expect(&world, 0, "up --yes");
    assert_eq!(world.status()["file"]["revised"].as_array().map_or(0, Vec::len), 0);
    world.write(&web(&world, "role = \"edge\""));
    expect(&world, 0, "up --yes");
    assert_on(&world, "process");

    world.write(&web(&world, "role = \"edge\"\nproviders = [\"process\", \"cloud\"]"));
    expect(&world, 0, "up --yes");
    refused(&world, 71, "migrate web --to process --yes", "list already has `process`");
}

#[test]
fn failed_migration_rolls_back_and_keeps_the_generation() {
    let world = started("provider = \"cloud\"");
    let calls = || fs::read_to_string(world.dir().join("cloud/calls")).unwrap();
    fs::write(world.dir().join("broken"), "").unwrap();
    refused(&world, 72, "migrate web --to process --yes", "rollback started");
    assert_on(&world, "cloud");
    assert!(!calls().contains("cancel-bootstrap"), "no old node was touched");
    assert_eq!(commits(&world), [""; 0]);
    fs::remove_file(world.dir().join("broken")).unwrap();
    expect(&world, 0, "migrate web --to process --yes");
    assert_on(&world, "process");
    assert!(commits(&world)[0].contains("(version 2)"));
}

#[test]
fn killed_migration_resumes_or_rolls_back() {
    let world = started("");
    for (to, generation) in [("cloud", 2), ("process", 3)] {
        let line = format!("migrate web --to {to} --yes");
        for after in [150, 300, 450] {
            kill_after(&world, &words(&line), Duration::from_millis(after));
            assert!(instances(&world).len() + world.alive().len() >= 2, "capacity was lost");
        }
        expect(&world, 0, &line);
        assert_on(&world, to);
        let commits = commits(&world);
        assert_eq!(commits.len(), generation - 1, "{commits:?}");
        assert!(commits[generation - 2].contains(&format!("(version {generation})")));
    }

    // The observation window holds the migration open.
    world.write(&web(&world, "policy.update.observation = \"4m\""));
    expect(&world, 0, "up --yes");
    let pids = world.pids();
    let mut command = world.spawn("migrate", &words("migrate web --to cloud --yes"));
    until_true("a candidate exists", || !instances(&world).is_empty());
    command.kill().unwrap();
    command.wait().unwrap();
    world.write(&web(&world, ""));
    expect(&world, 0, "rollback web --yes");
    assert_on(&world, "process");
    assert_eq!((world.pids(), commits(&world).len()), (pids, 2));
}

#[test]
fn groups_with_data_are_refused_with_the_commands_that_move_it() {
    let world = with_cloud(
        "[volume.files]\n\
         [group.db]\ncount = 1\nboot = { command = [\"sleep\", \"86391\"], volumes = [\"files\"] }\n\
         [group.cache]\ncount = 1\nboot.workdir = \"{data}\"\nboot.command = [\"sleep\", \"86391\"]\n",
    );
    expect(&world, 0, "up --yes");
    refused(&world, 71, "migrate db --to cloud --yes", "volume backup files files.tar");
    refused(&world, 71, "migrate cache --to cloud --yes", "slot data");
    assert_eq!(instances(&world), [""; 0]);
}

#[test]
fn migrated_group_takes_the_defaults_of_its_new_provider() {
    let world = with_cloud("");
    let head = format!(
        "run = \"it\"\nuuid = \"{}\"\n[group.web]\n\
         boot = {{ command = [\"sleep\", \"86391\"], settle = \"50ms\" }}\n",
        world.uuid()
    );
    world.write_raw(&head);
    expect(&world, 0, "up --yes");
    world.write_raw(&format!("{head}{CLOUD}"));
    refused(&world, 65, "migrate web --to cloud --yes", "not applied");
    expect(&world, 0, "up --yes");
    let plan = expect(&world, 0, "migrate web --to cloud --yes").err;
    assert!(plan.contains("boot.workdir"), "{plan}");
    let status = expect(&world, 0, "status").out;
    assert!(status.contains("web: moved to provider cloud by `migrate`"), "{status}");
    assert_eq!(world.json(&words("plan"))["empty"], true);
    world.write_raw(&format!("{head}provider = \"cloud\"\n{CLOUD}"));
    assert_eq!(world.json(&words("plan"))["empty"], true);
    world.write_raw(&format!("{head}{CLOUD}"));
    expect(&world, 0, "down --yes");
    assert_eq!(world.status()["file"]["revised"].as_array().map_or(0, Vec::len), 0);
    world.write_raw(&format!("{head}ttl = 8\n"));
    refused(&world, 65, "plan", "`8` has no unit");
}
