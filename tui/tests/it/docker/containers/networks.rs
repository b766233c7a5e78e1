//! Networks are created, joined and removed, and foreign ones are left alone.

use bollard::models::NetworkCreateRequest;

use super::support::{down, inspect, shell, sleeper, write};
use crate::{
    docker::support::fleet::Fleet,
    support::world::{group, until_true},
};

#[test]
fn containers_find_each_other_by_name_on_their_networks() {
    let Some(mut fleet) = Fleet::new("") else { return };
    // The driver starts without any container, so the built-in provider is not in use yet.
    let process = group("local", 1, r#"["sleep", "3600"]"#);
    write(&fleet.world, &process);
    fleet.world.drive();
    fleet.world.until_state("converged");
    assert!(!fleet.world.status()["providers"].to_string().contains("docker"));

    let net = format!("10.231.{}", std::process::id() % 256);
    let db =
        format!("boot.networks = [{{ name = 'back', aliases = ['sql'], address = '{net}.9' }}]");
    let containers = sleeper("db", &db)
        + &sleeper("web", "boot.networks = ['default', 'back']")
        + &sleeper("front", "")
        + &format!("[network.back]\ninternal = true\nsubnet = '{net}.0/24'\n");
    write(&fleet.world, &(process.clone() + &containers));
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let resolve =
        |slot: &str, name: &str| shell(&fleet, slot, &format!("nslookup -type=a {name}."));
    for name in ["db", "db-0", "sql"] {
        assert!(resolve("web-0", name).contains(&format!("{net}.9")), "{name}");
    }
    let front = inspect(&fleet, "front-0")["NetworkSettings"]["Networks"].clone();
    let [(name, front)] = Vec::from_iter(front.as_object().unwrap())[..] else { panic!("{front}") };
    assert!(name.ends_with("-default"), "{name}");
    assert!(resolve("web-0", "front").contains(front["IPAddress"].as_str().unwrap()));
    let back = name.replace("-default", "-back");
    assert_eq!(inspect(&fleet, "db-0")["HostConfig"]["NetworkMode"], back);
    assert_eq!(fleet.ask(fleet.docker.inspect_network(&back, None)).unwrap().internal, Some(true));

    // The file no longer mentions the provider, and no driver remembers it.
    fleet.world.stop_drivers();
    write(&fleet.world, &process);
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
    down(&fleet);
}

#[test]
fn a_foreign_network_is_used_only_if_it_is_external() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let name = format!("levelhead-test-{}", fleet.world.uuid());
    let foreign = NetworkCreateRequest { name: name.clone(), ..Default::default() };
    let id = fleet.ask(fleet.docker.create_network(foreign)).unwrap().id;
    let body = sleeper("web", "") + &format!("[network.default]\nname = '{name}'\n");
    write(&fleet.world, &body);
    fleet.world.drive();
    let status = || fleet.world.run(&["status", "FILE"]).out;
    until_true("the network is refused", || status().contains("does not belong to this run"));
    assert!(fleet.nodes().is_empty());

    write(&fleet.world, &(body + "external = true\n"));
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    assert_eq!(inspect(&fleet, "web-0")["NetworkSettings"]["Networks"][&name]["NetworkID"], id);
    down(&fleet);
    fleet.ask(fleet.docker.remove_network(&id)).expect("the foreign network still exists");
}
