//! Declared volumes of containers, and copies of them through the engine.

use std::fs;

use bollard::{
    models::VolumeCreateRequest,
    query_parameters::{RemoveImageOptions, RemoveVolumeOptions},
};

use super::{
    engine::{image_with_a_volume, volumes},
    support::fleet::{Fleet, provider},
};
use crate::{
    cli::data::volumes::support::{
        directory, fill_with_attributes, fill_with_everything, listed, run, tree,
    },
    support::world::World,
};

/// The node and its hook each add a letter to `rows`, as a user who does not own the image's volume.
fn config(image: &str, name: &str) -> String {
    format!(
        r#"{}[volume.data]
name = "{name}"
[group.db]
count = 1
provider = "box"
shape.image = "{image}"
boot.command = ["sh", "-c", "echo -n n >> rows; exec sleep 3600"]
boot.workdir = "{{volume:data}}"
boot.volumes = ["data:/cache"]
boot.user = "1234"
boot.settle = "50ms"
policy.hooks.pre_start = {{ command = ["sh", "-c", "echo -n h >> {{volume:data}}/rows"] }}
policy.probes.readiness = {{ exec = "grep -q n$ {{volume:data}}/rows", interval = "1s", timeout = "1s" }}
"#,
        provider("networks = ['none']")
    )
}

fn is_directory_usable(fleet: &Fleet, volume: &str) -> bool {
    let found = fleet.ask(fleet.docker.inspect_volume(volume)).unwrap();
    rustix::process::geteuid().is_root() && fs::metadata(found.mountpoint).is_ok()
}

#[test]
fn a_copy_through_the_api_says_what_it_loses() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let name = format!("levelhead-test-{}", fleet.world.uuid());
    let body = format!("{}[volume.data]\nname = '{name}'\nprovider = 'box'\n", provider(""));
    let idle = "[group.a]\ncount = 0\nboot.command = ['true']";
    fleet.world.write(&(body + idle));
    run(&fleet.world, 0, "up --yes");
    if is_directory_usable(&fleet, &name) {
        // The commands get a view in which the engine's directory is empty.
        let dir = fleet.ask(fleet.docker.inspect_volume(&name)).unwrap().mountpoint;
        let hide = format!("mount -t tmpfs none {dir}/.. && exec \"$@\"");
        let prefix = ["unshare", "--mount", "sh", "-c", &hide, "sh"];
        fleet.world.run_under(prefix.map(str::to_owned).to_vec());
    }
    let (world, other) = (&fleet.world, World::new(&format!("[volume.data]\n{idle}")));
    run(&other, 0, "up --yes");
    let (dir, archive) = (directory(&other, "data"), world.dir().join("in.tar"));
    fill_with_everything(&dir);
    fill_with_attributes(&dir);
    run(&other, 0, &format!("volume backup data {}", archive.display()));
    let done = run(world, 0, "volume restore data in.tar");
    assert!(done.err.contains("holes of sparse files: hole"), "{done:?}");
    assert!(!done.err.contains("capabilities") && !done.err.contains("owners"), "{done:?}");
    assert!(run(world, 0, "volume snapshot data").err.contains("extended attributes, ACLs"));
    run(world, 0, "down --volumes --yes");
    fleet.assert_cleaned_up();
}

#[test]
fn a_named_volume_is_owned_copied_and_never_recreated_empty() {
    let Some(fleet) = Fleet::new("") else { return };
    let (world, docker) = (&fleet.world, &fleet.docker);
    let image = fleet.ask(image_with_a_volume(docker, world.uuid()));
    let name = format!("levelhead-test-{}", world.uuid());
    let remove = || fleet.ask(docker.remove_volume(&name, None::<RemoveVolumeOptions>)).unwrap();
    world.write(&config(&image, &name));
    let foreign = VolumeCreateRequest { name: Some(name.clone()), ..Default::default() };
    fleet.ask(docker.create_volume(foreign)).unwrap();
    assert!(run(world, 72, "up --yes").err.contains("external = true"));
    remove();
    run(world, 0, "up --yes");
    assert_eq!(fleet.ask(volumes(docker, world.uuid())), [name.as_str()], "there is no slot data");

    // The data goes to a run of processes, gains files there, and comes back.
    let other = World::new("[volume.data]\n[group.a]\ncount = 0\nboot.command = ['true']");
    let file = |name: &str| world.dir().join(name).display().to_string();
    assert_eq!(world.json(&["volume", "backup", "data", "out.tar"])["writers_stopped"], false);
    run(&other, 0, &format!("volume restore data {}", file("out.tar")));
    let dir = directory(&other, "data");
    assert_eq!(fs::read_to_string(dir.join("rows")).unwrap(), "hn");
    fs::remove_file(dir.join("rows")).unwrap();
    fill_with_everything(&dir);
    if is_directory_usable(&fleet, &name) {
        fill_with_attributes(&dir);
    }
    let content = tree(&dir);
    run(&other, 0, &format!("volume backup data {}", file("in.tar")));
    run(world, 71, "volume restore data in.tar");
    run(world, 0, "stop db --yes");
    run(world, 0, "volume restore data in.tar");
    assert_eq!(world.json(&["volume", "backup", "data", "again.tar"])["writers_stopped"], true);
    run(&other, 0, &format!("volume restore data {}", file("again.tar")));
    assert_eq!(tree(&dir), content);

    run(world, 0, "down --yes");
    remove();
    assert_eq!(listed(world, "data")["status"], "lost");
    run(world, 72, "up --yes");
    assert!(fleet.ask(docker.inspect_volume(&name)).is_err() && fleet.nodes().is_empty());
    run(world, 0, "volume restore data before-restore-1");
    run(world, 0, "up --yes");
    run(world, 0, "down --volumes --yes");
    fleet.assert_cleaned_up();
    fleet.ask(docker.remove_image(&image, None::<RemoveImageOptions>, None)).unwrap();
}
