//! Resuming `events` from a cursor.

use serde_json::Value;

use super::corruption::corrupt;
use crate::support::world::{World, servers};

#[test]
fn a_cursor_resumes_and_reports_changed_missing_and_pruned_events() {
    let world = World::new(&servers("web", 2));
    world.expect(0, &["up", "--yes", "FILE"]);
    let page = |cursor: &str| {
        world.json(&["events", "--cursor", cursor, "--limit", "3", "--file", "FILE"])
    };
    let first = page("start");
    assert_eq!((&first["events"][2]["seq"], &first["more"]), (&3.into(), &true.into()));
    let cursor = first["cursor"].as_str().unwrap();
    let gap = || page(cursor)["gap"].as_str().unwrap_or_default().to_owned();

    corrupt(&world, "UPDATE event SET count = 2, at = at + 5, pass = pass + 1 WHERE seq = 3");
    assert_eq!((&page(cursor)["events"][0]["seq"], gap().as_str()), (&4.into(), ""));
    corrupt(&world, "DELETE FROM event WHERE seq = 5");
    assert_eq!(gap(), "1 events are missing between others");
    corrupt(&world, "UPDATE event SET text = 'another' WHERE seq = 3");
    assert!(gap().starts_with("event 3 has changed"), "{}", gap());
    for seq in 1..=4 {
        corrupt(&world, &format!("DELETE FROM event WHERE seq = {seq}"));
    }
    assert_eq!(gap(), "2 older events have been pruned");

    let end = page(page("end")["cursor"].as_str().unwrap());
    assert_eq!((&end["events"], &end["gap"]), (&Value::Array(Vec::new()), &Value::Null));
    let foreign = world.run(&["events", "--cursor", "3-ffffffff", "--file", "FILE"]);
    assert!(foreign.code != 0 && foreign.err.contains("does not belong"), "{foreign:?}");
}
