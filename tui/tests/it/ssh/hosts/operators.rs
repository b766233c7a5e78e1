//! Two people who use one file, each with a journal of their own.

use super::support::{STATELESS, group};
use crate::ssh::support::Rig;

#[test]
fn a_second_journal_is_refused_until_the_host_is_freed() {
    let Some(rig) = Rig::start(1) else { return };
    let first = rig.world(&(rig.provider("own") + &group("web", 1, STATELESS)));
    let second = rig.world("");
    second.write_raw(&std::fs::read_to_string(first.file()).unwrap());
    first.expect(0, &["up", "--yes"]);
    let pids = first.pids();
    for words in
        [&["up", "--yes"][..], &["down", "--yes"], &["driver"], &["provider", "confirm", "own"]]
    {
        let refused = second.expect(71, words).err;
        assert!(refused.contains(first.state().to_str().unwrap()), "{refused}");
    }
    first.restore_on_empty_machine();
    first.expect(0, &["up", "--yes"]);

    second.expect(0, &["provider", "confirm", "own", "--force"]);
    second.expect(0, &["up", "--yes"]);
    first.expect(71, &["down", "--yes"]);
    assert_eq!(first.pids(), pids);

    second.expect(0, &["down", "--yes"]);
    assert!(first.alive().is_empty());
    first.expect(0, &["down", "--yes"]);
}
