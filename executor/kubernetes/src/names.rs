//! The names and labels of the objects that the provider creates.

use executor_kit::dns_label;
use reconciler_model::id::{LogicalNodeId, Uuid};
use sha2::{Digest as _, Sha256};

pub(super) const RUN: &str = "levelhead/run";
pub(super) const PROVIDER: &str = "levelhead/provider";
pub(super) const GROUP: &str = "levelhead/group";
pub(super) const SLOT: &str = "levelhead/slot";
/// [`NODE`] on a workload's Pod, and `helper` on one for a hook or a verify command.
pub(super) const ROLE: &str = "levelhead/role";
pub(super) const NETWORK: &str = "levelhead/network";
/// `true` on the Pods that Services send traffic to. On a budget, a digest of the bare ones.
pub(super) const SERVING: &str = "levelhead/serving";
/// The name of the set that a Pod has, or may get.
pub(super) const SET: &str = "levelhead/set";
/// The volume, network or service that an object stands for.
pub(super) const RESOURCE: &str = "levelhead/resource";

/// The annotation with the identity of the lease.
pub(super) const LEASE: &str = "levelhead/lease";
/// The annotation with the session of a Pod.
pub(super) const SESSION: &str = "levelhead/session";
/// The annotation with the last hook of a lease.
pub(super) const HOOK: &str = "levelhead/hook";
/// The annotation of a Pod that Kubernetes heals.
pub(super) const HEALING: &str = "levelhead/healing";
/// The annotation of a job's Pod whose sidecars were ended after the job.
pub(super) const FINISHED: &str = "levelhead/finished";

/// The annotation of a claim that any user may write to: `empty`, or the group that it got.
pub(super) const CONTENT: &str = "levelhead/content";
/// The annotation of a rank's Pod: `closed` until all ranks have a place.
pub(super) const GATE: &str = "levelhead/gate";
/// On Pods that are spread, which count only those of their own revision.
pub(super) const REVISION: &str = "levelhead/revision";

/// The longest name of most objects.
const OBJECT_MAX: usize = 253;

/// The role of a workload's Pod, and the name of its container.
pub(super) const NODE: &str = "node";

/// The name of an attempt's `ConfigMap` and Secret, and of its Pod unless that may get a set.
pub(super) fn lease(slot: &LogicalNodeId, attempt: Uuid) -> String {
    object(&format!("{slot}-{:.12}", digest(&attempt.to_string())))
}

/// The name of an attempt's `StatefulSet`, which adds eleven characters to it in a label.
pub(super) fn set(slot: &LogicalNodeId, attempt: Uuid) -> String {
    format!("{}-{:.12}", plain(&slot.to_string(), 39), digest(&attempt.to_string()))
}

/// The name of the set that could own the Pod `pod`. The names of other Pods end in a hash.
pub(super) fn set_of(pod: &str) -> Option<&str> {
    pod.strip_suffix("-0")
}

/// The name of the Pod for an attempt's verify commands, and for its hooks while no workload runs.
pub(super) fn helper(lease: &str) -> String {
    format!("{lease}-helper")
}

/// `text` if it is a DNS label that starts with a letter, and otherwise a similar one that is.
pub(super) fn label(text: &str) -> String {
    dns_label::of(text, dns_label::MAX)
}

/// The name of a container's port.
pub(super) fn port(name: &str) -> String {
    dns_label::of(name, 15)
}

/// `text` if a Pod or a claim can have that name, and otherwise a similar one that is its own.
pub(super) fn object(text: &str) -> String {
    if text.len() <= OBJECT_MAX && text.split('.').all(is_part) {
        return text.to_owned();
    }
    format!("{}-{:.8}", plain(text, dns_label::MAX - 9), digest(text))
}

/// The same for a Service.
pub(super) fn service(text: &str) -> String {
    let starts_well = text.starts_with(|c: char| c.is_ascii_lowercase());
    if starts_well && host(text) == text { text.to_owned() } else { label(text) }
}

/// `text` as a Pod's host name, which is one DNS label.
pub(super) fn host(text: &str) -> String {
    plain(text, dns_label::MAX)
}

fn is_part(text: &str) -> bool {
    plain(text, OBJECT_MAX) == text
}

/// At most `max` bytes of `text` in lower case, with a hyphen for each other character inside it.
fn plain(text: &str, max: usize) -> String {
    let legal = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    let all: String = text.chars().map(legal).take(max).collect();
    Some(all.trim_matches('-')).filter(|inner| !inner.is_empty()).unwrap_or("x").to_owned()
}

pub(super) fn digest(text: &str) -> String {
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

    #[test]
    fn legal_names_of_objects_are_kept() {
        for name in ["web-0-0123456789ab", "data-01234567.web-0", "a--b", &"a".repeat(253)] {
            assert_eq!(object(name), name);
        }
        assert_eq!(service("a--b"), "a--b");
        assert_eq!(host("0db"), "0db");
    }

    #[test]
    fn every_name_of_the_file_gives_a_legal_object() {
        let long = "a".repeat(254);
        let given = ["my_db-0", "My-DB-0", "my-db-0.", "a..b", "web_", "_", "9.a_", &long];
        let names = given.map(object);
        assert!(names[0].starts_with("my-db-0-"), "{names:?}");
        assert_eq!(names.iter().collect::<std::collections::BTreeSet<_>>().len(), names.len());
        for (name, text) in names.iter().zip(given) {
            assert_eq!(object(name), *name);
            assert_eq!(label(&service(text)), service(text));
        }
        assert_eq!(host("Mail_1.example.com."), "mail-1-example-com");
    }
}
