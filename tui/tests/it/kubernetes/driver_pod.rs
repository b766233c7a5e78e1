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

        // The driver's Pod takes `driver_spec`, stays on its architecture, and lets a drain pass.
        write(
            &world,
            &format!(
                "driver_spec.nodeSelector.'kubernetes.io/os' = 'linux'\n{file}[driver]\nhost = 'k8s'"
            ),
        );
        world.expect(0, &["up", "--yes"]);
        let selector = cluster.kubectl("get pod levelhead-it-0 -o jsonpath={.spec.nodeSelector}");
        assert!(selector.contains("kubernetes.io/os") && selector.contains("/arch"), "{selector}");
        cluster.kubectl("drain n1 --dry-run=server --pod-selector=levelhead/driver=levelhead-it");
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
        assert!(world.expect(0, &["down", "--yes"]).err.contains("configmap,pvc levelhead-it"));
        assert_eq!(cluster.kubectl("get statefulsets -o name"), "");
    });
}

#[test]
fn mistakes_and_a_lost_claim_cost_no_pod() {
    in_cluster(|cluster| {
        let world = world("");
        let write = |options: &str, more: &str| {
            world.write_raw(&format!("run = 'it'\ndriver.host = 'k8s'\n[provider.k8s]\nkind = 'kubernetes'\nlock_images = false\n\
                 copy_image = 'localhost/bb:1'\n{options}\n[service.web]\nlisten = 80\n[group.web]\n{POD}\nboot.ports = ['http']\n\
                 policy.probes.readiness.exec = ['true']\n{more}"));
        };
        write("storage_class = 'typo'", "");
        let mut first = world.spawn("up", &["up", "--yes"]);
        until_true("the Pod waits", || !cluster.kubectl("get pods -o name").is_empty());
        first.kill().unwrap();
        first.wait().unwrap();
        write("", "");
        let mut second = world.spawn("up", &["up", "--yes"]);
        until_true("the claim is replaced", || !cluster.kubectl("get pvc").contains("typo"));
        cluster.add_disk("levelhead-it");
        assert!(
            second.wait().unwrap().success(),
            "{}",
            fs::read_to_string(world.dir().join("up.err")).unwrap()
        );
        let pod = cluster.pod("web-0")["metadata"]["uid"].clone();

        write("driver_image = 'Not An Image'", "");
        assert!(world.expect(71, &["up"]).err.contains("keeps its image"));
        write(
            "",
            "boot.volumes = ['data']\n[volume.data]\nbackup = { schedule = '@daily', to = '/tmp/b' }",
        );
        assert!(world.expect(65, &["plan"]).err.contains("relative path"));
        write("", "");
        let driver = || world.status()["driver"]["pid"].as_u64();
        let pid = driver().unwrap();
        cluster.kubectl(&format!("exec levelhead-it-0 -- kill -9 {pid}"));
        until_true("the driver is back", || driver().is_some_and(|new| new != pid));

        cluster.kubectl("create quota limits --hard=limits.memory=8Gi");
        until_true("the quota counts", || cluster.kubectl("get quota limits").contains("0/8Gi"));
        cluster.kubectl("delete pod levelhead-it-0");
        until_true("the driver is back", || driver().is_some());
        cluster.kubectl("delete --wait=false pvc levelhead-it");
        assert!(world.expect(0, &["status"]).err.contains("is being deleted"));
        cluster.kubectl(&format!(
            "delete sts/levelhead-it pvc/levelhead-it pv/{}-levelhead-it",
            cluster.namespace
        ));
        cluster.add_disk("levelhead-it");

        assert!(world.expect(71, &["status"]).err.contains("nothing supervises"));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod);
        assert_eq!(cluster.objects("pods").len(), 1);
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn mistakes_with_the_claim_give_no_false_down() {
    in_cluster(|cluster| {
        let world = world(&format!(
            "lock_images = false\ncopy_image = 'localhost/bb:1'\n[driver]\nhost = 'k8s'\n[service.web]\n[group.web]\n{POD}\n\
             boot.ports = ['http']\nboot.command = 'httpd -f -p {{port}}'\nboot.stop_grace = '1s'\n"
        ));
        cluster.add_disk("levelhead-it");
        world.expect(0, &["up", "--yes"]);
        cluster.kubectl("delete --wait=false pvc levelhead-it");
        let down = world.expect(0, &["down", "--yes"]);
        assert!(down.err.contains("the driver's Pod stays"), "{down:?}");
        assert!(cluster.objects("pods").is_empty());

        world.expect(0, &["up", "--yes"]);
        let ports = || cluster.kubectl("get service it-web -o jsonpath={.spec.ports[*].port}");
        let called = ports();
        let disk = format!("pv/{}-levelhead-it", cluster.namespace);
        cluster.kubectl(&format!(
            "delete --ignore-not-found sts/levelhead-it pvc/levelhead-it {disk}"
        ));
        cluster.add_disk("levelhead-it");
        assert!(world.expect(71, &["down", "--yes"]).err.contains("nothing supervises"));
        // A declined plan leaves a claim without a run.
        world.expect(71, &["up"]);
        assert!(world.expect(71, &["status"]).err.contains("nothing supervises"));
        world.expect(0, &["up", "--yes"]);
        assert!(ports().contains(&called), "{called} is not among {}", ports());
        world.expect(0, &["down", "--yes"]);
        assert!(cluster.objects("pods").is_empty());
    });
}
