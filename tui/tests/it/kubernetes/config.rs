//! Invalid options and groups are reported without a cluster.

use super::support::{POD, world};

#[test]
fn settings_that_a_pod_cannot_have_are_explained() {
    let group = |keys: &str| format!("[group.web]\n{POD}\n{keys}\n");
    let rows = [
        ("namespace = \"Shop\"".to_owned(), "must be the name of a namespace"),
        ("volume_sizes.db = \"big\"".to_owned(), "must be a Kubernetes quantity"),
        ("force_delete_after = \"1ms\"".to_owned(), "must be a duration"),
        (group("kubernetes.selector = {}"), "use one of node_selector"),
        (group("kubernetes.tolerations = [{ efect = \"NoSchedule\" }]"), "unknown field `efect`"),
        (group("kubernetes.spec.restartPolicy = \"Always\""), "remove `restartPolicy`"),
        (group("boot.user = \"nobody\""), "UID:GID"),
        (group("boot.mounts = [\"./site:/site\"]"), "a mount from this machine"),
        (group("join.mode = \"agent\"\nboot.command = \"app\""), "agent_path"),
    ];
    for (rest, expected) in rows {
        let done = world(&rest).run(&["validate", "FILE"]);
        assert!(done.code != 0 && done.err.contains(expected), "{rest}: {done:?}");
    }
}
