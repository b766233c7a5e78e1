//! The move, with the things that the rig does in place of a registry, an ingress controller and DNS.

use std::{env, fs, path::Path};

use serde_json::json;

use super::{
    reader::{Reader, patched},
    visitors::{Visitors, order},
};
use crate::{
    kubernetes::{
        mixed::join_networks,
        support::{Cluster, alone_in_cluster},
    },
    skip,
    ssh::{containers::start_engine, support::Rig},
    support::world::until_true,
};

const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/kubernetes/outgrow");
const RBAC: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/kubernetes/rbac.yaml");

/// The test needs these of this machine.
const PROGRAMS: [&str; 3] = ["/usr/lib/postgresql", "/usr/bin/redis-server", "/usr/sbin/dockerd"];

#[test]
fn a_live_site_moves_to_the_cluster() {
    if let Some(program) = PROGRAMS.iter().find(|program| !Path::new(program).exists()) {
        return skip::missing(program);
    }

    alone_in_cluster(|cluster| {
        let Some(mut rig) = Rig::start(1) else { return };
        let mut ada = Reader::new(&cluster.namespace);
        let server = Rig::address(1);
        let engine = prepare_server(&rig);
        prepare_cluster(&ada, cluster, &engine);
        init(&ada, &rig, &engine);
        ada.expect(0, "levelhead up --yes");
        let visitors = Visitors::start(&server);
        visitors.assert_served();

        ada.follow("Create a token");
        ada.follow("Give the application");
        let options = " [provider.k8s]\n+lock_images = false\n+copy_image = 'localhost/bb:1'";
        ada.edit(|file| patched(file, options));

        fail_to_move(&ada, cluster);
        visitors.assert_served();
        ada.follow("Move the application");
        assert_eq!(cluster.pod("web-0")["status"]["phase"], "Running");
        visitors.assert_served();

        for volume in ["postgres2", "redis2"] {
            add_formatted_disk(&ada, cluster, &format!("{volume}-{:.8}", ada.world.uuid()));
        }
        ada.follow("Add empty databases");
        visitors.assert_served();

        ada.follow("Copy the data");
        ada.follow("Switch");
        visitors.recover();
        visitors.assert_no_order_is_lost();

        ada.follow("Change DNS");
        visitors.switch_to(&publish_ingress(&ada, cluster));
        ada.follow("Retire the gateway");
        until_true("the gateway is closed", || order(&server, 0).is_err());
        ada.follow("Delete the old databases");

        // The run's secrets move with the driver, whatever the checkout has.
        fs::write(ada.path("cluster.env"), "POSTGRES_PASSWORD=old-5c1d\nREDIS_PASSWORD=old-7f3a\n")
            .unwrap();
        let slots = ["postgres2-0", "redis2-0"];
        let uids = || slots.map(|slot| cluster.pod(slot)["metadata"]["uid"].clone());
        let before = uids();
        add_formatted_disk(&ada, cluster, "levelhead-shop");
        ada.follow("Move the driver");
        assert_eq!(uids(), before);
        visitors.assert_served();

        // The site now needs nothing of the server, and the databases start from their disks.
        rig.power_off(1);
        cluster.kubectl("delete pods --field-selector=status.phase=Running");
        visitors.recover();
        visitors.assert_no_order_is_lost();
        ada.edit(|file| patched(file, " [group.web]\n+boot.env.COLOR = 'green'"));
        ada.expect(0, "levelhead up --yes");
        visitors.assert_served();

        ada.expect(0, "levelhead down --yes");
        ada.finish();
    });
}

/// Gives the server a user other than root, a route to the cluster and an engine. Returns the engine's address.
fn prepare_server(rig: &Rig) -> String {
    join_networks(rig);
    rig.add_user(1);
    rig.on_host(1, "ip route add 10.78.0.0/15 via 10.77.0.2");
    rig.on_host(1, "sysctl net.ipv4.ip_unprivileged_port_start=80");
    start_engine(rig, "--group 4711")
}

/// Makes the reader the cluster's administrator, and loads the images.
fn prepare_cluster(ada: &Reader, cluster: &Cluster, engine: &str) {
    let (admin, namespace) = (cluster_file("run/kubeconfig"), &cluster.namespace);
    ada.expect(0, &format!("mkdir ~/.kube && cp {admin} ~/.kube/config && cp {RBAC} ."));
    ada.expect(0, &format!("kubectl -n {namespace} delete -f rbac.yaml"));

    ada.expect(0, &format!("mkdir ~/images && {HERE}/images.sh ~/images"));
    let socket = engine.strip_prefix("unix://").unwrap();
    ada.expect(
        0,
        &format!(
            "curl -fsS --unix-socket {socket} -XPOST -T ~/images/redis.tar http://d/images/load"
        ),
    );
    for image in ["postgres", "redis", "shop"] {
        on_machine(ada, &format!("ctr -n k8s.io images import ~/images/{image}.tar"));
    }
}

/// Runs `init`, and adds only what the rig needs.
fn init(ada: &Reader, rig: &Rig, engine: &str) {
    let flags = "--run shop --domain shop.test --with postgres --with redis";
    let server = Rig::address(1);
    ada.expect(
        0,
        &format!("cp -r {HERE}/shop/. . && levelhead init --host deploy@{server} {flags}"),
    );

    let options = format!("{}docker.host = '{engine}'\nlock_images = false", rig.options());
    ada.edit(|file| {
        let uuid = file.lines().find(|line| line.starts_with("uuid")).unwrap();
        file.replace(uuid, &format!("uuid = '{}'", ada.world.uuid()))
            .replace("kind = \"ssh\"", &format!("kind = \"ssh\"\n{options}"))
            .replace("domains =", "tls = false\ndomains =")
    });
}

/// Deploys Pods that crash.
fn fail_to_move(ada: &Reader, cluster: &Cluster) {
    ada.edit(|file| patched(file, " [group.web]\n+boot.entrypoint = ['false']"));
    ada.expect(72, "levelhead up --yes");
    until_true("the Pod is gone", || cluster.pod("web-0").is_null());
    ada.edit(|file| patched(file, " [group.web]\n-boot.entrypoint = ['false']"));
}

/// Provides a disk with `lost+found`, as a new ext4 file system has.
fn add_formatted_disk(ada: &Reader, cluster: &Cluster, claim: &str) {
    cluster.add_disk(claim);
    let disk = format!("{}-{claim}", cluster.namespace);
    let path = cluster.kubectl(&format!("get pv {disk} -o jsonpath={{.spec.local.path}}"));
    on_machine(ada, &format!("install -d -m 700 {path}/lost+found"));
}

/// Gives the Ingress the address of the Service, as a controller would give it its own. Returns that address.
fn publish_ingress(ada: &Reader, cluster: &Cluster) -> String {
    let problem = "has no address";
    until_true("the Ingress is a problem", || ada.run("levelhead status").1.contains(problem));
    ada.edit(|file| patched(file, " [service.web]\n+ingress.gateway = false"));
    assert!(ada.expect(71, "levelhead up --yes").contains(problem));
    ada.edit(|file| patched(file, " [service.web]\n-ingress.gateway = false"));

    let field = |path| cluster.kubectl(&format!("get service shop-web -o jsonpath={{{path}}}"));
    let ip = field(".spec.clusterIP");
    let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": ip}]}}});
    cluster
        .kubectl(&format!("patch ingress shop-web --subresource=status --type=merge -p {status}"));
    until_true("the problem has ended", || !ada.run("levelhead status").1.contains(problem));
    format!("{ip}:{}", field(".spec.ports[0].port"))
}

/// Runs a command among the files of the cluster's machine.
fn on_machine(ada: &Reader, command: &str) {
    ada.expect(0, &format!("nsenter -t $(cat {}) -m {command}", cluster_file("pid")));
}

/// The path of a file in the folder of `cluster.sh`.
fn cluster_file(name: &str) -> String {
    let kubeconfig = env::var("KUBECONFIG").unwrap();
    Path::new(&kubeconfig).ancestors().nth(2).unwrap().join(name).display().to_string()
}
