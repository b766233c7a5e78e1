//! Edits that Pods and sets cannot simply take, and what commands say when no driver runs.

use serde_json::Value;

use super::{
    healing::{evict, is_ready, name, renew_credentials, site},
    support::{POD, in_cluster, until_shown, world, write},
};
use crate::support::world::until_true;

/// A program that needs five seconds to save its data.
fn slow_to_stop(grace: &str) -> String {
    format!(
        "lock_images = false\n[group.db]\n{POD}\nboot.stop_grace = '{grace}'\n\
         boot.command = ['sh', '-c', 'trap \"sleep 5; echo flushed; exit\" TERM; sleep 9999 & wait']\n\
         policy.update.observation = '0s'\n"
    )
}

#[test]
fn the_grace_period_of_the_spec_counts_from_the_update_that_adds_it() {
    in_cluster(|cluster| {
        let world = world(&slow_to_stop("1s"));
        world.expect(0, &["up", "--yes"]);

        write(
            &world,
            &(slow_to_stop("1s") + "kubernetes.spec.terminationGracePeriodSeconds = 90\n"),
        );
        world.expect(0, &["up", "--yes"]);
        until_shown(&world, &["logs", "db-0", "--previous"], "flushed");

        world.expect(0, &["stop", "db", "--yes"]);
        assert_eq!(world.events_of("killed", "db-0"), [] as [Value; 0]);

        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

/// A Pod's grace period cannot change, and an eviction goes by that.
#[test]
fn a_longer_stop_grace_reaches_the_pods_and_spares_the_old_ones() {
    in_cluster(|cluster| {
        let grace = || cluster.pod("db-0")["spec"]["terminationGracePeriodSeconds"].clone();
        let world = world(&slow_to_stop("1s"));
        world.expect(0, &["up", "--yes"]);

        write(&world, &slow_to_stop("60s"));
        let done = world.expect(0, &["up", "--yes"]);
        assert!(done.err.contains("new Pods"), "{done:?}");
        assert_eq!(grace(), 60);
        until_shown(&world, &["logs", "db-0", "--previous"], "flushed");

        write(&world, &slow_to_stop("50s"));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(grace(), 60, "a shorter one replaces no Pod");

        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn edits_that_change_no_revision_reach_the_cluster_without_a_driver() {
    in_cluster(|cluster| {
        let world = world(&site("blue", "policy.restart.attempts = 3"));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(cluster.objects("statefulsets").len(), 0);

        write(&world, &site("blue", ""));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(cluster.objects("statefulsets").len(), 1);
        let pod = cluster.pod("web-0")["metadata"]["uid"].clone();

        write(&world, &site("blue", "kubernetes.disruption_budget = 1"));
        let done = world.expect(0, &["up", "--yes"]);
        assert!(done.err.contains("kubernetes.disruption_budget"), "{done:?}");
        assert_eq!(cluster.objects("pdb").len(), 1);

        let set = name(&cluster.objects("statefulsets")[0]).to_owned();
        cluster.kubectl(&format!("scale statefulset {set} --replicas=2"));
        write(&world, &site("blue", ""));
        let done = world.expect(0, &["up", "--yes"]);
        assert!(!done.err.contains("not as declared"), "{done:?}");
        assert_eq!(cluster.objects("pdb").len(), 0);
        assert_eq!(cluster.objects("statefulsets")[0]["spec"]["replicas"], 1);
        until_true("the second Pod is gone", || cluster.objects("pods").len() == 1);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod);

        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_refused_budget_is_reported_and_added_pull_secrets_replace_the_pod() {
    in_cluster(|cluster| {
        let mut world = world(&site("blue", ""));
        world.expect(0, &["up", "--yes"]);

        cluster.kubectl("create quota none --hard=count/poddisruptionbudgets.policy=0");
        until_true("the quota counts", || {
            !cluster.kubectl("get quota none -o jsonpath={.status.used}").trim().is_empty()
        });

        let file = site("blue", "kubernetes.disruption_budget = 1");
        write(&world, &format!("pull_secrets = ['login']\n{file}"));
        let done = world.expect(0, &["up", "--yes"]);
        assert!(done.err.contains("warning: k8s: some objects"), "{done:?}");
        assert!(done.err.contains("exceeded quota"), "{done:?}");
        assert!(done.err.contains("option: pull_secrets (forces replacement)"), "{done:?}");

        world.drive();
        until_shown(&world, &["status"], "exceeded quota");
        cluster.kubectl("delete quota none");
        until_true("the budget exists", || cluster.objects("pdb").len() == 1);
        until_true("the warning ends", || !world.run(&["status"]).out.contains("exceeded quota"));

        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_pod_that_has_kept_an_edit_is_reported_until_it_is_restarted() {
    in_cluster(|cluster| {
        let world = world(&site("blue", "boot.env.MODE = 'ours'"));
        let warns = || world.expect(0, &["up", "--yes"]).err.contains("a Pod of web has an edit");
        let restart = || world.expect(0, &["restart", "--rolling", "web", "--yes"]);
        let set = || format!("statefulset {}", name(&cluster.objects("statefulsets")[0]));
        assert!(!warns());

        // This Pod is older than the edit.
        evict(cluster);
        cluster.kubectl(&format!("set env {} MODE=theirs", set()));
        assert!(!warns());

        cluster.kubectl(&format!("set env {} MODE=theirs", set()));
        until_true("the controller has the edit", || {
            let set = &cluster.objects("statefulsets")[0];
            set["status"]["observedGeneration"] == set["metadata"]["generation"]
        });
        evict(cluster);
        assert!(warns() && warns());
        restart();
        assert!(!warns());

        // Another name of the same image keeps the Pod running.
        let pod = cluster.pod("web-0");
        let image = pod["status"]["containerStatuses"][0]["imageID"].as_str().unwrap();
        cluster.kubectl(&format!("set image pod/{} node={image}", name(&pod)));
        let has_restarted =
            || cluster.pod("web-0")["status"]["containerStatuses"][0]["restartCount"] == 1;
        until_true("the Pod runs again", || has_restarted() && is_ready(&cluster.pod("web-0")));
        assert!(warns());
        restart();
        assert!(!warns());

        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn status_without_a_driver_asks_for_endpoints_and_names_rejected_credentials() {
    in_cluster(|cluster| {
        let world =
            world(&site("blue", "").replace("domains = [\"shop.test\"]\ntls = false\n", ""));
        let status = || world.run(&["status"]).out;
        world.expect(0, &["up", "--yes"]);
        assert!(!status().contains("problem"), "{}", status());

        cluster.kubectl(&format!("label pod {} levelhead/serving-", name(&cluster.pod("web-0"))));
        until_shown(&world, &["status"], "is incomplete: its Service has no ready endpoints");
        world.expect(0, &["up", "--yes"]);
        assert!(!status().contains("problem"), "{}", status());

        let rules = cluster.kubectl("get role levelhead -o jsonpath={.rules}");
        let rules = rules.replace("endpointslices", "none");
        cluster.kubectl(&format!(r#"patch role levelhead -p {{"rules":{rules}}}"#));
        until_shown(&world, &["status"], "it is unknown whether its Services have endpoints");

        cluster.kubectl("delete serviceaccount levelhead");
        until_shown(&world, &["status"], "is incomplete: the cluster rejects the credentials");
        renew_credentials(cluster);
        world.expect(0, &["down", "--yes"]);
    });
}

/// The kubelet gets a liveness probe only if it may restart the node.
#[test]
fn a_liveness_probe_that_may_no_longer_restart_leaves_the_kubelet() {
    in_cluster(|cluster| {
        let probe = "policy.probes.liveness = { exec = ['true'], interval = '1s' }";
        let has_probe =
            || cluster.pod("web-0")["spec"]["containers"][0]["livenessProbe"].is_object();
        let world = world(&site("blue", probe));
        world.expect(0, &["up", "--yes"]);
        assert!(has_probe());

        write(&world, &site("blue", &format!("{probe}\npolicy.probes.liveness_restarts = 0")));
        world.expect(0, &["up", "--yes"]);
        assert!(!has_probe());

        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_probe_that_cannot_run_delays_only_the_commands_for_its_group() {
    in_cluster(|cluster| {
        let keys = format!(
            "policy.probes.readiness = {{ exec = ['true'], interval = '1s' }}\n\
             [group.other]\n{POD}\nboot.command = ['sleep', '9999']\nboot.stop_grace = '1s'"
        );
        let mut world = world(&site("blue", &keys));
        world.expect(0, &["up", "--yes"]);

        let rules = cluster.kubectl("get role levelhead -o jsonpath={.rules}");
        let set_rules = |rules: &str| {
            cluster.kubectl(&format!(r#"patch role levelhead -p {{"rules":{rules}}}"#))
        };
        set_rules(&rules.replace("pods/exec", "pods/none"));

        let done = world.expect(0, &["stop", "other", "--yes"]);
        assert!(done.err.contains("warning: the state of web is unknown"), "{done:?}");

        world.drive();
        world.expect(75, &["up", "--yes", "--timeout", "5s"]);
        world.expect(75, &["wait", "web", "--timeout", "3s"]);

        set_rules(&rules);
        world.expect(0, &["up", "--yes"]);
        world.expect(0, &["down", "--yes"]);
    });
}
