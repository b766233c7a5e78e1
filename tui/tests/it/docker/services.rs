//! Services in front of containers, and containers that use services.

use std::sync::Arc;

use driver::config::{ProviderRegistry, Source, check};
use executor::{plugin::ProviderFactory, provider::docker::DockerFactory};

use super::support::fleet::{Fleet, IMAGE};
use crate::{
    cli::services::support::{DOWN, GET, Load, UP, address_of, connect, exchange, write_v2},
    docker::engine::image_with_a_volume,
    support::world::servers,
};

/// A group of containers that run `script` and then serve its output over HTTP.
fn httpd(name: &str, image: &str, script: &str, more: &str) -> String {
    format!(
        "[group.{name}]\nshape.image = '{image}'\n{more}\n\
         boot.command = ['sh', '-c', 'mkdir /www; ({script}) > /www/index.html; exec httpd -f -p 80 -h /www']\n\
         boot.ports = {{ http = 80 }}\nboot.init = true\nboot.scratch = ['/www']\nboot.settle = '1ms'\n\
         policy.probes.readiness = {{ http = '/', interval = '1s' }}\n[service.{name}]\n"
    )
}

#[test]
fn no_request_fails_while_a_container_that_uses_a_service_is_replaced() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let file = |version: u32| {
        let script = format!(
            "sleep 0.5; wget -qO /dev/null http://{{service:api}}/ && echo {version} {{nodes:web}}"
        );
        httpd("web", IMAGE, &script, "") + &servers("api", 1) + "[service.api]\n"
    };
    write_v2(world, &file(1));
    world.expect(0, UP);
    let address = address_of(world, "web");
    let load = Load::start(address, &[(GET, false), (GET, false)]);
    load.expect("the start", &["1 web-0:80"]);
    write_v2(world, &file(2));
    assert!(world.expect(0, &["plan", "FILE"]).out.contains("at least 1 of 1 available"));
    world.expect(0, UP);
    load.expect("an update", &["2 web-0:80"]);
    write_v2(world, &file(2).replace("mkdir /www", "exit 1").replacen("'1ms'", "'1m'", 1));
    world.expect(72, UP);
    load.expect("a rollback", &["2 web-0:80"]);
    drop(load);

    write_v2(
        world,
        &(file(2) + &httpd("alone", IMAGE, "echo {service:api}", "boot.networks = ['none']"))
            .replace("[service.alone]\n", ""),
    );
    let refused = world.expect(72, UP);
    assert!(format!("{refused:?}").contains("cannot reach service api"), "{refused:?}");
    world.expect(0, DOWN);
    fleet.assert_cleaned_up();
}

#[test]
fn the_default_surge_yields_to_the_volume_of_an_image() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let image = fleet.ask(image_with_a_volume(&fleet.docker, world.uuid()));
    let file = |version: u32| {
        let script = format!("printf {version} >> /cache/versions; cat /cache/versions");
        httpd("db", &image, &script, "boot.networks = ['bridge']")
    };
    write_v2(world, &file(1));
    world.expect(0, UP);
    let versions = || exchange(&mut connect(address_of(world, "db")).unwrap(), GET).unwrap();
    assert_eq!(versions(), "1");
    write_v2(world, &file(2));
    assert!(world.expect(0, UP).err.contains("the slot's data"));
    assert_eq!(versions(), "12");
    world.expect(0, &["down", "FILE", "--yes", "--volumes"]);
    fleet.untag(&image);
}

#[test]
fn a_lone_container_with_a_writable_bind_mount_does_not_surge() {
    let factory: Arc<dyn ProviderFactory> = Arc::new(DockerFactory);
    let registry = ProviderRegistry::new([factory]);
    for (count, mount, surge) in [(1, "./db:/db", 0), (1, "./db:/db:ro", 1), (2, "./db:/db", 1)] {
        let text = format!(
            "run = 'a'\nuuid = '0b6f4e1c-0f0e-4a51-9d58-6f1c2f3a4b5c'\n[service.db]\n[group.db]\n\
             count = {count}\nshape.image = 'db'\nboot = {{ ports = ['p'], mounts = ['{mount}'] }}\n\
             policy.probes.readiness.http = '/'\n"
        );
        let shape = check(&Source::new("cluster.toml", &text), &registry).unwrap().shape;
        assert_eq!(shape.groups().next().unwrap().policy.update.surge(count), surge, "{text}");
    }
}
