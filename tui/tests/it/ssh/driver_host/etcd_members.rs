//! etcd on the three hosts of a rig, started as the guide to standbys says.

use std::fs;

use super::support::Checkout;
use crate::{
    cli::guides::blocks, etcd::cluster::tool, ssh::support::Rig, support::world::until_true,
};

const GUIDE: &str = include_str!("../../../../../docs/guides/standbys.md");

/// The first block of the guide in `language`, for the hosts of a rig.
fn block(language: &str) -> String {
    blocks(GUIDE, language)[0].replace("10.0.0.", "10.77.0.1")
}

/// The `[store]` table of the guide.
pub(super) fn store_table() -> String {
    format!("[store]{}lease = '4s'\n", block("toml").split_once("[store]").unwrap().1)
}

/// Creates the keys in `checkout`, and starts a member on each host.
pub(super) fn start(rig: &Rig, checkout: &Checkout) {
    checkout.expect(0, &block("sh"));
    checkout.expect(0, "(umask 077; openssl rand -hex 32 > store.key)");
    for host in 1..=3 {
        start_member(rig, checkout, host, "");
    }
    until_true("etcd has a quorum", || etcdctl(rig, checkout, 1, "get probe").is_some());
}

/// Replaces the member of `host`, which has lost its data.
pub(super) fn replace_member(rig: &Rig, checkout: &Checkout, host: usize) {
    let (other, name) = (host % 3 + 1, format!("web{host}"));
    let members = etcdctl(rig, checkout, other, "member list").unwrap();
    let line = members.lines().find(|line| line.contains(&name)).unwrap();
    let remove = format!("member remove {}", line.split_once(',').unwrap().0);
    until_true("the member is removed", || etcdctl(rig, checkout, other, &remove).is_some());
    let add = format!("member add {name} --peer-urls=https://{}:2380", Rig::address(host));
    until_true("the member is added", || etcdctl(rig, checkout, other, &add).is_some());
    start_member(rig, checkout, host, "ETCD_INITIAL_CLUSTER_STATE=existing\n");
    until_true("it has joined", || etcdctl(rig, checkout, host, "get probe").is_some());
}

pub(super) fn start_member(rig: &Rig, checkout: &Checkout, host: usize, more_settings: &str) {
    let dir = rig.home(host).join("etcd");
    fs::create_dir_all(&dir).unwrap();
    for name in ["etcd.crt", "etcd.key"] {
        fs::copy(checkout.path(name), dir.join(name)).unwrap();
    }
    let dir = dir.display().to_string();
    let settings = block("ini").replace("/etc/etcd", &dir).replace("/var/lib/etcd", &dir);
    let (own, common) = settings.split_at(settings.find("ETCD_INITIAL_CLUSTER=").unwrap());
    let own =
        own.replace("web1", &format!("web{host}")).replace(&Rig::address(1), &Rig::address(host));
    fs::write(format!("{dir}/settings"), own + common + more_settings).unwrap();
    let etcd = tool("etcd");
    rig.on_host(
        host,
        &format!(
            "cd {dir}; env -i $(cat settings) setsid -f {} >log 2>&1 </dev/null",
            etcd.display()
        ),
    );
}

/// The output, if the command succeeds against the member on `host`.
fn etcdctl(rig: &Rig, checkout: &Checkout, host: usize, words: &str) -> Option<String> {
    let mut command = rig.in_hub(tool("etcdctl").to_str().unwrap());
    command.current_dir(checkout.path("")).env("NO_PROXY", "*");
    command.arg(format!("--endpoints=https://{}:2379", Rig::address(host)));
    command.args(["--cacert=etcd.crt", "--cert=etcd.crt", "--key=etcd.key"]).args(words.split(' '));
    let output = command.output().unwrap();
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
