//! A fixed port is reserved on each host, so its nodes need as many hosts.

use super::support::{assert_one_problem, checked_with_hosts};

const PROVIDERS: &str = "[provider.own]\nkind = 'ssh'\nhosts = ['a1', 'a2', 'b1']\n\
                         [provider.more]\nkind = 'ssh'\nhosts = ['a1', 'c1']\n\
                         [provider.rented]\nkind = 'ssh'\nhosts = []\n";
const OWN: &str = "provider = 'own'";
const LOCAL: &str = "provider = 'process'";
const ZONE_A: &str = "provider = 'own'\nplacement.require.zone = 'a'";
const ZONE_B: &str = "provider = 'own'\nplacement.require.zone = 'b'";
const BOTH: &str = "providers = ['own', 'more']";
const OVERFLOWS: &str = "providers = ['own', 'rented']";

/// A file with groups on port 80, each given as its count and its other keys.
fn file(groups: &[(u32, &str)]) -> String {
    let group = |(name, (count, keys)): (char, &(u32, &str))| {
        format!(
            "[group.{name}]\ncount = {count}\nboot.command = 'serve'\nboot.ports.http = 80\n{keys}\n"
        )
    };
    [PROVIDERS.to_owned()].into_iter().chain(('x'..).zip(groups).map(group)).collect()
}

#[test]
fn enough_hosts_are_accepted() {
    let rows: [&[_]; 9] = [
        &[(3, OWN)],
        &[(2, OWN), (1, OWN)],
        &[(1, OWN), (1, OWN), (1, OWN)],
        &[(2, ZONE_A), (1, ZONE_B)],
        &[(3, OWN), (1, LOCAL)],
        &[(3, OWN), (0, OWN)],
        &[(4, BOTH)],
        &[(3, OWN), (1, "provider = 'more'")],
        &[(9, OVERFLOWS), (1, OWN)],
    ];
    for groups in rows {
        assert_eq!(checked_with_hosts(&file(groups)).err(), None, "{groups:?}");
    }
}

#[test]
fn too_few_hosts_are_refused() {
    let rows: [(&[_], _); 9] = [
        (&[(4, OWN)], "4 nodes on 3 hosts cannot each have port 80"),
        (&[(3, ZONE_A)], "3 nodes on 2 hosts"),
        (&[(5, BOTH)], "5 nodes on 4 hosts"),
        (&[(2, ZONE_B)], "2 nodes cannot share port 80"),
        (&[(2, OWN), (2, OWN)], "it cannot share port 80 with group `x`; 4 nodes each need a host"),
        (&[(1, ZONE_B), (1, ZONE_B)], "it cannot share port 80 with group `x`"),
        (&[(1, OWN), (1, OWN), (2, OWN)], "4 nodes each need a host of their own, and they have 3"),
        (&[(1, LOCAL), (1, LOCAL)], "it cannot share port 80 with group `x`"),
        (&[(2, "provider = 'own'\npolicy.update.max_surge = 1")], "it cannot surge"),
    ];
    for (groups, words) in rows {
        assert_one_problem(&file(groups), words);
    }
}

#[test]
fn a_node_cannot_have_a_port_of_the_ingress_on_its_machine() {
    let with = |keys, ingress: &str| {
        format!("{}[service.x]\ndomains = 'a.test'\n[ingress]\n{ingress}", file(&[(1, keys)]))
    };
    for (keys, ingress) in [(LOCAL, ""), (OWN, "hosts = 'b1'"), (LOCAL, "http = 81\nhttps = 80")] {
        assert_one_problem(&with(keys, ingress), "it cannot share port 80 with the ingress");
    }
    for (keys, ingress) in [(OWN, ""), (ZONE_A, "hosts = 'b1'"), (LOCAL, "http = 81")] {
        assert_eq!(checked_with_hosts(&with(keys, ingress)).err(), None, "{keys} {ingress}");
    }
}
