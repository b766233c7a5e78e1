//! The reasons why a host cannot be used, as a user sees them.

use std::fs;

use super::support::Rig;
use crate::support::world::servers;

#[test]
fn each_obstacle_is_named_with_its_fix() {
    let Some(rig) = Rig::start(1) else { return };
    let world = rig.world("");
    let group = servers("web", 1).replace("count = 1", "count = 1\nprovider = \"own\"");
    let plan = |options: &str| {
        world.write(&format!("{}{options}\n{group}", rig.provider("own")));
        let done = world.run(&["plan", "FILE"]);
        done.out + &done.err
    };
    let shows = |options: &str, wanted: &str| {
        let text = plan(options).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(wanted), "{options}: {text}");
    };
    fs::write(rig.known_hosts(), "").unwrap();
    shows("", "the host key of root@10.77.0.11 is not known");
    shows("trust_on_first_use = true\nbinary = \"/bin/true\"", "does not run as Levelhead on");
    assert!(fs::read_to_string(rig.known_hosts()).unwrap().contains("ssh-ed25519"));
    shows("binary = \"cluster.toml\"", "it is not a Linux executable");
    shows("remote_dir = \"/proc/none\"", "cannot use the directory /proc/none");

    // The host's shell reads this file first, and some print from it.
    let script = "#!/bin/sh\necho Linux aarch64\n";
    rig.on_host(
        1,
        &format!("cd {}; printf '{script}' >uname; chmod +x uname", rig.home(1).display()),
    );
    fs::write(rig.home(1).join(".bashrc"), "PATH=$HOME:$PATH; printf welcome\n").unwrap();
    shows("", "is aarch64, but the Levelhead binary is for");
    fs::remove_file(rig.home(1).join(".bashrc")).unwrap();

    rig.change_key(1);
    shows(
        "trust_on_first_use = true",
        "has changed, so it is not trusted; if you expect that, replace line 1 of",
    );
    rig.trust_keys();
    fs::write(rig.dir().join("id.pub"), "").unwrap();
    shows("", "refused the login");
    rig.stop_sshd(1);
    shows("", "cannot reach root@10.77.0.11: Connection refused");
}
