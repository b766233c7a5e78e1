//! Finds what a server lacks for a run, and the commands that add it on Debian and Ubuntu.

use std::{collections::BTreeSet, fmt};

use crate::firewall::{self, Opening};

/// Prints one fact on each line. Its arguments are pairs of a package and a command that succeeds if
/// the package's program was installed in another way.
pub const SURVEY: &str = "echo; echo \"user=$(id -un)\"; echo \"uid=$(id -u)\"; \
    (. /etc/os-release; echo \"system=$ID $ID_LIKE\") 2>/dev/null; \
    echo \"lowest_port=$(cat /proc/sys/net/ipv4/ip_unprivileged_port_start 2>/dev/null)\"; \
    [ -d /run/systemd/system ] && echo systemd=yes; \
    [ -e \"/var/lib/systemd/linger/$(id -un)\" ] && echo lingers=yes; \
    [ -e \"/etc/systemd/system/user@$(id -u).service.d/wait-for-levelhead.conf\" ] && echo waits=yes; \
    [ -d \"/run/user/$(id -u)\" -a ! -S \"/run/user/$(id -u)/bus\" ] && echo lacks_bus=yes; \
    PATH=$PATH:/usr/sbin command -v dockerd >/dev/null && echo engine=yes; \
    [ -e /snap/bin/docker -o -d /var/snap/docker ] && echo snap=yes; \
    [ -w /var/run/docker.sock ] && echo socket=yes; \
    PATH=$PATH:/usr/sbin command -v ufw >/dev/null && grep -qsi '^ENABLED=.*yes' /etc/ufw/ufw.conf && \
      grep -qsE '^DEFAULT_INPUT_POLICY=.?(DROP|REJECT)' /etc/default/ufw && echo ufw=yes; \
    echo \"free_ports=$(cat /proc/sys/net/ipv4/ip_local_port_range 2>/dev/null)\"; \
    while [ $# -gt 0 ]; do \
      dpkg-query -W -f '${Status}' \"$1\" 2>/dev/null | grep -q 'ok installed' || \
      $2 >/dev/null 2>&1 || echo \"missing=$1\"; shift 2; \
    done";

/// Runs each of its arguments as a command, and repeats one that finds a lock of apt or dpkg taken.
/// The first argument is the time limit for that, in seconds.
///
/// A new server updates itself when it boots. apt can wait for the locks of dpkg, but not for its own.
pub const RUN: &str = "PATH=$PATH:/usr/sbin:/sbin:/snap/bin; end=$(($(date +%s) + $1)); shift; \
    errors=$(mktemp) || exit; trap 'rm -f $errors' EXIT; \
    for step; do \
      while LANGUAGE=C sh -ec \"$step\" 2>$errors; status=$?; left=$((end - $(date +%s))); \
        lock=$(grep -m 1 -E 'Could not get lock|locked by another process' $errors) && [ $left -gt 0 ]; \
      do echo \"waiting up to ${left}s for another package manager: ${lock#E: }\"; \
        sleep $((left < 3 ? left : 3)); done; \
      cat $errors >&2; [ $status = 0 ] || exit $status; \
    done";

/// The checks for packages whose program has another name.
const CHECKS: [(&str, &str); 7] = [
    ("build-essential", "command -v c++"),
    ("golang-go", "command -v go"),
    ("nodejs", "command -v node"),
    ("python3-venv", "python3 -m ensurepip --version"),
    ("ruby-bundler", "command -v bundle"),
    // OpenSSL also creates the folder. The later paths are those of Fedora and SUSE.
    (
        "ca-certificates",
        "test -s /etc/ssl/certs/ca-certificates.crt -o -s /etc/ssl/certs/ca-bundle.crt -o -s /etc/ssl/ca-bundle.pem",
    ),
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
const SNAP_WARNING: &str = "Docker is installed from snap, which restarts it at each refresh and limits the folders that containers can mount\n  \
    To replace it, run `sudo snap remove docker` there, which removes its containers and volumes, and repeat `host setup`.";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    pub packages: BTreeSet<String>,
    pub docker: bool,
    /// The lowest port of its gateway.
    pub port: Option<u16>,
    /// True if it runs a driver, which must start at boot.
    pub lingering: bool,
    pub openings: Vec<Opening>,
    /// True if the gateways of other hosts may connect to it.
    pub has_peers: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    Packages(Vec<String>),
    Docker,
    DockerAccess,
    LowPorts(u16),
    Lingering,
    OrderlyStop,
    Firewall(Vec<Opening>),
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Packages(names) => write!(f, "these packages are missing: {}", names.join(", ")),
            Self::Docker => f.write_str("Docker is not installed"),
            Self::DockerAccess => f.write_str("the login cannot use Docker"),
            Self::LowPorts(port) => write!(f, "the login may not listen on port {port}"),
            Self::OrderlyStop => f.write_str("a reboot may not wait for the login's nodes to stop"),
            Self::Firewall(openings) => {
                let names: Vec<_> = openings.iter().map(ToString::to_string).collect();
                write!(f, "ufw is active, and may block {}", names.join(", "))
            }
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
    /// Problems that no command closes. Each has its next step on further lines.
    pub warnings: Vec<String>,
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

    /// True if the `facts` of [`SURVEY`] call for those of [`firewall::SURVEY`].
    pub fn meets_firewall(&self, facts: &Facts<'_>) -> bool {
        facts.has("ufw") && facts.has_apt() && (self.has_peers || !self.openings.is_empty())
    }

    pub fn findings(&self, facts: &Facts<'_>) -> Findings {
        let is_root = facts.get("uid") == "0";
        let missing: Vec<_> =
            self.packages.iter().filter(|name| facts.lacks(name)).cloned().collect();
        let mut gaps = Vec::from_iter((!missing.is_empty()).then_some(Gap::Packages(missing)));
        // A host needs only the socket, and no `docker` command.
        if facts.lacks(ENGINE) && !facts.has("socket") {
            let has_engine = facts.has("engine") || facts.has("snap");
            gaps.push(if has_engine { Gap::DockerAccess } else { Gap::Docker });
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
        // A bus that was installed after the login's systemd started is not running yet.
        let can_wait = facts.has("lingers") && facts.has("waits") && !facts.has("lacks_bus");
        if !is_root && facts.has("systemd") && !can_wait {
            gaps.push(Gap::OrderlyStop);
        }
        if self.meets_firewall(facts) {
            let missing = firewall::missing(&self.openings, facts);
            gaps.extend((!missing.is_empty()).then_some(Gap::Firewall(missing)));
        }

        let mut warnings = Vec::new();
        if self.docker && facts.has_only_snap() {
            warnings.push(SNAP_WARNING.to_owned());
        }
        let commands = if facts.has_apt() { commands(&gaps, facts, is_root) } else { Vec::new() };
        Findings { gaps, commands, warnings, is_root }
    }
}

/// The lines `KEY=VALUE` in the output of surveys.
pub struct Facts<'a>(Vec<(&'a str, &'a str)>);

impl<'a> Facts<'a> {
    pub fn of(output: &'a str) -> Self {
        Self(output.lines().filter_map(|line| line.split_once('=')).collect())
    }

    pub fn get(&self, key: &str) -> &'a str {
        self.all(key).last().unwrap_or_default()
    }

    pub(crate) fn all(&self, key: &str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(name, _)| *name == key).map(|(_, value)| *value)
    }

    fn has_apt(&self) -> bool {
        self.get("system").split(' ').any(|name| ["debian", "ubuntu"].contains(&name))
    }

    fn has_only_snap(&self) -> bool {
        self.has("snap") && !self.has("engine")
    }

    pub(crate) fn has(&self, key: &str) -> bool {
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
                later.extend(start_docker(facts).iter().map(|&command| command.to_owned()));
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
            Gap::Firewall(missing) => later.extend(firewall::commands(missing, facts)),
            // It always comes with the next gap.
            Gap::Lingering => {}
            Gap::OrderlyStop => {
                let uid = shell_words::quote(facts.get("uid"));
                if facts.lacks(SESSIONS) || facts.lacks(USER_BUS) || facts.has("lacks_bus") {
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

fn start_docker(facts: &Facts<'_>) -> &'static [&'static str] {
    // Only systemd waits for the socket by itself.
    const WAIT: &str = "timeout 60 sh -c 'until [ -S /var/run/docker.sock ]; do sleep 1; done'";

    if facts.has_only_snap() {
        // The snap creates no group, but gives its socket to one that exists when it starts.
        &[
            "groupadd -f -r docker",
            "[ -e /snap/bin/docker ] || snap enable docker",
            "snap start --enable docker",
            WAIT,
        ]
    } else if facts.has("systemd") {
        &["systemctl enable --now docker"]
    } else {
        &["service docker status || service docker start", WAIT]
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn findings(needs: &Needs, output: &str) -> Findings {
        needs.findings(&Facts::of(output))
    }

    /// Returns the exit code of [`RUN`], its output and its errors.
    fn run(seconds: &str, steps: &[&str]) -> (i32, String, String) {
        let dir = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", RUN, "sh", seconds]).args(steps).current_dir(&dir);
        let output = shell.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }

    #[test]
    fn a_command_that_finds_a_lock_taken_is_repeated_even_if_its_failure_is_ignored() {
        let step = "[ -e tried ] || echo 'dpkg frontend lock was locked by another process' >&2; touch tried";
        let (code, out, errors) = run("600", &[step, "echo done"]);
        assert!(out.starts_with("waiting up to ") && out.ends_with("process\ndone\n"), "{out}");
        assert_eq!((code, errors.as_str()), (0, ""));
    }

    #[test]
    fn the_wait_for_a_lock_ends_and_other_failures_are_not_repeated() {
        let locked = "echo 'E: Could not get lock /var/lib/apt/lists/lock' >&2; exit 100";
        let (code, out, errors) = run("1", &[locked, "echo done"]);
        assert!(code == 100 && !out.contains("done") && errors.contains("lists/lock"), "{out}");

        let broken = "echo 'E: Unable to locate package flock' >&2; false; echo done";
        let (code, out, _) = run("600", &[broken]);
        assert_eq!((code, out.as_str()), (1, ""));
    }

    #[test]
    fn docker_from_snap_gets_no_second_engine() {
        let needs = Needs { docker: true, ..Needs::default() };
        let found = findings(&needs, "user=a\nuid=7\nsystem=ubuntu\nsnap=yes\nmissing=_engine");
        assert_eq!((found.gaps, found.warnings.len()), (vec![Gap::DockerAccess], 1));
        let script = found.commands.join("\n");
        assert!(script.contains("snap start") && script.contains("usermod"), "{script}");
        assert!(!script.contains("docker.io") && !script.contains("service docker"), "{script}");

        let usable = findings(&needs, "uid=0\nsystem=ubuntu\nsnap=yes\nsocket=yes");
        assert_eq!((usable.gaps.len(), usable.warnings.len()), (0, 1));
        assert!(findings(&Needs::default(), "uid=0\nsnap=yes").warnings.is_empty());
    }

    #[test]
    fn only_an_active_ufw_is_a_gap() {
        let needs = Needs { openings: vec![Opening::Port(80)], ..Needs::default() };
        assert_eq!(findings(&needs, "uid=7\nsystem=debian").gaps, []);
        let gaps = findings(&needs, "uid=7\nsystem=debian\nufw=yes").gaps;
        assert_eq!(gaps[0].to_string(), "ufw is active, and may block port 80");
    }

    #[test]
    fn an_empty_folder_of_certificates_is_no_proof_of_their_package() {
        let root = tempfile::tempdir().unwrap();
        let needs = Needs { packages: ["ca-certificates".to_owned()].into(), ..Needs::default() };
        let check = needs.arguments()[1].replace("/etc/ssl/", "");
        let passes = |prepare: &str| {
            let script = format!("{prepare}; {check}");
            Command::new("sh").args(["-c", &script]).current_dir(&root).status().unwrap().success()
        };
        assert!(!passes("mkdir certs"));
        assert!(passes("echo >certs/ca-certificates.crt"));
    }

    #[test]
    fn a_user_bus_that_was_installed_but_not_started_is_a_gap() {
        let prepared = "uid=7\nsystemd=yes\nlingers=yes\nwaits=yes\nsystem=debian";
        assert_eq!(findings(&Needs::default(), prepared).gaps, []);

        let found = findings(&Needs::default(), &format!("{prepared}\nlacks_bus=yes"));
        assert_eq!(found.gaps, [Gap::OrderlyStop]);
        assert!(found.commands.iter().any(|line| line.contains("start dbus.service")));
    }

    #[test]
    fn all_gaps_are_found_at_once_and_only_debian_gets_commands() {
        let needs = Needs {
            packages: ["npm".to_owned(), "git".to_owned()].into(),
            docker: true,
            port: Some(80),
            lingering: true,
            ..Needs::default()
        };
        let bare =
            "Welcome\nuser=a b\nuid=7\nlowest_port=1024\nsystemd=yes\nmissing=npm\nmissing=_engine";
        let found = findings(&needs, &format!("{bare}\nsystem=ubuntu debian"));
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
        let other = findings(&needs, &format!("{bare}\nsystem=fedora"));
        assert_eq!((other.gaps, other.commands.len()), (found.gaps, 0));
        assert_eq!(
            findings(&needs, "uid=0\nlowest_port=1024\nsystemd=yes\nsystem=debian").gaps,
            []
        );
    }
}
