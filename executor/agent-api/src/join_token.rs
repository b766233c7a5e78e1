//! Join tokens, which authenticate agents to their driver.
//!
//! Each attempt's token is derived from the run's key, so no token has to be stored.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Mutex, PoisonError},
};

use reconciler_model::{
    desired::BootSpec,
    id::{AgentSeal, Fence, LogicalNodeId, Uuid},
};
use ring::hmac;
use serde::{Deserialize, Serialize};

use super::protocol::{
    ATTEMPT_VAR, CERT_VAR, DRIVER_VAR, FENCE_VAR, Hello, PORTS_VAR, RUN_VAR, SLOT_VAR, TOKEN_VAR,
};

/// Issues and verifies the join tokens of a run. Its `Debug` output omits the key.
pub struct Grants {
    run: Uuid,
    /// A host has no key, so it cannot make tokens for the nodes of other hosts.
    key: Option<hmac::Key>,
    address: String,
    certificate: String,
    /// On a host: the tickets that the driver has sent.
    tickets: Mutex<BTreeMap<Uuid, Ticket>>,
}

/// Everything that the agent of one attempt needs to join. It includes the token.
#[derive(Clone, Serialize, Deserialize)]
pub struct Ticket {
    attempt: Uuid,
    address: String,
    certificate: String,
    token: String,
}

impl Grants {
    /// Creates the token issuer for `run`, keyed by `secret`.
    ///
    /// Agents connect to `address` and expect the DER-encoded `certificate` there.
    pub fn new(run: Uuid, secret: &[u8; 32], address: String, certificate: &[u8]) -> Self {
        let key = Some(hmac::Key::new(hmac::HMAC_SHA256, secret));
        Self { run, key, address, certificate: hex::encode(certificate), tickets: Mutex::default() }
    }

    /// Creates the issuer of a host, which only passes on the tickets that it accepts.
    #[doc(hidden)]
    pub fn delegated(run: Uuid) -> Self {
        Self { key: None, ..Self::new(run, &[0; 32], String::new(), &[]) }
    }

    /// The ticket of `attempt`, whose agent may have to use another `address`.
    #[doc(hidden)]
    pub fn ticket(&self, attempt: Uuid, address: Option<String>) -> Ticket {
        let tickets = self.tickets.lock().unwrap_or_else(PoisonError::into_inner);
        let sign = |key| hex::encode(hmac::sign(key, &claim(self.run, attempt)).as_ref());
        tickets.get(&attempt).cloned().unwrap_or_else(|| Ticket {
            attempt,
            address: address.unwrap_or_else(|| self.address.clone()),
            certificate: self.certificate.clone(),
            token: self.key.as_ref().map(sign).unwrap_or_default(),
        })
    }

    #[doc(hidden)]
    pub fn accept(&self, ticket: Ticket) {
        self.tickets.lock().unwrap_or_else(PoisonError::into_inner).insert(ticket.attempt, ticket);
    }

    /// The environment variables that configure the agent of an attempt.
    ///
    /// They include the token: pass them to the node, and never log them.
    pub fn env(
        &self,
        slot: &LogicalNodeId,
        attempt: Uuid,
        fence: Fence,
        (boot, ports): (&BootSpec, &BTreeMap<String, u16>),
    ) -> BTreeMap<&'static str, String> {
        // `{port}` means the first declared port, so that one goes first.
        let first = boot.ports.first();
        let (head, rest): (Vec<_>, Vec<_>) =
            ports.iter().partition(|(name, _)| Some(*name) == first);
        let ports = head.into_iter().chain(rest).map(|(name, port)| format!("{name}={port}"));
        let ticket = self.ticket(attempt, None);
        BTreeMap::from([
            (RUN_VAR, self.run.to_string()),
            (SLOT_VAR, slot.to_string()),
            (ATTEMPT_VAR, attempt.to_string()),
            (DRIVER_VAR, ticket.address),
            (CERT_VAR, ticket.certificate),
            (TOKEN_VAR, ticket.token),
            (FENCE_VAR, fence.to_string()),
            (PORTS_VAR, ports.collect::<Vec<_>>().join(",")),
        ])
    }

    /// The address that agents connect to.
    #[doc(hidden)]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// True if `hello` carries the valid token of its attempt in this run.
    pub fn knows(&self, hello: &Hello) -> bool {
        let Ok(token) = hex::decode(&hello.token) else { return false };
        let claim = claim(self.run, hello.attempt);
        let is_signed = |key| hmac::verify(key, &claim, &token).is_ok();
        hello.run == self.run && self.key.as_ref().is_some_and(is_signed)
    }
}

impl fmt::Debug for Grants {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Grants").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Hello {
    /// A fingerprint that distinguishes this agent from any other with the same token.
    pub fn seal(&self) -> AgentSeal {
        AgentSeal::of(format!("{}/{}", self.attempt, self.instance).as_bytes())
    }
}

/// The message that a token signs.
fn claim(run: Uuid, attempt: Uuid) -> Vec<u8> {
    [b"levelhead agent 1".as_slice(), run.as_bytes(), attempt.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello(grants: &Grants, of: Uuid, shown: Uuid) -> Hello {
        let slot: LogicalNodeId = "web-0".parse().unwrap();
        let env = grants.env(&slot, of, Fence::new(3), (&BootSpec::default(), &BTreeMap::new()));
        Hello {
            version: 1,
            run: Uuid::from_bytes([1; 16]),
            slot,
            attempt: shown,
            token: env[TOKEN_VAR].clone(),
            instance: "a".to_owned(),
            session: None,
        }
    }

    #[test]
    fn a_token_is_valid_only_for_its_attempt_run_and_key() {
        let [run, one, other] = [1, 2, 3].map(|n| Uuid::from_bytes([n; 16]));
        let grants = Grants::new(run, &[7; 32], "127.0.0.1:1".to_owned(), b"der");
        let good = hello(&grants, one, one);
        assert!(grants.knows(&good));
        assert!(!grants.knows(&hello(&grants, one, other)));
        assert!(!grants.knows(&Hello { run: other, ..good.clone() }));
        for token in ["", "x", "00", &good.token[2..], &format!("{}00", good.token), "\u{e4}\u{e4}"]
        {
            assert!(!grants.knows(&Hello { token: token.to_owned(), ..good.clone() }), "{token}");
        }
        let another_key = Grants::new(run, &[8; 32], "127.0.0.1:1".to_owned(), b"der");
        assert!(!another_key.knows(&good));
        assert!(!format!("{grants:?}").contains(&good.token));
    }
}
