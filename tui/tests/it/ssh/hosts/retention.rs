//! `[retention]` reaches the output that is archived on a host.

use super::support::{STATELESS, group};
use crate::{ssh::support::Rig, support::world::until_true};

#[test]
fn old_output_is_deleted_on_the_host() {
    let Some(rig) = Rig::start(1) else { return };
    let file = |more: &str| rig.provider("own") + &group("web", 1, &format!("{STATELESS}{more}"));
    let mut world = rig.world(&file(""));
    for value in 0..3 {
        world.write(&file(&format!("boot.env.ROUND = '{value}'")));
        world.expect(0, &["up", "--yes"]);
    }
    let find = format!("find {} -path '*/.last.web-0/*' -prune -name", rig.home(1).display());
    let archived = || rig.on_host(1, &format!("{find} 'web-0.*' -printf '%f\\n' | sort"));
    assert_eq!(archived(), "web-0.1\nweb-0.2\n");
    rig.on_host(1, &format!("{find} web-0.1 -exec touch -d '8 days ago' {{}} +"));

    world.write(&file("boot.env.ROUND = '2'\n[retention]\noutput.max_age = '7d'"));
    world.expect(0, &["up", "--yes"]);
    world.drive();
    until_true("only the recent output is left", || archived() == "web-0.2\n");
}
