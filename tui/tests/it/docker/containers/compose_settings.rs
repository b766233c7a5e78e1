//! The container settings that a Compose project needs: its names, logging, configs, credentials in
//! labels, and a shared network.

use serde_json::json;

use super::support::{down, inspect, shell, sleeper, write, write_secret};
use crate::{docker::support::fleet::Fleet, support::world::until_true};

const UP: &[&str] = &["up", "FILE", "--yes"];

#[test]
fn a_container_gets_the_names_of_its_project_and_its_credentials() {
    let Some(fleet) = Fleet::new("") else { return };
    let (world, project) = (&fleet.world, format!("lh{}", &fleet.world.uuid()[..8]));
    write_secret(world, ".env", "SALT=pepper\nADMIN_PASSWORD=hunter-$SALT\n");
    let keys = "shape.labels.auth = 'admin:${ADMIN_PASSWORD}'\n\
        boot.logging = { driver = 'local', options = { max-file = 3 } }\n\
        boot.configs = { '/etc/site/conf' = '{port} ${ADMIN_PASSWORD}' }";
    let top = format!(
        "compose_project = '{project}'\nenv_file = [{{ path = '.env', format = 'compose' }}]\n"
    );
    write(world, &(top + &sleeper("web", keys)));
    world.expect(0, UP);
    let found = inspect(&fleet, "web-0");
    let labels = ["auth", "com.docker.compose.project", "com.docker.compose.service"];
    assert_eq!(
        labels.map(|name| &found["Config"]["Labels"][name]),
        ["admin:hunter-pepper", &project, "web"]
    );
    assert_eq!(
        found["HostConfig"]["LogConfig"],
        json!({"Type": "local", "Config": {"max-file": "3"}})
    );
    assert_eq!(shell(&fleet, "web-0", "cat /etc/site/conf"), "{port} hunter-pepper");
    let names = format!(
        "httpd -p 80 -h /etc/site; for n in {project}-web-1 web.{project}_default; do wget -qO- $n/conf; done"
    );
    assert_eq!(shell(&fleet, "web-0", &names), "{port} hunter-pepper".repeat(2));
    let stored = world.expect(0, &["file", "render", "FILE"]).out + &world.status().to_string();
    assert!(!stored.contains("hunter"), "{stored}");
    down(&fleet);
}

#[test]
fn a_container_follows_the_network_of_its_owner_through_a_restart_and_an_update() {
    let Some(fleet) = Fleet::new("") else { return };
    let file = |version: u32| {
        let keys = format!("boot.env.VERSION = '{version}'\npolicy.update.observation = '0s'");
        let owner = sleeper("vpn", &keys);
        owner + &sleeper("app", "after = { vpn = 'started' }\nboot.networks = ['group:vpn']")
    };
    let follows = || {
        let namespace = |slot| shell(&fleet, slot, "readlink /proc/self/ns/net");
        until_true("both run", || {
            fleet.nodes().values().flatten().filter(|one| one.runs).count() == 2
        });
        assert_eq!(namespace("app-0"), namespace("vpn-0"));
    };
    write(&fleet.world, &file(1));
    fleet.world.expect(0, UP);
    follows();
    fleet.world.expect(0, &["restart", "vpn", "--file", "FILE", "--yes"]);
    follows();
    write(&fleet.world, &file(2));
    fleet.world.expect(0, UP);
    follows();
    down(&fleet);
}
