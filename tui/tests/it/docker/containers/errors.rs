//! Invalid container and network settings are refused with their cause, before any engine is asked.

use super::support::{sleeper, write};
use crate::support::world::World;

const CASES: [(&str, &str); 23] = [
    ("boot.mounts = ['data:/data']", "declare [volume.data]"),
    ("boot.mounts = ['./a:relative']", "invalid mount"),
    ("boot.mounts = ['./a:/x', { tmpfs = true, path = '/x/' }]", "two mounts have the path /x"),
    ("boot.mounts = [{ path = '/x', size = '1M' }]", "has no `size`"),
    ("boot.secret_files = { '/run/a' = 'hunter2' }", "expected a secret reference"),
    ("boot.read_only = true\nboot.secret_files = { '/key' = 'env:KEY' }", "a directory of its own"),
    ("boot.ulimits = { files = 1 }", "unknown limit `files`"),
    ("boot.ulimits = { nofile = { soft = 2, hard = 1 } }", "above the hard limit"),
    ("boot.devices = ['fuse']", "HOST_PATH[:PATH[:PERMISSIONS]]"),
    ("boot.extra_hosts = ['db']", "NAME:ADDRESS"),
    ("boot.healthcheck = 'yes'", "invalid value for `healthcheck`"),
    ("boot.healthcheck.command = 'nc localhost {port}'", "the node has no port"),
    ("boot.entrypoint = ['wait-for', '{nodes:web}']", "cannot be used here"),
    ("shape.platform = 'amd64'", "OS/ARCH"),
    ("boot.networks = ['back']", "add [network.back]"),
    ("boot.networks = ['host', 'default']", "cannot be combined"),
    (
        "boot.networks = [{ name = 'default', address = '10.9.0.2' }]",
        "needs a network with a `subnet`",
    ),
    ("[network.n]\nsubnet = '10.9.0.0/24'\ngateway = '10.8.0.1'", "outside the network's subnet"),
    ("[network.n]\nexternal = true\ndriver = 'bridge'", "cannot be set for an external network"),
    ("[network.n]\nprovider = 'process'", "has no networks"),
    (
        "count = 2\nboot.networks = [{ name = 'n', address = '10.9.0.2' }]\n[network.n]\nsubnet = '10.9.0.0/24'",
        "cannot share address 10.9.0.2",
    ),
    (
        "boot.ports = ['http']\npolicy.probes.readiness.tcp = 'http'\n[network.default]\ninternal = true",
        "give the probe a port number",
    ),
    (
        "[group.job]\nboot.command = 'true'\nboot.cap_add = ['NET_ADMIN']",
        "`cap_add` needs a container",
    ),
];

#[test]
fn invalid_settings_name_their_cause() {
    let world = World::new("");
    for (keys, cause) in CASES {
        write(&world, &sleeper("web", keys));
        let error = world.expect(65, &["validate", "FILE"]).err;
        assert!(error.contains(cause) && !error.contains("hunter2"), "{keys}: {error}");
    }
}

#[test]
fn the_keys_for_version_1_behaviour_give_its_revision() {
    let Some(fleet) = crate::docker::support::fleet::Fleet::of_version_1("") else { return };
    let world = &fleet.world;
    let group = sleeper("web", "count = 1\nprovider = 'docker'\nshape.on_new_image = 'report'");
    let specs = || world.json(&["plan", "FILE"])["bound"]["specs"].clone();
    world.write(&group.replace("IMAGE", crate::docker::engine::IMAGE));
    let old = specs();
    assert!(old.to_string().contains("revision"), "{old}");
    let keys = "boot.entrypoint = false\nboot.healthcheck = false\nboot.networks = ['bridge']\n";
    write(world, &(group.clone() + keys));
    assert_eq!(specs(), old);
    write(world, &group);
    assert_ne!(specs(), old);
}
