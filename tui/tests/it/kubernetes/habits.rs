//! The behaviour that users of Helm expect of Pods, and training in a full cluster.

use std::fs;

use serde_json::json;

use super::support::{POD, fetch, in_cluster, until_shown, world, write};
use crate::support::world::{until, until_true};

#[test]
fn a_group_has_a_name_a_budget_and_a_claim_that_it_can_write_to_and_that_grows() {
    in_cluster(|cluster| {
        let class = &cluster.namespace;
        let file = |size: &str| {
            format!(
                "lock_images = false\nstorage_class = '{class}'\nvolume_size = '{size}'\n[volume.data]\nname = 'data'\n\
             [service.web]\ndomains = ['shop.test']\n[group.web]\n{POD}\nboot.user = '1000'\nboot.volumes = ['data:/data']\n\
             boot.ports.http = 8000\nboot.command = ['sh', '-ec', 'echo page >/data/index.html; exec httpd -f -p 8000 -h /data']\n\
             placement.spread = 'host'\nkubernetes.disruption_budget = 1\npolicy.probes.readiness.http = '/'\n"
            )
        };
        let object = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
            "metadata": {"name": class}, "provisioner": "kubernetes.io/no-provisioner"});
        cluster.feed("create -f -", &object.to_string());
        cluster.add_disk("data");
        let world = world(&file("1Gi").replace("policy.probes.readiness.http = '/'", ""));
        let refused = world.expect(71, &["up", "-d", "--yes"]);
        assert!(refused.next().contains("--allow unjudged-release"), "{refused:?}");
        write(&world, &file("1Gi"));
        world.expect(0, &["up", "-d", "--yes"]);
        let pod = cluster.pod("web-0");
        assert_eq!(
            pod["spec"]["topologySpreadConstraints"][0]["topologyKey"],
            "kubernetes.io/hostname"
        );
        until_true("the name leads to the Pod", || {
            pod["status"]["podIP"] == cluster.kubectl("get endpointslices -l kubernetes.io/service-name=web -o jsonpath={..addresses[0]}")
        });
        until_true("the budget counts the Pod", || {
            cluster.objects("pdb")[0]["status"]["currentHealthy"] == 1
        });

        let mut forward = world.spawn("port", &["port", "web-0", "8000", "--forward"]);
        let address = until("it listens", || {
            fs::read_to_string(world.dir().join("port.out"))
                .unwrap()
                .strip_suffix('\n')
                .map(str::to_owned)
        });
        assert_eq!(fetch(&address).as_deref(), Some("page"));
        forward.kill().unwrap();
        forward.wait().unwrap();

        until_shown(&world, &["status"], "its Ingress has no address");
        cluster.kubectl(r#"patch ingress it-web --subresource=status -p {"status":{"loadBalancer":{"ingress":[{"ip":"10.78.0.1"}]}}}"#);
        until_shown(&world, &["status"], "no valid certificate for shop.test");

        write(&world, &file("6Gi"));
        assert!(world.run(&["plan"]).err.contains("cannot grow to 6Gi"));
        cluster
            .kubectl(&format!(r#"patch storageclass {class} -p {{"allowVolumeExpansion":true}}"#));
        world.expect(0, &["up", "-d", "--yes"]);
        assert_eq!(cluster.objects("pvc")[0]["spec"]["resources"]["requests"]["storage"], "6Gi");
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod["metadata"]["uid"]);
        world.expect(0, &["down", "--volumes", "--yes"]);
        assert!(cluster.objects("services,pdb").is_empty());

        let role = include_str!("../../../../examples/kubernetes/rbac.yaml");
        cluster.feed("apply -f -", &role.replace("poddisruptionbudgets", "others"));
        until_shown(&world, &["plan"], "on poddisruptionbudgets");
    });
}

#[test]
fn a_late_right_a_freed_name_and_another_group_of_the_user_are_followed() {
    in_cluster(|cluster| {
        let file = |user: &str| {
            format!(
                "lock_images = false\n[volume.data]\nname = 'data'\n[group.web]\n{POD}\nboot.user = '{user}'\n\
                 boot.volumes = ['data:/data']\nboot.stop_grace = '1s'\nkubernetes.disruption_budget = 1\n\
                 boot.command = ['sh', '-ec', 'touch /data/$(id -g); exec sleep 6000']\n"
            )
        };
        let role = include_str!("../../../../examples/kubernetes/rbac.yaml");
        cluster.feed("apply -f -", &role.replace("poddisruptionbudgets", "others"));
        let other = world(&format!(
            "lock_images = false\n[group.web]\n{POD}\nboot.command = 'sleep 6000'\nboot.stop_grace = '1s'\n"
        ));
        other.write_raw(&fs::read_to_string(other.file()).unwrap().replace("\"it\"", "\"other\""));
        other.expect(0, &["up", "--yes"]);
        cluster.add_disk("data");
        let world = world(&file("1000:1000"));
        world.expect(0, &["up", "-d", "--yes"]);
        write(&world, &file("2000:2000"));
        world.expect(0, &["up", "-d", "--yes"]);
        assert_eq!(world.expect(0, &["exec", "web", "--", "ls", "/data"]).out, "1000\n2000\n");

        assert!(cluster.objects("pdb").is_empty());
        cluster.feed("apply -f -", role);
        other.expect(0, &["down", "--yes"]);
        until_true("the budget exists", || cluster.objects("pdb").len() == 1);
        until_true("the name leads to this run", || {
            cluster.kubectl("get services -o jsonpath={..spec.selector}").contains(world.uuid())
                && cluster.kubectl("get services -o name").lines().any(|name| name == "service/web")
        });

        cluster.kubectl("delete --wait=false pvc data");
        let backup = world.run(&["volume", "backup", "data", "data.tar", "--stop", "--yes"]);
        assert!(backup.code != 0 && backup.err.contains("is being deleted"), "{backup:?}");
        until_shown(&world, &["status"], "claim data is being deleted");
        assert_eq!(world.expect(0, &["exec", "web", "--", "ls", "/data"]).out, "1000\n2000\n");
        cluster.kubectl("delete pods --all");
        world.expect(0, &["down", "--volumes", "--yes"]);
    });
}

#[test]
fn a_pod_that_crashes_at_once_is_not_ready() {
    in_cluster(|_| {
        let world = world(&format!(
            "lock_images = false\n[group.worker]\n{POD}\nboot.command = 'cat {{data}}/absent'\npolicy.restart.attempts = 1"
        ));
        let refused = world.expect(71, &["up", "--yes"]);
        assert!(refused.err.contains("[volume.worker]"), "{refused:?}");

        let done = world.expect(72, &["up", "--yes", "--allow", "data-not-kept"]);
        assert!(done.err.contains("No such file"), "{done:?}");
    });
}

#[test]
fn ranks_wait_for_gpus_and_resume_from_their_volumes() {
    in_cluster(|cluster| {
        let gpu = format!("example.com/{}", cluster.namespace);
        let offer = |count: u32| {
            cluster.kubectl(&format!(r#"patch node n1 --subresource=status -p {{"status":{{"capacity":{{"{gpu}":"{count}"}}}}}}"#))
        };
        let recipe = include_str!("../../../../examples/kubernetes/training.toml");
        let (_, rest) = recipe.split_once("kind = \"kubernetes\"").unwrap();
        let world = world(&format!(
            "lock_images = false\ncopy_image = 'localhost/bb:1'{rest}kubernetes.gpu_resource = '{gpu}'\n"
        ));
        for rank in 0..2 {
            cluster.add_disk(&format!("checkpoints-{:.8}.train-{rank}", world.uuid()));
        }
        offer(1);
        world.expect(0, &["up", "-d", "--yes", "--detach"]);
        until_shown(&world, &["status"], "1 of 2 ranks have a place");
        assert!(cluster.objects("pods").iter().all(|pod| pod["status"]["phase"] == "Pending"));
        offer(2);
        until_shown(&world, &["logs", "train-1"], "saved step 2");
        assert!(
            world.status()["nodes"]
                .as_array()
                .unwrap()
                .iter()
                .all(|node| node["failures"].as_u64().unwrap_or(0) == 0)
        );
        cluster.kubectl("delete pod -l levelhead/slot=train-1");
        until_shown(&world, &["logs", "train-1"], "resuming after step");
        world.expect(0, &["wait"]);
        let archive = world.dir().join("model.tar");
        world.expect(
            0,
            &["volume", "backup", "checkpoints", archive.to_str().unwrap(), "--slot", "train-0"],
        );
        world.expect(0, &["down", "--yes"]);
    });
}

/// No driver runs, so none has seen the deletion.
#[test]
fn no_command_stops_a_pod_whose_claim_is_being_deleted() {
    in_cluster(|cluster| {
        cluster.add_disk("data.web-0");
        cluster.add_disk("logs");
        let world = world(&format!(
            "lock_images = false\n[volume.data]\nname = 'data'\naccess = 'per-slot'\n\
             [volume.logs]\nname = 'logs'\n[group.web]\n{POD}\n\
             boot.volumes = ['data:/data', 'logs:/logs']\nboot.stop_grace = '1s'\n\
             boot.command = ['sh', '-ec', 'touch /data/kept; exec sleep 6000']\n"
        ));
        world.expect(0, &["up", "--yes"]);
        let pods = cluster.kubectl("get pods -o jsonpath={..uid}");
        cluster.kubectl("delete --wait=false pvc data.web-0");
        for volume in ["data", "logs"] {
            let backup = world.run(&["volume", "backup", volume, "all.tar", "--stop", "--yes"]);
            assert!(backup.code != 0 && backup.err.contains("is being deleted"), "{backup:?}");
        }
        assert!(world.expect(0, &["plan"]).err.contains("is being deleted"));
        let down = world.expect(72, &["down", "--yes"]);
        assert!(down.err.contains("so this Pod is kept"), "{down:?}");
        assert!(!down.err.contains("kept volume data"), "{down:?}");
        assert_eq!(cluster.kubectl("get pods -o jsonpath={..uid}"), pods);

        world.expect(0, &["cp", "web-0:/data/kept", "saved"]);
        assert!(world.dir().join("saved").exists());
        cluster.kubectl("delete pods --all");
        assert_eq!(world.paste(down.next()).code, 0);
        world.expect(0, &["down", "--volumes", "--yes"]);
    });
}

#[test]
fn restored_files_of_the_pods_user_keep_their_modes() {
    in_cluster(|cluster| {
        cluster.add_disk("pg");
        let world = world(&format!(
            "lock_images = false\ncopy_image = 'localhost/bb:1'\n[volume.pg]\nname = 'pg'\n[volume.db]\n\
             [group.db]\nboot.volumes = ['db']\n\
             boot.command = ['sh', '-ec', 'mkdir -m 700 {{volume:db}}/base; chown -R 1000:1000 {{volume:db}}; exec sleep 6000']\n\
             [group.pg]\n{POD}\nboot.user = '1000:1000'\nboot.volumes = ['pg:/data']\n\
             boot.stop_grace = '1s'\nboot.command = 'sleep 6000'\n"
        ));
        for words in [
            "up --yes",
            "stop db pg --yes",
            "volume backup db db.tar",
            "volume restore pg db.tar --yes",
            "start pg --yes",
        ] {
            world.expect(0, &words.split(' ').collect::<Vec<_>>());
        }
        let mode = world.expect(0, &["exec", "pg", "--", "stat", "-c", "%a", "/data/base"]);
        assert_eq!(mode.out, "700\n");
        world.expect(0, &["down", "--volumes", "--yes"]);
    });
}
