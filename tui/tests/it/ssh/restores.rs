//! Restores on hosts with little room or a damaged archive, and servers with a new name.

use std::{fs, os::unix::fs::FileExt as _, path::PathBuf};

use super::{provider::write_v2, support::Rig};
use crate::{
    cli::data::volumes::support::{run, snapshot_names},
    support::world::World,
};

const GROUP: &str = "[group.db]\nprovider = 'own'\n[group.db.boot]\ncommand = 'sleep 3600'\n\
    volumes = ['data']\nenv.DIR = '{volume:data}'\nsettle = '50ms'\n";

/// Starts a run whose volume is on the first host, with its backups on the second.
fn start(rig: &Rig, keys: &str) -> World {
    let world = rig.world("");
    let volume = format!(
        "[volume.data]\nhost = '{}'\nmin_free = '1M'\n{keys}\n\
         backup = {{ schedule = '0 0 29 2 *', to = 'archives', host = '{}' }}\n",
        Rig::address(1),
        Rig::address(2)
    );
    write_v2(&world, &(rig.provider("own") + &volume + GROUP));
    run(&world, 0, "up --yes");
    world
}

fn in_node(world: &World, script: &str) -> String {
    world.expect(0, &["exec", "db-0", "--", "sh", "-c", script]).out
}

/// The words of the `levelhead` command that ends a line of `output`.
fn advice<'a>(output: &'a str, verb: &str) -> &'a str {
    let start = output.find(verb).unwrap_or_else(|| panic!("no `{verb}` in {output}"));
    output[start..].lines().next().unwrap().trim_end_matches('`')
}

#[test]
fn a_restore_needs_room_for_one_more_copy_and_keeps_the_old_one_until_told() {
    let Some(rig) = Rig::start(2) else { return };
    let disk = rig.small_disk(1, "disk", "21m");
    let world = start(&rig, &format!("name = '{}/data'", disk.display()));
    in_node(&world, "head -c 10M /dev/urandom >$DIR/blob; echo saved >$DIR/row");
    run(&world, 0, "volume backup data");
    in_node(&world, "echo later >$DIR/row");

    // The refusal stops nothing.
    in_node(&world, "head -c 2M /dev/zero >$DIR/../filler");
    let pids = world.pids();
    let refusal = run(&world, 69, "volume restore data --latest --stop").err;
    assert!(refusal.contains("needs 10.0 MiB") && refusal.contains("only 8.9 MiB"), "{refusal}");
    assert_eq!(world.pids(), pids);
    in_node(&world, "rm $DIR/../filler");

    // A new node needs `min_free`, but one that starts again does not.
    let said = run(&world, 0, "volume restore data --latest --stop").out;
    assert!(said.contains("that takes 10.0 MiB until"), "{said}");
    assert_eq!(in_node(&world, "cat $DIR/row $DIR/../.data.*/row"), "saved\nlater\n");
    assert_eq!(snapshot_names(&world, "data"), ["before-restore-1"]);
    assert!(!world.state().join("providers/own/snapshots").exists());

    in_node(&world, "rm $DIR/blob");
    run(&world, 0, "volume restore data before-restore-1 --stop");
    assert_eq!(in_node(&world, "cat $DIR/row; wc -c <$DIR/blob"), "later\n10485760\n");

    run(&world, 0, advice(&said, "volume snapshot"));
    run(&world, 65, advice(&said, "volume snapshot"));
    assert_eq!(in_node(&world, "ls -A $DIR/.."), ".data.before-restore-2\ndata\n");

    run(&world, 0, "down --volumes --yes");
    assert_eq!(snapshot_names(&world, "data"), ["before-restore-2"]);
}

#[test]
fn a_damaged_backup_is_named_with_the_newest_good_one() {
    let Some(rig) = Rig::start(2) else { return };
    let world = start(&rig, "");
    for row in ["first", "second", "third"] {
        in_node(&world, &format!("head -c 9000 /dev/urandom >$DIR/blob; echo {row} >$DIR/row"));
        run(&world, 0, "volume backup data");
    }

    let listed = fs::read_dir(rig.home(2).join("archives")).unwrap();
    let mut archives: Vec<PathBuf> = listed.map(|entry| entry.unwrap().path()).collect();
    archives.sort();
    let damage = |number: usize, offset| {
        let file = fs::File::options().write(true).open(&archives[number]).unwrap();
        file.write_all_at(b"damaged", offset).unwrap();
    };
    damage(2, 0);
    damage(1, 8_000);

    let refusal = run(&world, 65, "volume restore data --latest --stop").err;
    let newest = archives[2].file_name().unwrap().to_str().unwrap();
    assert!(refusal.contains(newest), "{refusal}");
    assert_eq!(in_node(&world, "cat $DIR/row"), "third\n");

    run(&world, 0, advice(&refusal, "volume restore"));
    assert_eq!(in_node(&world, "cat $DIR/row"), "first\n");
    run(&world, 0, "down --volumes --yes");
}

#[test]
fn a_server_with_a_new_name_is_not_forgotten() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let declare = |name: &str| {
        let host = format!("{{ name = '{name}', address = '{}' }}", Rig::target(1));
        let provider = format!("[provider.own]\nkind = 'ssh'\nhosts = [{host}]\n{}", rig.options());
        write_v2(&world, &format!("{provider}[volume.data]\nhost = '{name}'\n{GROUP}"));
    };
    declare("old");
    run(&world, 0, "up --yes");
    in_node(&world, "echo kept >$DIR/row");

    declare("new");
    let refusal = run(&world, 71, "up --yes").err;
    assert!(refusal.contains("keep `name = \"old\"`"), "{refusal}");
    let refusal = run(&world, 71, "host forget old --yes").err;
    assert!(refusal.contains("lists that server as new"), "{refusal}");

    declare("old");
    run(&world, 0, "up --yes");
    assert_eq!(in_node(&world, "cat $DIR/row"), "kept\n");
    run(&world, 0, "down --volumes --yes");
}
