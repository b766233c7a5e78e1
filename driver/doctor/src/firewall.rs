//! Finds the rules that an active ufw lacks for a run, and the commands that add them.
//!
//! The commands only add `allow` rules, so they cannot lock anybody out.
//!
//! Only root can read the rules. The commands therefore leave a mark for each opening, which other
//! logins trust until the rules change.

use std::{fmt, net::IpAddr};

use crate::server_gaps::Facts;

/// Prints the addresses of the hosts in its arguments, and the rules or else the marks.
pub const SURVEY: &str = "echo; rules=/etc/ufw/user.rules; \
    grep -qi '^IPV6=.*yes' /etc/default/ufw && db=ahosts || db=ahostsv4; \
    for host; do getent $db \"$host\" | sed -n 's/^\\([^ ]*\\) *STREAM.*/peer=\\1/p'; done; \
    [ -r $rules ] && echo reads_rules=yes && sed -n 's/^### tuple ### /rule=/p' /etc/ufw/user*.rules; \
    for mark in /etc/ufw/levelhead/*; do [ $rules -nt $mark ] || echo mark=${mark##*/}; done; exit 0";

const MARKS: &str = "/etc/ufw/levelhead";
/// The port on which the gateways of a run connect to each other.
const PEER_PORT: u16 = 7437;
/// Docker takes its first networks from here. The host's own bridges may have similar names.
const DOCKER_NETWORKS: &str = "172.16.0.0/12";

/// Connections that a firewall must let in.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Opening {
    /// From visitors to this port.
    Port(u16),
    /// From the gateway of another host.
    Peer(IpAddr),
    /// From containers on Docker's default bridge to services on the host.
    DefaultBridge,
    /// The same from the network that `service_names` creates.
    OtherBridges,
}

impl fmt::Display for Opening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Port(port) => write!(f, "port {port}"),
            Self::Peer(address) => write!(f, "port {PEER_PORT} for {address}"),
            Self::DefaultBridge => f.write_str("containers that call a service"),
            Self::OtherBridges => f.write_str("containers on the run's network"),
        }
    }
}

impl Opening {
    fn mark(&self) -> String {
        match self {
            Self::Port(port) => port.to_string(),
            Self::Peer(address) => address.to_string(),
            Self::DefaultBridge => "docker0".to_owned(),
            Self::OtherBridges => "bridges".to_owned(),
        }
    }

    /// `rule` is a line of ufw's own list, such as `allow tcp 80,443 0.0.0.0/0 any 0.0.0.0/0 in`.
    fn is_allowed_by(&self, rule: &str, free_ports: &str) -> bool {
        let words: Vec<_> = rule.split(' ').collect();
        let [action, "tcp" | "any", ports, _, _, from, rest @ ..] = &words[..] else {
            return false;
        };
        if !action.starts_with("allow") && !action.starts_with("limit") {
            return false;
        }

        let names = |port: u16| ports.split(',').any(|listed| listed.parse() == Ok(port));
        let is_on = |interface| rest.contains(&interface) && ["any", free_ports].contains(ports);
        match self {
            // A rule for some sources only, such as a CDN, is a decision that must not be widened.
            Self::Port(port) => names(*port) && rest.iter().any(|word| word.starts_with("in")),
            Self::Peer(address) => {
                names(PEER_PORT) && (*from == "0.0.0.0/0" || from.parse() == Ok(*address))
            }
            Self::DefaultBridge => is_on("in_docker0"),
            Self::OtherBridges => is_on("in_br-+"),
        }
    }

    fn command(&self, facts: &Facts<'_>) -> String {
        let to_services = format!("to any port {}", free_ports(facts));
        match self {
            Self::Port(port) if facts.has("reads_rules") => format!("ufw allow {port}/tcp"),
            // The survey could not see whether the port has a narrower rule.
            Self::Port(port) => format!(
                "grep -Eq '# (allow|limit)\\S* (tcp|any) (\\S*,)?{port}[, ].* in' /etc/ufw/user.rules || ufw allow {port}/tcp"
            ),
            Self::Peer(address) => {
                format!("ufw allow proto tcp from {address} to any port {PEER_PORT}")
            }
            Self::DefaultBridge => format!("ufw allow in on docker0 proto tcp {to_services}"),
            Self::OtherBridges => {
                format!("ufw allow in on br-+ proto tcp from {DOCKER_NETWORKS} {to_services}")
            }
        }
    }
}

/// A service listens for containers on a port that the kernel picks from this range.
fn free_ports(facts: &Facts<'_>) -> String {
    let mut ends = facts.get("free_ports").split_whitespace().flat_map(str::parse::<u16>);
    format!("{}:{}", ends.next().unwrap_or(32_768), ends.next().unwrap_or(60_999))
}

/// Those of `needed`, and of the surveyed peers, that are not known to be open.
pub(crate) fn missing(needed: &[Opening], facts: &Facts<'_>) -> Vec<Opening> {
    let peers = facts.all("peer").flat_map(str::parse).map(Opening::Peer);
    let mut all: Vec<_> = needed.iter().cloned().chain(peers).collect();
    all.sort();
    all.dedup();

    if facts.has("reads_rules") {
        let ports = free_ports(facts);
        all.retain(|opening| !facts.all("rule").any(|rule| opening.is_allowed_by(rule, &ports)));
    } else if all.iter().all(|opening| facts.all("mark").any(|mark| mark == opening.mark())) {
        // One new rule makes every mark stale, so the commands always cover all openings.
        all.clear();
    }
    all
}

pub(crate) fn commands(missing: &[Opening], facts: &Facts<'_>) -> Vec<String> {
    let mut all: Vec<_> = missing.iter().map(|opening| opening.command(facts)).collect();
    if !facts.has("reads_rules") {
        let marks: Vec<_> = missing.iter().map(Opening::mark).collect();
        all.push(format!("mkdir -p -m 755 {MARKS}; (cd {MARKS} && touch {})", marks.join(" ")));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEEDED: [Opening; 4] =
        [Opening::Port(80), Opening::Port(443), Opening::DefaultBridge, Opening::OtherBridges];

    fn commands_for(survey: &str) -> Vec<String> {
        let survey = format!("free_ports=40000\t50000\npeer=10.0.0.2\npeer=10.0.0.2\n{survey}");
        let facts = Facts::of(&survey);
        let missing = missing(&NEEDED, &facts);
        if missing.is_empty() { Vec::new() } else { commands(&missing, &facts) }
    }

    #[test]
    fn only_visitors_get_a_port_from_anywhere() {
        let unrelated = "reads_rules=yes\n\
            rule=limit tcp 22 0.0.0.0/0 any 0.0.0.0/0 OpenSSH - in\n\
            rule=allow tcp 8080 0.0.0.0/0 any 0.0.0.0/0 in\n\
            rule=allow udp 443 0.0.0.0/0 any 0.0.0.0/0 in\n\
            rule=allow tcp 443 0.0.0.0/0 any 0.0.0.0/0 out\n\
            rule=deny tcp 80 0.0.0.0/0 any 192.0.2.1 in\n\
            rule=allow tcp 7437 0.0.0.0/0 any 10.0.0.3 in\n\
            rule=allow tcp 53 0.0.0.0/0 any 0.0.0.0/0 in_docker0";
        assert_eq!(
            commands_for(unrelated),
            [
                "ufw allow 80/tcp",
                "ufw allow 443/tcp",
                "ufw allow proto tcp from 10.0.0.2 to any port 7437",
                "ufw allow in on docker0 proto tcp to any port 40000:50000",
                "ufw allow in on br-+ proto tcp from 172.16.0.0/12 to any port 40000:50000",
            ]
        );
    }

    #[test]
    fn existing_rules_are_not_widened() {
        let rules = "reads_rules=yes\n\
            rule=allow tcp 80,443 0.0.0.0/0 any 198.51.100.0/24 Nginx%20Full - in\n\
            rule=allow_log any 7437 0.0.0.0/0 any 10.0.0.2 in comment=6869\n\
            rule=allow any any 0.0.0.0/0 any 0.0.0.0/0 in_docker0\n\
            rule=allow tcp 40000:50000 0.0.0.0/0 any 172.16.0.0/12 in_br-+";
        assert_eq!(commands_for(rules), [""; 0]);
    }

    #[test]
    fn a_login_that_cannot_read_the_rules_needs_every_mark() {
        let marks = "mark=80\nmark=443\nmark=docker0\nmark=bridges";
        let commands = commands_for(marks);
        assert!(commands[0].ends_with("user.rules || ufw allow 80/tcp"), "{commands:?}");
        assert!(commands[5].ends_with("touch 80 443 10.0.0.2 docker0 bridges)"), "{commands:?}");
        assert_eq!(commands_for(&format!("{marks}\nmark=10.0.0.2")), [""; 0]);
    }
}
