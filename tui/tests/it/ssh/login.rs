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

#[test]
fn an_agent_a_jump_host_and_other_users_work() {
    let Some(rig) = Rig::start(2) else { return };
    rig.add_user(2);
    let (dir, inner) = (rig.dir().display(), Rig::address(2));
    // Only the agent has the key, and only the first host reaches the second.
    let script = format!(
        "eval $(ssh-agent -s -a {dir}/agent) && ssh-add {dir}/id && rm {dir}/id &&
         ip route add prohibit {inner}"
    );
    assert!(rig.in_hub("sh").args(["-c", &script]).output().unwrap().status.success());
    let config = format!(
        "IdentityAgent {dir}/agent\nIdentityFile none\nUserKnownHostsFile {dir}/known_hosts\n\
         Host inner\nHostName {inner}\nProxyJump {}\n",
        Rig::target(1)
    );
    fs::write(rig.dir().join("ssh_config"), config).unwrap();
    // The short timeouts of `Rig::options` leave too little time for two handshakes.
    let declare = |name: &str, host: &str, more: &str| {
        format!(
            "[provider.{name}]\nkind = \"ssh\"\nhosts = [\"{host}\"]\n\
             ssh_config = \"{dir}/ssh_config\"\n[group.{name}]\ncount = 1\nprovider = \"{name}\"\n\
             policy.probes.readiness = {{ http = \"/\", port = \"http\", interval = \"200ms\" }}\n\
             boot = {{ command = [\"{{levelhead}}\", \"node\", \"--port\", \"{{port}}\"], \
             ports = [\"http\"], workdir = \"/\"{more} }}\n"
        )
    };
    let switched = declare("switched", &Rig::target(1), ", user = \"nobody\"");
    let world = rig.world(&(declare("far", "deploy@inner", "") + &switched));
    world.expect(0, &["up", "--yes"]);
    for (slot, user) in [("far-0", "deploy\n"), ("switched-0", "nobody\n")] {
        assert_eq!(world.expect(0, &["exec", slot, "--", "id", "-un"]).out, user);
    }
    world.expect(0, &["down", "--volumes", "--yes"]);
    assert!(world.alive().is_empty());
}
