//! `[driver] host` with a provider of Kubernetes.

use std::fs;

use super::support::{POD, in_cluster, world, write};
use crate::support::world::until_true;

#[test]
fn the_driver_moves_into_a_restricted_namespace_and_heals_without_a_client() {
    in_cluster(|cluster| {
        cluster.kubectl(&format!(
            "label namespace {} pod-security.kubernetes.io/enforce=restricted",
            cluster.namespace
        ));
        cluster.add_disk("levelhead-it");
        let file = format!(
            "copy_image = 'localhost/bb:1'\nlock_images = false\n[group.web]\n{POD}\nboot.env_file = '.env'\n\
             boot.user = '1000'\nboot.cap_drop = ['ALL']\npolicy.update.observation = '0s'\n\
             kubernetes.spec.securityContext = {{ runAsNonRoot = true, seccompProfile.type = 'RuntimeDefault' }}\n"
        );
        let world = world(&file);
        fs::write(world.dir().join(".env"), "API_TOKEN=first-7f3a\n").unwrap();
        assert!(world.expect(0, &["up", "--yes"]).err.contains("nothing heals"));
        let uid = || cluster.pod("web-0")["metadata"]["uid"].clone();
        let first = uid();

        write(&world, &format!("{file}[driver]\nhost = 'k8s'"));
        assert!(world.expect(0, &["plan"]).err.contains("installs the driver"));
        assert_eq!(cluster.kubectl("get pvc -o name"), "");
        world.expect(0, &["up", "--yes"]);
        assert_eq!(uid(), first);

        cluster.kubectl("delete pods --all --wait=false");
        until_true("the Pod is back", || {
            uid() != first && cluster.pod("web-0")["status"]["phase"] == "Running"
        });
        world.expect(0, &["wait"]);
        assert_eq!(
            world.expect(7, &["exec", "web", "--", "sh", "-c", "echo $API_TOKEN; exit 7"]).out,
            "first-7f3a\n"
        );
        assert!(world.expect(0, &["down", "--yes"]).err.contains("pvc levelhead-it"));
        assert_eq!(cluster.kubectl("get statefulsets -o name"), "");
    });
}
