//! Finds what a server lacks for a run, and the commands that add it on Debian and Ubuntu.

use std::{collections::BTreeSet, fmt};

/// Prints one fact on each line. Its arguments are pairs of a package and a command that succeeds if
/// the package's program was installed in another way.
pub const SURVEY: &str = "echo; echo \"user=$(id -un)\"; echo \"uid=$(id -u)\"; \
    (. /etc/os-release; echo \"system=$ID $ID_LIKE\") 2>/dev/null; \
    echo \"lowest_port=$(cat /proc/sys/net/ipv4/ip_unprivileged_port_start 2>/dev/null)\"; \
    [ -d /run/systemd/system ] && echo systemd=yes; \
    [ -e \"/var/lib/systemd/linger/$(id -un)\" ] && echo lingers=yes; \
    [ -e \"/etc/systemd/system/user@$(id -u).service.d/wait-for-levelhead.conf\" ] && echo waits=yes; \
    PATH=$PATH:/usr/sbin command -v dockerd >/dev/null && echo engine=yes; \
    [ -w /var/run/docker.sock ] && echo socket=yes; \
    while [ $# -gt 0 ]; do \
      dpkg-query -W -f '${Status}' \"$1\" 2>/dev/null | grep -q 'ok installed' || \
      $2 >/dev/null 2>&1 || echo \"missing=$1\"; shift 2; \
    done";

/// The checks for packages whose program has another name.
const CHECKS: [(&str, &str); 7] = [
    ("build-essential", "command -v c++"),
    ("golang-go", "command -v go"),
    ("nodejs", "command -v node"),
    ("python3-venv", "python3 -m ensurepip --version"),
    ("ruby-bundler", "command -v bundle"),
    ("ca-certificates", "test -d /etc/ssl/certs"),
    (ENGINE, "timeout 5 docker version"),
];
/// Is surveyed like a package, but no package has this name.
const ENGINE: &str = "_engine";
/// A user's own systemd needs these.
const SESSIONS: &str = "libpam-systemd";
const USER_BUS: &str = "dbus-user-session";
/// It sorts after Ubuntu's `timeout.conf`, which allows five seconds.
const DROP_IN: &str = "wait-for-levelhead.conf";
const APT: &str =
    "DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get -q -o DPkg::Lock::Timeout=300";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    pub packages: BTreeSet<String>,
    pub docker: bool,
    /// The lowest port of its gateway.
    pub port: Option<u16>,
    /// True if it runs a driver, which must start at boot.
    pub lingering: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    Packages(Vec<String>),
    Docker,
    DockerAccess,
    LowPorts(u16),
    Lingering,
    OrderlyStop,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Packages(names) => write!(f, "these packages are missing: {}", names.join(", ")),
            Self::Docker => f.write_str("Docker is not installed"),
            Self::DockerAccess => f.write_str("the login cannot use Docker"),
            Self::LowPorts(port) => write!(f, "the login may not listen on port {port}"),
            Self::OrderlyStop => f.write_str("a reboot may not wait for the login's nodes to stop"),
            Self::Lingering => {
                f.write_str("the login does not linger, which the driver needs to start at boot")
            }
        }
    }
}

#[derive(Clone, Debug)]
pub struct Findings {
    pub gaps: Vec<Gap>,
    /// Shell commands for root that close the gaps. Each can be repeated. Empty on an unknown system.
    pub commands: Vec<String>,
    pub is_root: bool,
}

impl Needs {
    /// The arguments of [`SURVEY`].
    pub fn arguments(&self) -> Vec<String> {
        let names = self.packages.iter().map(String::as_str);
        let mut all = Vec::new();
        for name in names.chain(self.docker.then_some(ENGINE)).chain([SESSIONS, USER_BUS]) {
            let known = CHECKS.iter().find(|(package, _)| *package == name);
            all.push(name.to_owned());
            all.push(
                known
                    .map_or_else(|| format!("command -v {name}"), |(_, check)| (*check).to_owned()),
            );
        }
        all
    }

    /// Reads the `output` of [`SURVEY`].
    pub fn findings(&self, output: &str) -> Findings {
        let facts = Facts(output.lines().filter_map(|line| line.split_once('=')).collect());
        let is_root = facts.get("uid") == "0";
        let missing: Vec<_> =
            self.packages.iter().filter(|name| facts.lacks(name)).cloned().collect();
        let mut gaps = Vec::from_iter((!missing.is_empty()).then_some(Gap::Packages(missing)));
        // A host needs only the socket, and no `docker` command.
        if facts.lacks(ENGINE) && !facts.has("socket") {
            gaps.push(if facts.has("engine") { Gap::DockerAccess } else { Gap::Docker });
        }
        if let Some(port) = self.port
            && !is_root
            && port < facts.get("lowest_port").parse().unwrap_or(0)
        {
            gaps.push(Gap::LowPorts(port));
        }
        if self.lingering && !is_root && facts.has("systemd") && !facts.has("lingers") {
            gaps.push(Gap::Lingering);
        }
        if !is_root && facts.has("systemd") && !(facts.has("lingers") && facts.has("waits")) {
            gaps.push(Gap::OrderlyStop);
        }
        let has_apt =
            facts.get("system").split(' ').any(|name| ["debian", "ubuntu"].contains(&name));
        let commands = if has_apt { commands(&gaps, &facts, is_root) } else { Vec::new() };
        Findings { gaps, commands, is_root }
    }
}

struct Facts<'a>(Vec<(&'a str, &'a str)>);

impl Facts<'_> {
    fn get(&self, key: &str) -> &str {
        self.0.iter().rfind(|(name, _)| *name == key).map_or("", |(_, value)| value)
    }

    fn has(&self, key: &str) -> bool {
        !self.get(key).is_empty()
    }

    fn lacks(&self, package: &str) -> bool {
        self.0.contains(&("missing", package))
    }
}

fn commands(gaps: &[Gap], facts: &Facts<'_>, is_root: bool) -> Vec<String> {
    let user = shell_words::quote(facts.get("user"));
    let mut packages = Vec::new();
    let mut later = Vec::new();
    for gap in gaps {
        match gap {
            Gap::Packages(names) => packages.extend(names.iter().map(String::as_str)),
            Gap::Docker | Gap::DockerAccess => {
                if *gap == Gap::Docker {
                    // Debian 13 has the command in a package of its own.
                    packages.extend([
                        "docker.io",
                        "apparmor",
                        "ca-certificates",
                        "$(apt-cache pkgnames docker-cli | grep -x docker-cli)",
                    ]);
                }
                later.push(
                    if facts.has("systemd") {
                        "systemctl enable --now docker"
                    } else {
                        "service docker start"
                    }
                    .to_owned(),
                );
                if !is_root {
                    // The login's running processes, such as its systemd, do not get a new group.
                    packages.push("acl");
                    later.push(format!("usermod -aG docker {user}"));
                    later.push(format!("setfacl -m u:{user}:rw /var/run/docker.sock"));
                }
            }
            Gap::LowPorts(port) => {
                later.push(format!("mkdir -p /etc/sysctl.d; echo net.ipv4.ip_unprivileged_port_start={port} >/etc/sysctl.d/levelhead.conf"));
                later.push(format!("echo {port} >/proc/sys/net/ipv4/ip_unprivileged_port_start"));
            }
            // It always comes with the next gap.
            Gap::Lingering => {}
            Gap::OrderlyStop => {
                let uid = shell_words::quote(facts.get("uid"));
                if facts.lacks(SESSIONS) || facts.lacks(USER_BUS) {
                    packages.extend([SESSIONS, "dbus", USER_BUS]);
                    later.push("systemctl start dbus".to_owned());
                    // The login's systemd may be running already.
                    later.push(format!("XDG_RUNTIME_DIR=/run/user/{uid} runuser -u {user} -- sh -c 'systemctl --user daemon-reload && systemctl --user start dbus.service' || true"));
                }
                let dir = format!("/etc/systemd/system/user@{uid}.service.d");
                later.push(format!("mkdir -p {dir}; printf '[Unit]\\nAfter=docker.service network.target\\n[Service]\\nTimeoutStopSec=30min\\n' >{dir}/{DROP_IN}; systemctl daemon-reload"));
                later.push(format!("loginctl enable-linger {user}"));
            }
        }
    }
    if packages.is_empty() {
        return later;
    }
    let install = [
        // This finishes an installation that was interrupted.
        "DEBIAN_FRONTEND=noninteractive dpkg --configure -a || true".to_owned(),
        "apt-get -q update".to_owned(),
        format!("{APT} install -y --no-remove --no-install-recommends {}", packages.join(" ")),
    ];
    install.into_iter().chain(later).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_gaps_are_found_at_once_and_only_debian_gets_commands() {
        let needs = Needs {
            packages: ["npm".to_owned(), "git".to_owned()].into(),
            docker: true,
            port: Some(80),
            lingering: true,
        };
        let bare =
            "Welcome\nuser=a b\nuid=7\nlowest_port=1024\nsystemd=yes\nmissing=npm\nmissing=_engine";
        let found = needs.findings(&format!("{bare}\nsystem=ubuntu debian"));
        assert_eq!(
            found.gaps,
            [
                Gap::Packages(vec!["npm".to_owned()]),
                Gap::Docker,
                Gap::LowPorts(80),
                Gap::Lingering,
                Gap::OrderlyStop
            ]
        );
        assert_eq!(found.commands.last().unwrap(), "loginctl enable-linger 'a b'");
        let other = needs.findings(&format!("{bare}\nsystem=fedora"));
        assert_eq!((other.gaps, other.commands.len()), (found.gaps, 0));
        assert_eq!(needs.findings("uid=0\nlowest_port=1024\nsystemd=yes\nsystem=debian").gaps, []);
    }
}
