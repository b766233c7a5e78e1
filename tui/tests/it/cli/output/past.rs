//! `explain --at` answers from the journal, as far as its history reaches.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, group, kill, node, until, until_true};

fn reason(world: &World, slot: &str, at: &str) -> String {
    let views = world.json(&["explain", slot, "--at", at]);
    views[0]["reason"].as_str().unwrap().to_owned()
}

fn pass_of(event: &Value) -> String {
    event["pass"].to_string()
}

#[test]
fn a_failure_is_explained_afterwards_until_its_events_are_deleted() {
    let sleepers = |name, count| group(name, count, r#"["sleep", "3600"]"#);
    let mut world = World::new(&(sleepers("db", 1) + &sleepers("web", 1) + &sleepers("many", 0)));
    world.drive();
    let converged = world.until_state("converged")["pass"].to_string();
    kill(world.pids()["web-0"]);
    let failure = until("it has failed", || world.events_of("failure", "web-0").pop());
    until_true("it is replaced", || node(&world.status(), "web-0")["attempt"] == 2);
    world.until_state("converged");
    world.until_written();

    let failed = pass_of(&failure);
    assert_eq!(reason(&world, "web-0", &converged), "it was running");
    assert!(reason(&world, "web-0", &failed).starts_with("it had failed"));
    assert_eq!(reason(&world, "web-0", "0s"), "it was running");
    assert_eq!(reason(&world, "web-0", "10m"), "it did not exist yet");
    let time = jiff::Timestamp::from_millisecond(failure["at"].as_i64().unwrap()).unwrap();
    assert!(reason(&world, "web", &time.to_string()).starts_with("it had failed"));
    let words = ["explain", "web-0", "--at", &failed];
    let text = world.expect(0, &words).out;
    assert!(text.contains("last failure") && text.contains("change 1 by"), "{text}");
    let socket = world.state().join("control.sock").display().to_string();
    assert_eq!(world.expect(0, &[&words[..], &["--attach", &socket]].concat()).out, text);
    assert!(world.expect(65, &["explain", "web-0", "--at", "9999"]).err.contains("last pass"));
    world.expect(65, &["explain", "wub", "--at", "1", "--attach", &socket]);
    world.expect(64, &["explain", "web-0", "--at", "soon"]);

    // Enough other events push those of the failure out of the journal.
    world.expect(0, &["scale", "many=40", "--yes"]);
    world.expect(0, &["scale", "many=0", "--yes"]);
    world.end_driver(Signal::TERM);
    world.expect(0, &["journal", "compact"]);
    let refused = world.expect(65, &words);
    assert!(refused.err.contains("no longer reaches that far"), "{refused:?}");
    let oldest = refused.next().split(['`', ' ']).find(|word| word.parse::<u64>().is_ok());
    assert_eq!(reason(&world, "web-0", oldest.unwrap()), "it was running");
    assert_eq!(reason(&world, "db-0", &failed), "it was running", "its record has not changed");
    assert_eq!(reason(&world, "many-7", "0s"), "it had been removed");
}

#[test]
fn the_past_does_not_depend_on_the_wording_of_events() {
    let mut world = World::new(&group("web", 1, r#"["sleep", "3600"]"#));
    world.drive();
    let converged = world.until_state("converged")["pass"].to_string();
    kill(world.pids()["web-0"]);
    let failure = until("it has failed", || world.events_of("failure", "web-0").pop());
    until_true("it is replaced", || node(&world.status(), "web-0")["attempt"] == 2);
    world.until_state("converged");
    world.end_driver(Signal::TERM);

    let journal = rusqlite::Connection::open(world.state().join("journal.db")).unwrap();
    assert!(journal.execute("UPDATE event SET text = 'reworded'", []).unwrap() > 0);
    drop(journal);
    assert_eq!(reason(&world, "web-0", &converged), "it was running");
    assert!(reason(&world, "web-0", &pass_of(&failure)).starts_with("it had failed"));
}
