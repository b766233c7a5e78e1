//! Commands in containers.

use super::support::fleet::{Fleet, sleepers};
use crate::cli::exec::checks;

#[test]
fn commands_run_in_containers() {
    let body = sleepers(2).replace("stop_grace = \"1s\"", "stop_grace = \"10s\"");
    let Some(mut fleet) = Fleet::new(&body) else { return };
    fleet.world.expect(0, &["up", "--yes"]);
    checks::interrupt(&fleet.world);
    checks::clean_up(&fleet.world);
    checks::one_off(&fleet.world);
    assert_eq!(fleet.nodes().len(), 2);
    fleet.world.drive();
    checks::streams(&fleet.world);
    checks::terminal(&fleet.world);
}
