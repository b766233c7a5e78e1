//! The keys of providers.
//!
//! Each provider reads its own options, and this crate cannot depend on one. A test of the binary
//! compares these tables with the keys that the providers accept.

use super::{
    Type::{
        Anything, Command, Duration, Either, Flag, List, Map, Number, Period, Scalars, Several,
        Size, Table, Text, Whole, Words,
    },
    table::{COUNT, PORT, POSITIVE, TEXT_OR_NUMBER, tables},
};

/// The options of each kind, in addition to `PROVIDER` and `LABELLED`.
pub const KINDS: [(&str, &[&super::TableSchema]); 6] = [
    ("docker", &[&DOCKER]),
    ("exec", &[&EXEC, &LINK, &LOGIN, &RENTED]),
    ("kubernetes", &[&KUBERNETES]),
    ("process", &[&PROCESS]),
    ("ssh", &[&SSH, &LINK, &LOGIN]),
    ("vast", &[&VAST, &LINK, &RENTED]),
];

tables! {
    PROVIDER("[provider.NAME]") {
        /// The kind of backend. The providers named `process` and `docker` need none.
        kind("0.1.0", Startup, Operation): Text,
        /// The most that the run may use there. A resource that is left out is not available.
        capacity("0.1.0", Plain, Operation): Table(&CAPACITY),
        /// How long a host must be unreachable before its nodes move. Default: never.
        replace_after("0.1.1", Plain, Operation): Period,
        /// The limit on concurrent calls to this provider.
        parallelism("0.1.0", Plain, Operation): Whole(1, 1_024),
    }

    CAPACITY("`capacity`", "[provider.NAME.capacity]") {
        /// The most nodes. Default: no limit.
        nodes("0.1.0", Plain, Operation): COUNT,
        /// The CPUs of all nodes together.
        cpus("0.1.0", Plain, Operation): TEXT_OR_NUMBER,
        /// The memory of all nodes together.
        memory("0.1.0", Plain, Operation): Size,
        /// The GPUs of all nodes together.
        gpus("0.1.0", Plain, Operation): COUNT,
    }

    LABELLED("[provider.NAME]") {
        /// Labels that placement rules match.
        labels("0.1.1", Plain, Operation): Map(&Text),
    }

    PROCESS("a `process` provider") {
        /// The indices of the devices that nodes may get. Default: all of `nvidia-smi`.
        gpus("0.1.2", Startup, Operation): List(&COUNT),
        /// The size at which a log file is rotated, in bytes. Default: 10 MiB.
        log_max_bytes("0.1.0", Startup, Operation): Number,
        /// Gives nodes all variables of the command that started the driver. They are not journaled.
        inherit_env("0.1.4", Startup, Operation): Flag,
    }

    DOCKER("a `docker` provider") {
        /// The time between listings. Default: 5s.
        list_interval("0.1.1", Startup, Operation): Duration,
        /// `unix:///PATH` or `tcp://HOST:PORT`. Default: as for the `docker` command.
        host("0.1.0", Startup, Operation): Text,
        /// The certificates for TCP, which an engine on another machine requires.
        tls("0.1.0", Startup, Operation): Table(&ENGINE_TLS),
        /// Whether absent images are pulled. Default: `missing`.
        pull("0.1.0", Startup, Operation): Words(&["missing", "never"]),
        /// An emulated platform to pull and accept, such as `linux/amd64`.
        platform("0.1.1", Startup, Operation): Text,
        /// The host address on which ports are published. Default: 127.0.0.1.
        publish("0.1.0", Startup, Operation): Text,
        /// The host ports to allocate from. Default: `20000-32767`.
        port_range("0.1.0", Startup, Operation): Text,
        /// The container port for each port name, or `HOST_PORT:PORT`.
        ports("0.1.0", Startup, Operation): Map(&PORT),
        /// Volumes for every container.
        volumes("0.1.0", Startup, Operation): List(&Table(&ENGINE_VOLUME)),
        /// Bind mounts for every container, such as `/srv/web:/web:ro`.
        binds("0.1.0", Startup, Operation): List(&Text),
        /// Existing networks, `host` or `none`. The run then gets no default network.
        networks("0.1.0", Startup, Operation): List(&Text),
        /// The default of `boot.user`.
        user("0.1.0", Startup, Operation): Text,
        /// The default of `boot.read_only`.
        read_only("0.1.0", Startup, Operation): Flag,
        /// The default of `boot.init`.
        init("0.1.0", Startup, Operation): Flag,
        /// The default of `boot.entrypoint`.
        entrypoint("0.1.0", Startup, Operation): Flag,
        /// Labels for every container. Placement rules also match them.
        labels("0.1.0", Startup, Operation): Scalars,
        /// The size at which output is rotated, in bytes. Default: 10 MiB.
        log_max_bytes("0.1.0", Startup, Operation): Number,
        /// The engine's driver for `shape.gpus`.
        gpu_driver("0.1.0", Startup, Operation): Text,
        /// The indices of the devices that nodes may get. With `ssh`, set it on each host.
        gpus("0.1.2", Startup, Operation): List(&COUNT),
        /// The agent's path in the image. Nothing is then mounted.
        agent_path("0.1.0", Startup, Operation): Text,
        /// The host path of a static binary to mount as the agent. Default: the driver's.
        agent_source("0.1.0", Startup, Operation): Text,
    }

    ENGINE_TLS("[provider.NAME.tls]") {
        /// A PEM file with the only authority to trust.
        ca("0.1.0", Startup, Operation): Text,
        /// A PEM file with the client certificate.
        cert("0.1.0", Startup, Operation): Text,
        /// A PEM file with the key of `cert`.
        key("0.1.0", Startup, Operation): Text,
    }

    ENGINE_VOLUME("an entry of a provider's `volumes`") {
        /// The volume's name. Required.
        name("0.1.0", Startup, Operation): Text,
        /// The absolute path in the container. Required.
        path("0.1.0", Startup, Operation): Text,
        /// Shares it between all nodes and never deletes it. By default each attempt has its own.
        keep("0.1.0", Startup, Operation): Flag,
        /// Mounts it read-only.
        read_only("0.1.0", Startup, Operation): Flag,
    }

    SSH("an `ssh` provider") {
        /// The machines, each as `USER@HOST:PORT` or a table. Required.
        hosts("0.1.1", Startup, Operation): List(&Either(&[Text, Table(&HOST)])),
        /// The Debian or Ubuntu packages that `host setup` installs on each host.
        packages("0.1.4", Startup, Operation): List(&Text),
        /// Lets the run's containers on one host find each other by the names of their groups.
        service_names("0.1.4", Startup, Restored): Flag,
        /// Options of the `docker` provider, applied on each host.
        docker("0.1.1", Startup, Operation): Table(&DOCKER),
        /// Locks each revision to the digest of its tag. Default: true if images are pulled.
        lock_images("0.1.1", Startup, Operation): Flag,
        /// The time between listings. Default: 5s.
        list_interval("0.1.1", Startup, Operation): Duration,
        /// The size at which a log file is rotated, in bytes. Default: 10 MiB.
        log_max_bytes("0.1.1", Startup, Operation): Number,
        /// The file with the keys of the hosts. Default: as for `ssh`.
        known_hosts("0.1.1", Startup, Operation): Text,
        /// Accepts and saves the key of a host that is not known yet.
        trust_on_first_use("0.1.1", Startup, Operation): Flag,
    }

    HOST("an entry of `hosts`") {
        /// `[USER@]HOST[:PORT]`. Required.
        address("0.1.1", Startup, Operation): Text,
        /// The name in commands and output. Nodes are tied to it. Default: `HOST`.
        name("0.1.1", Startup, Operation): Text,
        /// Labels that placement rules match.
        labels("0.1.1", Startup, Operation): Map(&Text),
        /// The most that may be placed there. A resource that is left out is not available.
        capacity("0.1.1", Startup, Operation): Table(&CAPACITY),
        /// The name or IP address at which the other hosts reach it.
        peer_address("0.1.2", Startup, Operation): Text,
        /// The indices of the devices that nodes may get. Default: all of `nvidia-smi`.
        gpus("0.1.2", Startup, Operation): List(&COUNT),
    }

    LINK("a provider that uses SSH") {
        /// Another config file, as with `ssh -F`.
        ssh_config("0.1.1", Startup, Operation): Text,
        /// Settings as for `ssh -o`, each as `NAME=VALUE`.
        ssh_options("0.1.1", Startup, Operation): List(&Text),
        /// The Levelhead binary to upload, or one for each architecture. Default: this program.
        binary("0.1.1", Startup, Operation): Several(&Text),
        /// Levelhead's directory on a host. Default: `.levelhead` in the home directory.
        remote_dir("0.1.1", Startup, Operation): Text,
    }

    LOGIN("a provider that uses your SSH key") {
        /// The private key to log in with. Default: as for `ssh`.
        identity_file("0.1.1", Startup, Operation): Text,
        /// `direct` reaches nodes at their host's address. Default: `tunnel`.
        addresses("0.1.1", Startup, Operation): Words(&["tunnel", "direct"]),
    }

    RENTED("a provider that rents machines") {
        /// How often in a row a workload restarts before another machine is rented. Default: 3.
        restarts_in_place("0.1.1", Startup, Operation): Whole(0, 100),
    }

    EXEC("an `exec` provider") {
        /// The program that implements the provider, with its arguments. Required.
        program("0.1.0", Startup, Operation): Command,
        /// With `ssh`, the program only rents machines. Default: `program`.
        bootstrap("0.1.1", Startup, Operation): Words(&["program", "ssh"]),
        /// The time limit of a call. Default: 30000.
        timeout_ms("0.1.0", Startup, Operation): POSITIVE,
        /// The names of variables to pass in addition to `PATH`, `HOME` and `LANG`.
        env("0.1.0", Startup, Operation): List(&Text),
        /// How long a new resource may be missing from listings. Default: 60000.
        visibility_ms("0.1.0", Startup, Operation): COUNT,
        /// The time between listings. Default: 5s.
        list_interval("0.1.1", Startup, Operation): Duration,
        /// The time between listings in milliseconds. It wins over `list_interval`.
        listing_period_ms("0.1.0", Startup, Operation): POSITIVE,
        /// The rate limit for calls. Default: 20.
        rate_per_second("0.1.0", Startup, Operation): POSITIVE,
        /// The most calls in a burst. Default: 40.
        rate_burst("0.1.0", Startup, Operation): POSITIVE,
        /// Whether the program supports `run-hook`.
        hooks("0.1.0", Startup, Operation): Flag,
        /// Whether the program passes secrets to nodes.
        secrets("0.1.0", Startup, Operation): Flag,
        /// Whether the program supports `logs`.
        logs("0.1.1", Startup, Operation): Flag,
        /// The path of the agent on the nodes. It needs `secrets`.
        agent("0.1.0", Startup, Operation): Text,
        /// Retries a service's crash loop without limit. Each retry may rent a machine.
        retry_forever("0.1.1", Startup, Operation): Flag,
        /// The highest price of one lease, in dollars per hour.
        max_price("0.1.1", Startup, Operation): TEXT_OR_NUMBER,
        /// The shell command with which a machine ends itself, such as `sudo poweroff`.
        shutdown_command("0.1.2", Startup, Operation): Text,
        /// How long a machine may have no workload before it is stopped. Default: 15m.
        stop_after("0.1.4", Startup, Operation): Duration,
    }

    KUBERNETES("a `kubernetes` provider") {
        /// The path of a kubeconfig. Default: as for `kubectl`, then the Pod's service account.
        kubeconfig("0.1.1", Startup, Operation): Text,
        /// A context of the kubeconfig. Default: the current one.
        context("0.1.1", Startup, Operation): Text,
        /// An existing namespace. Default: the context's.
        namespace("0.1.1", Startup, Operation): Text,
        /// Whether Pods are reached through the API server. Default: true with a kubeconfig.
        port_forward("0.1.1", Startup, Operation): Flag,
        /// The IP address at which Pods reach the driver's machine.
        driver_address("0.1.1", Startup, Operation): Text,
        /// The cluster's DNS domain. Default: `cluster.local`.
        cluster_domain("0.1.1", Startup, Operation): Text,
        /// The names of Secrets with registry logins.
        pull_secrets("0.1.1", Startup, Operation): List(&Text),
        /// Locks each revision to the digest of its tag. Default: true.
        lock_images("0.1.1", Startup, Operation): Flag,
        /// The path of `levelhead` in the image, for `join.mode = "agent"`.
        agent_path("0.1.1", Startup, Operation): Text,
        /// The class of new claims. Default: the cluster's.
        storage_class("0.1.1", Startup, Operation): Text,
        /// The size of new claims. Default: `1Gi`.
        volume_size("0.1.1", Startup, Operation): Text,
        /// The size of new claims, by volume.
        volume_sizes("0.1.1", Startup, Operation): Map(&Text),
        /// An image with `sh`, `find` and `tar`, for copying volumes. Default: `busybox:1.37`.
        copy_image("0.1.1", Startup, Operation): Text,
        /// The image of the driver's Pod, which needs `sh`. Default: `copy_image`.
        driver_image("0.1.4", Startup, Operation): Text,
        /// The size of the driver's claim. Default: `volume_size`.
        driver_size("0.1.4", Startup, Operation): Text,
        /// Fields to merge into the spec of the driver's Pod, such as `nodeSelector`.
        driver_spec("0.1.5", Startup, Operation): Map(&Anything),
        /// How long a Pod may be unschedulable. Default: 2m.
        schedule_timeout("0.1.1", Startup, Operation): Duration,
        /// When to give up on the Pods of a silent node. Default: never.
        force_delete_after("0.1.1", Startup, Operation): Duration,
        /// The time between listings. Default: 30s.
        list_interval("0.1.1", Startup, Operation): Duration,
        /// How many bytes of a Pod's output are kept. Default: 10 MiB.
        log_max_bytes("0.1.1", Startup, Operation): Number,
    }

    POD("[group.NAME.kubernetes]") {
        /// Labels that the Kubernetes node must have.
        node_selector("0.1.1", Applied, Restored, ALL): Map(&Text),
        /// The taints that the Pod tolerates.
        tolerations("0.1.1", Plain, Restored, ALL): List(&Table(&TOLERATION)),
        /// Requests below the limits, or for other devices: `{ cpu = "100m" }`.
        requests("0.1.1", Plain, Restored, ALL): Map(&Text),
        /// The resource for `shape.gpus`. Default: `nvidia.com/gpu`.
        gpu_resource("0.1.1", Plain, Restored, ALL): Text,
        /// The most nodes that a drain may make unavailable.
        disruption_budget("0.1.4", Plain, Restored, ALL): super::table::POSITIVE,
        /// The Pod's service account. Without it, the Pod gets no API token.
        service_account("0.1.1", Applied, Restored, ALL): Text,
        /// When the image is pulled. Default: `missing`.
        pull("0.1.1", Plain, Restored, ALL): Words(&["missing", "always", "never"]),
        /// Annotations of the Pod.
        annotations("0.1.1", Applied, Restored, ALL): Map(&Text),
        /// Fields to merge into the Pod's spec, such as `affinity`. `containers` and `volumes` merge by name.
        spec("0.1.1", Narrowed, Restored, ALL): Map(&Anything),
    }

    TOLERATION("an entry of `tolerations`") {
        /// The key of the taint.
        key("0.1.1", Plain, Restored, ALL): Text,
        /// Whether the taint must have `value`, or only exist.
        operator("0.1.1", Plain, Restored, ALL): Words(&["Equal", "Exists"]),
        /// The value of the taint.
        value("0.1.1", Plain, Restored, ALL): Text,
        /// The effect to tolerate. Default: all.
        effect("0.1.1", Plain, Restored, ALL):
            Words(&["NoSchedule", "PreferNoSchedule", "NoExecute"]),
        /// How long the Pod stays on a node with a `NoExecute` taint.
        seconds("0.1.1", Plain, Restored, ALL): COUNT,
        /// Another name for `seconds`.
        tolerationSeconds("0.1.1", Plain, Restored, ALL): COUNT,
    }

    VAST("a `vast` provider") {
        /// A reference to the API key, such as `env:VAST_API_KEY`. Required.
        api_key("0.1.1", Startup, Operation): Text,
        /// The address of the API. Default: `https://console.vast.ai`.
        url("0.1.1", Startup, Operation): Text,
        /// Locks each revision to the digest of its tag. Default: true.
        lock_images("0.1.1", Startup, Operation): Flag,
        /// Logins for private images, by the registry's host name in quotes.
        registries("0.1.1", Startup, Operation): Map(&Table(&REGISTRY)),
        /// The time from renting to the first SSH login. Default: 10m.
        boot_timeout("0.1.1", Startup, Operation): Duration,
        /// The time between listings of the account. Default: 10s.
        list_interval("0.1.1", Startup, Operation): Duration,
        /// How long a booted machine may be down before it is replaced. Default: 5m.
        lost_after("0.1.1", Startup, Operation): Duration,
        /// How long a new machine waits without a workload or driver until it stops. Default: 15m.
        stop_after("0.1.2", Startup, Operation): Duration,
        /// How long a new instance may be missing from listings. Default: 30s.
        visibility("0.1.1", Startup, Operation): Duration,
    }

    REGISTRY("an entry of `registries`") {
        /// The user at the registry. Required.
        username("0.1.1", Startup, Operation): Text,
        /// A reference to the password or token, such as `env:NAME`. Required.
        password("0.1.1", Startup, Operation): Text,
    }

    OFFER("[group.NAME.vast]") {
        /// The bid in dollars per hour, without the disk. Default: the offer's minimum.
        bid("0.1.1", Plain, Restored, ALL): TEXT_OR_NUMBER,
        /// The CUDA version that the machine must support, such as 12.4.
        cuda("0.1.1", Plain, Restored, ALL): Number,
        /// The accepted models, such as `RTX 4090`.
        gpu("0.1.1", Applied, Restored, ALL): Several(&Text),
        /// The least memory of each GPU, such as `24G`.
        gpu_memory("0.1.1", Plain, Restored, ALL): Size,
        /// Replaces `shape.image`, for a group that is a plain process on other providers.
        image("0.1.1", Narrowed, Restored, ALL): Text,
        /// Bids for the machine. That is cheaper, but a higher bid takes it away.
        interruptible("0.1.1", Plain, Restored, ALL): Flag,
        /// The most that one machine may cost with its disk, in dollars per hour. Required.
        max_price("0.1.1", Plain, Restored, ALL): TEXT_OR_NUMBER,
        /// The most that a gigabyte of traffic may cost, in dollars. Default: 0.05.
        max_traffic_price("0.1.2", Plain, Restored, ALL): Number,
        /// The least download and upload speed, in Mbit/s. Default: 100.
        min_bandwidth("0.1.2", Plain, Restored, ALL): Number,
        /// The least number of days until the offer ends. Default: 1.
        min_days("0.1.2", Plain, Restored, ALL): Number,
        /// The accepted countries, as two-letter codes.
        region("0.1.1", Applied, Restored, ALL): Several(&Text),
        /// The least reliability score, from 0 to 1.
        reliability("0.1.1", Plain, Restored, ALL): Number,
        /// False also accepts machines that Vast.ai has not verified. Default: true.
        verified("0.1.1", Plain, Restored, ALL): Flag,
        /// True accepts only machines in data centres.
        datacenter("0.1.4", Plain, Restored, ALL): Flag,
    }
}
