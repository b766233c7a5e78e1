//! Requests at the gateway of a host start the first node of a group.

use super::support::{app, on, sh, world};
use crate::{ssh::support::Rig, support::world::until_true};

#[test]
fn the_first_request_waits_for_a_node_on_another_host_or_beside_the_driver() {
    let Some(rig) = Rig::start(2) else { return };
    let group = |name: &str, place: &str| {
        let autoscale = "autoscale = { min = 0, max = 2, connections = 4, down_after = '1s' }";
        let service = format!("[service.{name}]\ndomains = '{name}.test'\ntls = false");
        app(name, 0, &format!("{place}boot.settle = '50ms'\n{autoscale}\n{service}"))
    };
    let ingress = format!("[ingress]\nhosts = ['{}']\n", Rig::address(1));
    let world = world(
        &rig,
        &[rig.provider("own"), ingress, group("far", &on(2)), group("near", "")].concat(),
    );
    world.expect(0, &["up", "-d", "--yes"]);
    assert!(world.alive().is_empty());
    for name in ["far", "near"] {
        let page =
            sh(&rig, None, &format!("curl -sS -m 80 -H 'Host: {name}.test' {}", Rig::address(1)));
        assert_eq!(page, format!("{name}-0 hello"));
    }
    until_true("both groups are back at zero", || world.alive().is_empty());
    world.expect(0, &["down", "--yes"]);
}
