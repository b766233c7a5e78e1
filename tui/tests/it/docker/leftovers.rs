//! `down` leaves only the volumes that are declared as kept.

use std::collections::BTreeMap;

use bollard::{
    models::MountPoint,
    query_parameters::{RemoveImageOptions, RemoveVolumeOptions},
};

use super::{
    engine::image_with_a_volume,
    support::fleet::{Fleet, IMAGE, group, provider},
};

/// The names of all nodes' volumes, with their mount points.
fn volumes(fleet: &Fleet) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for one in fleet.nodes().into_values().flatten() {
        let seen = fleet.ask(fleet.docker.inspect_container(&one.id, None)).unwrap();
        let named = |mount: MountPoint| mount.name.zip(mount.destination);
        found.extend(seen.mounts.unwrap_or_default().into_iter().filter_map(named));
    }
    found
}

/// Per-attempt volumes and empty image volumes are removed, including those of replaced nodes.
#[test]
fn down_leaves_only_kept_volumes() {
    let Some(mut fleet) = Fleet::new("") else { return };
    let image = fleet.ask(image_with_a_volume(&fleet.docker, fleet.world.uuid()));
    let kept = format!("levelhead-test-{}", fleet.world.uuid());
    let options = format!(
        "networks = [\"none\"]\nvolumes = [{{ name = \"{kept}\", path = \"/kept\", keep = true }}, \
         {{ name = \"own\", path = \"/own\" }}]"
    );
    let web = group("web", 2, r#"["sleep", "3600"]"#, "").replace(IMAGE, &image);
    fleet.world.write(&(provider(&options) + &web));
    fleet.world.drive();
    fleet.world.until_state("converged");
    let mut all = volumes(&fleet);
    let old = fleet.node("web-0").id;
    let kill = bollard::query_parameters::KillContainerOptions { signal: "KILL".to_owned() };
    fleet.ask(fleet.docker.kill_container(&old, Some(kill))).unwrap();
    fleet.until_replaced("web-0", &old);
    fleet.world.until_state("converged");
    all.extend(volumes(&fleet));
    let at = |place: &str| all.values().filter(|at| *at == place).count();
    assert_eq!((at("/own"), at("/cache"), at("/kept")), (3, 2, 1), "{all:?}");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
    for (name, place) in &all {
        let is_there = fleet.ask(fleet.docker.inspect_volume(name)).is_ok();
        assert_eq!(is_there, *name == kept, "{name} at {place}");
    }
    fleet.ask(fleet.docker.remove_volume(&kept, None::<RemoveVolumeOptions>)).unwrap();
    let gone = fleet.docker.remove_image(&image, None::<RemoveImageOptions>, None);
    fleet.ask(gone).unwrap();
}
