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
        kind: Text,
        /// The most that the run may use there. A resource that is left out is not available.
        capacity: Table(&CAPACITY),
        /// How long a host must be unreachable before its nodes move. Default: never.
        replace_after: Period,
        /// The limit on concurrent calls to this provider.
        parallelism: Whole(1, 1_024),
    }

    CAPACITY("`capacity`", "[provider.NAME.capacity]") {
        /// The most nodes. Default: no limit.
        nodes: COUNT,
        /// The CPUs of all nodes together.
        cpus: TEXT_OR_NUMBER,
        /// The memory of all nodes together.
        memory: Size,
        /// The GPUs of all nodes together.
        gpus: COUNT,
    }

    LABELLED("[provider.NAME]") {
        /// Labels that placement rules match.
        labels: Map(&Text),
    }

    PROCESS("a `process` provider") {
        /// The indices of the devices that nodes may get. Default: all of `nvidia-smi`.
        gpus: List(&COUNT),
        /// The size at which a log file is rotated, in bytes. Default: 10 MiB.
        log_max_bytes: Number,
        /// Gives nodes all variables of the command that started the driver. They are not journaled.
        inherit_env: Flag,
    }

    DOCKER("a `docker` provider") {
        /// The time between listings. Default: 5s.
        list_interval: Duration,
        /// `unix:///PATH` or `tcp://HOST:PORT`. Default: as for the `docker` command.
        host: Text,
        /// The certificates for TCP, which an engine on another machine requires.
        tls: Table(&ENGINE_TLS),
        /// Whether absent images are pulled. Default: `missing`.
        pull: Words(&["missing", "never"]),
        /// An emulated platform to pull and accept, such as `linux/amd64`.
        platform: Text,
        /// The host address on which ports are published. Default: 127.0.0.1.
        publish: Text,
        /// The host ports to allocate from. Default: `20000-32767`.
        port_range: Text,
        /// The container port for each port name, or `HOST_PORT:PORT`.
        ports: Map(&PORT),
        /// Volumes for every container.
        volumes: List(&Table(&ENGINE_VOLUME)),
        /// Bind mounts for every container, such as `/srv/web:/web:ro`.
        binds: List(&Text),
        /// Existing networks, `host` or `none`. The run then gets no default network.
        networks: List(&Text),
        /// The default of `boot.user`.
        user: Text,
        /// The default of `boot.read_only`.
        read_only: Flag,
        /// The default of `boot.init`.
        init: Flag,
        /// The default of `boot.entrypoint`.
        entrypoint: Flag,
        /// Labels for every container. Placement rules also match them.
        labels: Scalars,
        /// The size at which output is rotated, in bytes. Default: 10 MiB.
        log_max_bytes: Number,
        /// The engine's driver for `shape.gpus`.
        gpu_driver: Text,
        /// The indices of the devices that nodes may get. With `ssh`, set it on each host.
        gpus: List(&COUNT),
        /// The agent's path in the image. Nothing is then mounted.
        agent_path: Text,
        /// The host path of a static binary to mount as the agent. Default: the driver's.
        agent_source: Text,
    }

    ENGINE_TLS("[provider.NAME.tls]") {
        /// A PEM file with the only authority to trust.
        ca: Text,
        /// A PEM file with the client certificate.
        cert: Text,
        /// A PEM file with the key of `cert`.
        key: Text,
    }

    ENGINE_VOLUME("an entry of a provider's `volumes`") {
        /// The volume's name. Required.
        name: Text,
        /// The absolute path in the container. Required.
        path: Text,
        /// Shares it between all nodes and never deletes it. By default each attempt has its own.
        keep: Flag,
        /// Mounts it read-only.
        read_only: Flag,
    }

    SSH("an `ssh` provider") {
        /// The machines, each as `USER@HOST:PORT` or a table. Required.
        hosts: List(&Either(&[Text, Table(&HOST)])),
        /// The Debian or Ubuntu packages that `host setup` installs on each host.
        packages: List(&Text),
        /// Lets the run's containers on one host find each other by the names of their groups.
        service_names: Flag,
        /// Options of the `docker` provider, applied on each host.
        docker: Table(&DOCKER),
        /// Locks each revision to the digest of its tag. Default: true if images are pulled.
        lock_images: Flag,
        /// The time between listings. Default: 5s.
        list_interval: Duration,
        /// The size at which a log file is rotated, in bytes. Default: 10 MiB.
        log_max_bytes: Number,
        /// The file with the keys of the hosts. Default: as for `ssh`.
        known_hosts: Text,
        /// Accepts and saves the key of a host that is not known yet.
        trust_on_first_use: Flag,
    }

    HOST("an entry of `hosts`") {
        /// `[USER@]HOST[:PORT]`. Required.
        address: Text,
        /// The name in commands and output. Nodes are tied to it. Default: `HOST`.
        name: Text,
        /// Labels that placement rules match.
        labels: Map(&Text),
        /// The most that may be placed there. A resource that is left out is not available.
        capacity: Table(&CAPACITY),
        /// The name or IP address at which the other hosts reach it.
        peer_address: Text,
        /// The indices of the devices that nodes may get. Default: all of `nvidia-smi`.
        gpus: List(&COUNT),
    }

    LINK("a provider that uses SSH") {
        /// Another config file, as with `ssh -F`.
        ssh_config: Text,
        /// Settings as for `ssh -o`, each as `NAME=VALUE`.
        ssh_options: List(&Text),
        /// The Levelhead binary to upload, or one for each architecture. Default: this program.
        binary: Several(&Text),
        /// Levelhead's directory on a host. Default: `.levelhead` in the home directory.
        remote_dir: Text,
    }

    LOGIN("a provider that uses your SSH key") {
        /// The private key to log in with. Default: as for `ssh`.
        identity_file: Text,
        /// `direct` reaches nodes at their host's address. Default: `tunnel`.
        addresses: Words(&["tunnel", "direct"]),
    }

    RENTED("a provider that rents machines") {
        /// How often in a row a workload restarts before another machine is rented. Default: 3.
        restarts_in_place: Whole(0, 100),
    }

    EXEC("an `exec` provider") {
        /// The program that implements the provider, with its arguments. Required.
        program: Command,
        /// With `ssh`, the program only rents machines. Default: `program`.
        bootstrap: Words(&["program", "ssh"]),
        /// The time limit of a call. Default: 30000.
        timeout_ms: POSITIVE,
        /// The names of variables to pass in addition to `PATH`, `HOME` and `LANG`.
        env: List(&Text),
        /// How long a new resource may be missing from listings. Default: 60000.
        visibility_ms: COUNT,
        /// The time between listings. Default: 5s.
        list_interval: Duration,
        /// The time between listings in milliseconds. It wins over `list_interval`.
        listing_period_ms: POSITIVE,
        /// The rate limit for calls. Default: 20.
        rate_per_second: POSITIVE,
        /// The most calls in a burst. Default: 40.
        rate_burst: POSITIVE,
        /// Whether the program supports `run-hook`.
        hooks: Flag,
        /// Whether the program passes secrets to nodes.
        secrets: Flag,
        /// Whether the program supports `logs`.
        logs: Flag,
        /// The path of the agent on the nodes. It needs `secrets`.
        agent: Text,
        /// Retries a service's crash loop without limit. Each retry may rent a machine.
        retry_forever: Flag,
        /// The highest price of one lease, in dollars per hour.
        max_price: TEXT_OR_NUMBER,
        /// The shell command with which a machine ends itself, such as `sudo poweroff`.
        shutdown_command: Text,
        /// How long a machine may have no workload before it is stopped. Default: 15m.
        stop_after: Duration,
    }

    KUBERNETES("a `kubernetes` provider") {
        /// The path of a kubeconfig. Default: as for `kubectl`, then the Pod's service account.
        kubeconfig: Text,
        /// A context of the kubeconfig. Default: the current one.
        context: Text,
        /// An existing namespace. Default: the context's.
        namespace: Text,
        /// Whether Pods are reached through the API server. Default: true with a kubeconfig.
        port_forward: Flag,
        /// The IP address at which Pods reach the driver's machine.
        driver_address: Text,
        /// The cluster's DNS domain. Default: `cluster.local`.
        cluster_domain: Text,
        /// The names of Secrets with registry logins.
        pull_secrets: List(&Text),
        /// Locks each revision to the digest of its tag. Default: true.
        lock_images: Flag,
        /// The path of `levelhead` in the image, for `join.mode = "agent"`.
        agent_path: Text,
        /// The class of new claims. Default: the cluster's.
        storage_class: Text,
        /// The size of new claims. Default: `1Gi`.
        volume_size: Text,
        /// The size of new claims, by volume.
        volume_sizes: Map(&Text),
        /// An image with `sh`, `find` and `tar`, for copying volumes. Default: `busybox:1.37`.
        copy_image: Text,
        /// The image of the driver's Pod, which needs `sh`. Default: `copy_image`.
        driver_image: Text,
        /// The size of the driver's claim. Default: `volume_size`.
        driver_size: Text,
        /// How long a Pod may be unschedulable. Default: 2m.
        schedule_timeout: Duration,
        /// When to give up on the Pods of a silent node. Default: never.
        force_delete_after: Duration,
        /// The time between listings. Default: 30s.
        list_interval: Duration,
        /// How many bytes of a Pod's output are kept. Default: 10 MiB.
        log_max_bytes: Number,
    }

    POD("[group.NAME.kubernetes]") {
        /// Labels that the Kubernetes node must have.
        node_selector: Map(&Text),
        /// The taints that the Pod tolerates.
        tolerations: List(&Table(&TOLERATION)),
        /// Requests below the limits, or for other devices: `{ cpu = "100m" }`.
        requests: Map(&Text),
        /// The resource for `shape.gpus`. Default: `nvidia.com/gpu`.
        gpu_resource: Text,
        /// The most nodes that a drain may make unavailable.
        disruption_budget: super::table::POSITIVE,
        /// The Pod's service account. Without it, the Pod gets no API token.
        service_account: Text,
        /// When the image is pulled. Default: `missing`.
        pull: Words(&["missing", "always", "never"]),
        /// Annotations of the Pod.
        annotations: Map(&Text),
        /// Fields to merge into the Pod's spec, such as `affinity`.
        spec: Map(&Anything),
    }

    TOLERATION("an entry of `tolerations`") {
        /// The key of the taint.
        key: Text,
        /// Whether the taint must have `value`, or only exist.
        operator: Words(&["Equal", "Exists"]),
        /// The value of the taint.
        value: Text,
        /// The effect to tolerate. Default: all.
        effect: Words(&["NoSchedule", "PreferNoSchedule", "NoExecute"]),
        /// How long the Pod stays on a node with a `NoExecute` taint.
        seconds: COUNT,
        /// Another name for `seconds`.
        tolerationSeconds: COUNT,
    }

    VAST("a `vast` provider") {
        /// A reference to the API key, such as `env:VAST_API_KEY`. Required.
        api_key: Text,
        /// The address of the API. Default: `https://console.vast.ai`.
        url: Text,
        /// Locks each revision to the digest of its tag. Default: true.
        lock_images: Flag,
        /// Logins for private images, by the registry's host name in quotes.
        registries: Map(&Table(&REGISTRY)),
        /// The time from renting to the first SSH login. Default: 10m.
        boot_timeout: Duration,
        /// The time between listings of the account. Default: 10s.
        list_interval: Duration,
        /// How long a booted machine may be down before it is replaced. Default: 5m.
        lost_after: Duration,
        /// How long a new machine waits without a workload or driver until it stops. Default: 15m.
        stop_after: Duration,
        /// How long a new instance may be missing from listings. Default: 30s.
        visibility: Duration,
    }

    REGISTRY("an entry of `registries`") {
        /// The user at the registry. Required.
        username: Text,
        /// A reference to the password or token, such as `env:NAME`. Required.
        password: Text,
    }

    OFFER("[group.NAME.vast]") {
        /// The bid in dollars per hour, without the disk. Default: the offer's minimum.
        bid: TEXT_OR_NUMBER,
        /// The CUDA version that the machine must support, such as 12.4.
        cuda: Number,
        /// The accepted models, such as `RTX 4090`.
        gpu: Several(&Text),
        /// The least memory of each GPU, such as `24G`.
        gpu_memory: Size,
        /// Replaces `shape.image`, for a group that is a plain process on other providers.
        image: Text,
        /// Bids for the machine. That is cheaper, but a higher bid takes it away.
        interruptible: Flag,
        /// The most that one machine may cost with its disk, in dollars per hour. Required.
        max_price: TEXT_OR_NUMBER,
        /// The most that a gigabyte of traffic may cost, in dollars. Default: 0.05.
        max_traffic_price: Number,
        /// The least download speed, in Mbit/s. Default: 100.
        min_bandwidth: Number,
        /// The least number of days until the offer ends. Default: 1.
        min_days: Number,
        /// The accepted countries, as two-letter codes.
        region: Several(&Text),
        /// The least reliability score, from 0 to 1.
        reliability: Number,
        /// False also accepts machines that Vast.ai has not verified. Default: true.
        verified: Flag,
        /// True accepts only machines in data centres.
        datacenter: Flag,
    }
}
