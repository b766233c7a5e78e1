//! The names and labels of the objects that the provider creates.

use reconciler_core::id::{LogicalNodeId, Uuid};
use sha2::{Digest as _, Sha256};

pub(super) const RUN: &str = "levelhead/run";
pub(super) const PROVIDER: &str = "levelhead/provider";
pub(super) const GROUP: &str = "levelhead/group";
pub(super) const SLOT: &str = "levelhead/slot";
/// [`NODE`] on a workload's Pod, and `helper` on one for a hook or a verify command.
pub(super) const ROLE: &str = "levelhead/role";
pub(super) const NETWORK: &str = "levelhead/network";
/// `true` on the Pods that Services send traffic to.
pub(super) const SERVING: &str = "levelhead/serving";
/// The volume, network or service that an object stands for.
pub(super) const RESOURCE: &str = "levelhead/resource";

/// The annotation with the identity of the lease.
pub(super) const LEASE: &str = "levelhead/lease";
/// The annotation with the session of a Pod.
pub(super) const SESSION: &str = "levelhead/session";
/// The annotation with the last hook of a lease.
pub(super) const HOOK: &str = "levelhead/hook";

/// The role of a workload's Pod, and the name of its container.
pub(super) const NODE: &str = "node";

/// The name of an attempt's `ConfigMap`, Pod and Secret.
pub(super) fn lease(slot: &LogicalNodeId, attempt: Uuid) -> String {
    format!("{slot}-{:.12}", digest(&attempt.to_string()))
}

/// The name of the Pod for an attempt's verify commands, and for its hooks while no workload runs.
pub(super) fn helper(lease: &str) -> String {
    format!("{lease}-helper")
}

/// `text` if it is a DNS label that starts with a letter, and otherwise a similar one that is.
pub(super) fn label(text: &str) -> String {
    shorten(text, 63)
}

/// The name of a container's port.
pub(super) fn port(name: &str) -> String {
    shorten(name, 15)
}

fn shorten(text: &str, max: usize) -> String {
    let is_legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if text.len() <= max
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && !text.ends_with('-')
        && !text.contains("--")
        && text.chars().all(is_legal)
    {
        return text.to_owned();
    }
    let kept: String = text.chars().filter(|c| is_legal(*c) && *c != '-').take(max - 10).collect();
    format!("x{kept}-{:.8}", digest(text))
}

fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn illegal_names_become_legal_and_stay_distinct() {
        assert_eq!((label("web-0"), port("http")), ("web-0".to_owned(), "http".to_owned()));
        let names =
            ["8080", "a_b", "a.b", "a--b", "ab-", "a-very-long-port-1", "a-very-long-port-2"]
                .map(port);
        for name in &names {
            assert_eq!(port(name), *name);
        }
        assert_eq!(names.iter().collect::<std::collections::BTreeSet<_>>().len(), names.len());
        assert!(label(&"a".repeat(64)).len() <= 63);
    }
}
