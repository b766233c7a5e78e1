//! Assigns container and host ports to nodes.
//!
//! Commands may name a host port, so it must be known before the container is created. It is
//! derived from the attempt, skipping the ports of the engine's other nodes. If something else
//! takes it meanwhile, the start fails and the next attempt gets another port.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};

use executor_docker_engine::{container::port_pair::PortPair, error::Problem};
use executor_os::ports::is_in_use;
use reconciler_model::{
    desired::{NodeSpec, PortSpec},
    id::Uuid,
};

use crate::config::options::Options;

/// The number of ports to try before giving up.
const TRIES_MAX: u32 = 512;

/// The port `name` of a group, or else the provider's default for that name.
pub(crate) fn declared(spec: &NodeSpec, name: &str, options: &Options) -> PortSpec {
    let mut port = spec.port(name);
    if let Some(rule) = options.ports.get(name).filter(|_| port.port.is_none()) {
        (port.port, port.host_port) = (Some(rule.inside), rule.outside);
    }
    port
}

/// The host ports in use. `None` until they have been read from the engine.
#[derive(Debug, Default)]
pub(crate) struct Ports(Mutex<Option<BTreeSet<u16>>>);

impl Ports {
    /// True until the engine's ports have been read.
    pub(crate) fn are_unread(&self) -> bool {
        self.lock().is_none()
    }

    /// Records ports that containers already use.
    pub(crate) fn note(&self, taken: impl IntoIterator<Item = u16>) {
        self.lock().get_or_insert_default().extend(taken);
    }

    /// Reserves one port for each name. `here` is true if the engine is on this machine, where
    /// ports can be tested.
    pub(crate) fn reserve(
        &self,
        names: &[String],
        declared: impl Fn(&str) -> PortSpec,
        attempt: Uuid,
        options: &Options,
        here: bool,
    ) -> Result<BTreeMap<String, PortPair>, Problem> {
        let mut taken = self.lock();
        let taken = taken.get_or_insert_default();
        let mut given = BTreeMap::new();
        let mut candidates = Candidates::new(attempt, options.port_range);
        for name in names {
            let PortSpec { port, host_port, address, udp, .. } = declared(name);
            let outside = if let Some(fixed) = host_port {
                fixed
            } else {
                let free = |port: &u16| {
                    !taken.contains(port)
                        && (!here || !is_in_use(address.unwrap_or(options.publish), *port, udp))
                };
                candidates.by_ref().find(free).ok_or_else(|| {
                    let (first, last) = options.port_range;
                    Problem::NoCapacity(format!("no free port in the range {first}-{last}; widen the provider's `port_range`"))
                })?
            };
            taken.insert(outside);
            let inside = port.unwrap_or(outside);
            given.insert(name.clone(), PortPair { inside, outside, address, udp });
        }
        Ok(given)
    }

    /// Frees the ports of a container that is gone.
    pub(crate) fn free(&self, ports: &BTreeMap<String, PortPair>) {
        if let Some(taken) = self.lock().as_mut() {
            for pair in ports.values() {
                taken.remove(&pair.outside);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<BTreeSet<u16>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Yields the ports of a range, starting at an offset derived from the attempt.
struct Candidates {
    seed: u64,
    first: u16,
    count: u64,
    tries: u32,
}

impl Candidates {
    fn new(attempt: Uuid, (first, last): (u16, u16)) -> Self {
        let fold = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        let seed = attempt.as_bytes().iter().fold(0xcbf2_9ce4_8422_2325, fold);
        Self { seed, first, count: u64::from(last.saturating_sub(first)) + 1, tries: 0 }
    }
}

impl Iterator for Candidates {
    type Item = u16;

    fn next(&mut self) -> Option<u16> {
        if self.tries >= TRIES_MAX {
            return None;
        }
        self.tries += 1;
        let at = self.seed % self.count;
        self.seed = self.seed.wrapping_add(1);
        u16::try_from(at).ok().and_then(|at| self.first.checked_add(at))
    }
}

#[cfg(test)]
mod tests {
    use executor_plugin::ProviderOptions;
    use reconciler_model::desired::{BootSpec, DesiredNodeShape, JoinMode};
    use serde_json::Value;

    use super::*;
    use crate::config::options;

    fn options(range: &str) -> Options {
        let json = |text: &str| Value::from(text);
        let options = ProviderOptions::from([
            ("port_range".to_owned(), json(range)),
            ("ports.http".to_owned(), Value::from(80)),
            ("ports.admin".to_owned(), json("9000:90")),
        ]);
        let (options, problems) = options::read(&options);
        assert_eq!(problems, []);
        options
    }

    /// The ports of a group that sets none itself.
    fn of_provider() -> impl Fn(&str) -> PortSpec {
        let spec = NodeSpec {
            role: String::new(),
            provider: "box".parse().unwrap(),
            shape: DesiredNodeShape::default(),
            boot: BootSpec::default(),
            join: JoinMode::None,
        };
        move |name| declared(&spec, name, &options("1-2"))
    }

    /// The same attempt gets the same ports, so a repeated request creates the same container.
    #[test]
    fn ports_derive_from_the_attempt_and_are_given_once() {
        let options = options("20000-20003");
        let names: Vec<String> = ["http", "raft"].map(String::from).to_vec();
        let attempt = |byte| Uuid::from_bytes([byte; 16]);
        let ports = Ports::default();
        let first = ports.reserve(&names, of_provider(), attempt(1), &options, false).unwrap();
        let second = ports.reserve(&names, of_provider(), attempt(2), &options, false).unwrap();
        let all: BTreeSet<u16> = first.values().chain(second.values()).map(|p| p.outside).collect();
        assert_eq!(all, BTreeSet::from([20_000, 20_001, 20_002, 20_003]));
        assert_eq!(first["http"].inside, 80);
        assert_eq!(first["raft"].inside, first["raft"].outside);
        assert!(ports.reserve(&names, of_provider(), attempt(3), &options, false).is_err());
        ports.free(&first);
        assert_eq!(
            ports.reserve(&names, of_provider(), attempt(1), &options, false).unwrap(),
            first
        );
    }

    #[test]
    fn a_fixed_port_is_as_it_was_written() {
        let admin = ["admin".to_owned()];
        let given = Ports::default().reserve(
            &admin,
            of_provider(),
            Uuid::from_bytes([1; 16]),
            &options("20000-20003"),
            false,
        );
        assert_eq!(
            given.unwrap()["admin"],
            PortPair { inside: 90, outside: 9_000, address: None, udp: false }
        );
    }
}
