//! A console that finds no driver changes nothing until the user confirms a plan.

use super::tmux::Terminal;
use crate::{
    cli::commands::{
        lifecycle::counters,
        looking::{lose_machines, machines, rented, with_cloud},
    },
    support::world::{World, kill, servers, until_true},
};

#[test]
fn machines_are_rented_only_for_a_confirmed_plan() {
    let world = with_cloud(&rented(1));
    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    let confirm_the_opening_plan = |change: &str| {
        terminal.enter("clear");
        terminal.console(&world, "--ascii");
        terminal.shows(&["Apply plan?", change]);
        assert_eq!((machines(&world), world.status()["driver"].is_null()), (0, true));

        terminal.confirm(&["Apply plan?"]);
        terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
        assert_eq!(machines(&world), 1);
        terminal.leave();
    };

    confirm_the_opening_plan("create   vm-0");
    lose_machines(&world);
    confirm_the_opening_plan("vm-0");
    world.expect(0, &["down", "--yes"]);
    confirm_the_opening_plan("create   vm-0");
}

#[test]
fn a_run_on_other_machines_is_supervised_on_request() {
    let world = with_cloud(&rented(1));
    world.expect(0, &["up", "--yes"]);
    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["UNSUPERVISED", "vm-0", "p shows the plan"]);
    assert!(world.status()["driver"].is_null());

    terminal.press(&["p"]);
    terminal.confirm(&["Apply plan?"]);
    terminal.shows(&["CONVERGED"]);
    terminal.leave();
}

#[test]
fn a_local_run_keeps_its_stored_shape_whenever_the_file_is_edited() {
    let world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes"]);
    let first = world.pids()["web-0"];
    kill(first);
    world.write(&servers("web", 2));

    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    terminal.console(&world, "--ascii");
    terminal.shows(&["Apply plan?", "create   web-1"]);
    terminal.press(&["Escape"]);
    terminal.shows(&["CONVERGED", "1 of 1 nodes ready"]);
    assert_ne!(world.pids()["web-0"], first);

    world.write(&servers("web", 3));
    until_true("the driver has read the file", || world.status()["file"]["differs"][0][1] == 3);
    assert_eq!(world.status()["want"], 1);

    terminal.press(&["D"]);
    terminal.confirm(&["Apply plan?"]);
    terminal.shows(&["3 of 3 nodes ready"]);
    terminal.leave();
}

#[test]
fn a_read_only_console_starts_no_driver_and_follows_that_of_another_command() {
    let mut world = World::new(&servers("web", 1));
    world.expect(0, &["up", "--yes"]);
    world.write(&servers("web", 2));
    let before = counters(&world);

    let Some(terminal) = Terminal::open(&world, 80, 24) else { return };
    terminal.console(&world, "--ascii --read-only");
    terminal.shows(&["UNSUPERVISED", "1 of 1 nodes ready", "No driver runs"]);
    assert_eq!(counters(&world), before);

    world.drive();
    terminal.shows(&["CONVERGED", "2 of 2 nodes ready"]);
    world.stop_drivers();
    terminal.shows(&["UNSUPERVISED", "2 of 2 nodes ready"]);
    terminal.press(&["q"]);
    terminal.shows(&["ended=0"]);
}
