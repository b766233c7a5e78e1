//! A plan that would give a service an empty place instead of its data is refused.

use std::fs;

use crate::support::world::{World, until_true};

/// A service `group` that appends a line to `place`/rows at each start.
fn store(group: &str, place: &str, rest: &str) -> String {
    format!(
        "[group.{group}]
         boot.command = ['sh', '-c', 'echo row >> {place}/rows; cp {place}/rows seen; exec sleep 600']
         boot.settle = '50ms'
         policy.update.observation = '0s'
         {rest}"
    )
}

fn on_volume(group: &str, volume: &str) -> String {
    let rest = format!("boot.volumes = ['{volume}']\n[volume.{volume}]");
    store(group, &format!("{{volume:{volume}}}"), &rest)
}

fn assert_refused(world: &World, edited: &str, named: &str) {
    let before = world.pids();
    world.write(edited);

    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains(named), "{refused:?}");
    assert!(refused.next().contains("--allow empty-data"), "{refused:?}");
    assert_eq!(world.pids(), before);
}

#[test]
fn a_renamed_volume_is_refused_until_the_user_allows_it() {
    let world = World::new(&on_volume("db", "old"));
    world.expect(0, &["up", "--yes"]);

    assert_refused(&world, &on_volume("db", "new"), "the empty volume `new` in place of `old`");
    assert_refused(&world, &on_volume("store", "new"), "`store` would get the empty volume");

    world.write(&on_volume("db", "new"));
    world.expect(0, &["up", "--yes", "--allow", "empty-data"]);

    // The old volume still has its data, so returning to it needs no permission.
    world.write(&on_volume("store", "old"));
    world.expect(0, &["up", "--yes"]);
    until_true("the old rows are back", || {
        fs::read_to_string(world.dir().join("seen")).is_ok_and(|seen| seen == "row\nrow\n")
    });
}

#[test]
fn a_volume_without_data_may_be_dropped() {
    let idle = |volume: &str| {
        format!(
            "[volume.{volume}]\n[group.db]\nboot.command = 'sleep 600'\nboot.settle = '50ms'
             boot.volumes = ['{volume}']\nboot.env.DIR = '{{volume:{volume}}}'
             policy.update.observation = '0s'"
        )
    };
    let world = World::new(&idle("first"));
    world.expect(0, &["up", "--yes"]);

    world.write(&idle("second"));
    world.expect(0, &["up", "--yes"]);

    world.expect(0, &["exec", "db-0", "--", "sh", "-c", "echo row >$DIR/rows"]);
    assert_refused(&world, &idle("third"), "the empty volume `third` in place of `second`");
}

#[test]
fn slot_data_is_not_dropped_by_a_new_name_or_another_place() {
    let world = World::new(&store("db", "{data}", ""));
    world.expect(0, &["up", "--yes"]);

    assert_refused(&world, &store("store", "{data}", ""), "belongs to the slots of `db`");
    assert_refused(&world, &on_volume("db", "new"), "without the data of its slots");

    // A group that is simply removed has no successor that could start empty.
    world.write("[group.other]\nboot.command = 'sleep 600'\nboot.settle = '50ms'");
    world.expect(0, &["up", "--yes"]);
}
