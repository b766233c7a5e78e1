//! Private namespaces with sshd hosts, for the benchmarks and the walk.
//!
//! A verb starts itself again through [`isolated`], and then runs the scripts here with `sh -e` in
//! an empty folder. It reaches nothing outside, and its processes end with it.

use std::{env, os::unix::process::parent_id, process::Command};

use anyhow::Result;

/// Set inside the namespaces.
const ISOLATED: &str = "LEVELHEAD_XTASK_ISOLATED";

/// Gives each address of `$HOSTS`, which are in 10.77.0.0/24, a network namespace and a link to a
/// bridge. Both are named after it. The mount hides those names from the rest of the machine.
pub(crate) const NETWORK: &str = r#"
    APART=1; mkdir -p /run/netns; mount -t tmpfs none /run/netns
    ip link add hosts type bridge; ip address add 10.77.0.1/24 dev hosts; ip link set hosts up
    for host in $HOSTS; do
        ip netns add "$host"
        ip link add "$host" type veth peer name eth0 netns "$host"
        ip link set "$host" master hosts up
        ip -n "$host" address add "$host/24" dev eth0
        ip -n "$host" link set eth0 up; ip -n "$host" link set lo up
    done
"#;

/// Writes the keys of the hosts, and an `ssh_config` for them.
pub(crate) const KEYS: &str = r#"
    ip link set lo up; mkdir -p /run/sshd
    for key in id key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
    echo "* $(cat key.pub)" >known_hosts
    printf '%s\n' "IdentityFile $PWD/id" 'IdentitiesOnly yes' 'IdentityAgent none' \
        "UserKnownHostsFile $PWD/known_hosts" 'BatchMode yes' >ssh_config
"#;

/// Starts one sshd for each of `$HOSTS`, with the [`KEYS`]. Each has its own host name and the home
/// `home-ADDRESS`, and finds the programs in `bin` first. After [`NETWORK`], each runs in its network
/// namespace. `$ADDRESS` is the address of a single host that has moved.
pub(crate) const START_HOSTS: &str = r#"
    path=$PWD/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    for host in $HOSTS; do
        home=$PWD/home-$host; mkdir -p "$home"
        ${APART:+ip netns exec "$host"} unshare --uts sh -ec 'hostname "$0"; exec "$@"' "h${host##*.}" \
        /usr/sbin/sshd -f /dev/null -h "$PWD/key" -o ListenAddress="${ADDRESS:-$host}" -o PidFile=none \
            -o AuthorizedKeysFile="$PWD/id.pub $home/.ssh/authorized_keys" -o StrictModes=no \
            -o UsePAM=no -o PasswordAuthentication=no -o SetEnv="HOME=$home PATH=$path" $SSHD_OPTIONS
        until ssh -n -F ssh_config "${ADDRESS:-$host}" true; do [ $((tries += 1)) -lt 300 ]; sleep 0.1; done
    done
"#;

/// This program, in new network, process and mount namespaces. The caller adds its arguments.
///
/// A user other than root also gets a user namespace, which is enough for all but sshd.
pub(crate) fn isolated() -> Result<Command> {
    let mut unshare = Command::new("unshare");
    if !is_root() {
        unshare.arg("--map-root-user");
    }
    unshare.args(["--net", "--pid", "--kill-child", "--mount-proc"]).env(ISOLATED, "1");
    // The shell stays as process 1, and reaps the orphans.
    unshare.args(["sh", "-c", "\"$@\"; exit", "sh"]).arg(env::current_exe()?);
    Ok(unshare)
}

/// True in a process that [`isolated`] has started.
pub(crate) fn is_isolated() -> bool {
    env::var_os(ISOLATED).is_some() && parent_id() == 1
}

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
