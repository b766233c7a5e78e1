//! The keys of a group or a template, apart from its policy.

use super::{
    ENV_FILE, OFFER, POD, POLICY,
    Type::{
        Command, Duration, Either, Flag, List, Map, Period, Scalars, Several, Size, Table, Text,
        Whole, Words,
    },
    table::{COUNT, NODES, PORT, POSITIVE, SWITCH, TEXT_OR_NUMBER, tables},
};

tables! {
    GROUP("a group", "[group.NAME]") {
        /// The templates whose keys it takes. Later ones win.
        extends: Several(&Text),
        /// The number of nodes. Default: 1.
        count: NODES,
        /// Sets the count from the load.
        autoscale: Table(&AUTOSCALE),
        /// A label for the nodes. Default: the group's name.
        role: Text,
        /// The name of a provider. Default: `process`, or `docker` with an image.
        provider: Text,
        /// Several providers in the order in which they are filled, in place of `provider`.
        providers: List(&Text),
        /// Rules for the hosts and providers that nodes run on.
        placement: Table(&PLACEMENT),
        /// A service (the default) runs forever. A job is completed when it exits with 0.
        kind: Words(&["service", "job"]),
        /// The groups to wait for, each with a condition: `{ db = "ready" }`.
        after: Map(&Words(&["started", "ready", "completed"])),
        /// With `off`, the nodes are stopped and keep their leases. Default: `on`.
        power: Words(&["on", "off"]),
        /// The time after which the nodes are destroyed, such as `8h`.
        ttl: Period,
        /// The group's turn in the restart budget; higher goes first. Default: 0.
        priority: Whole(0, 1_000),
        /// When a job runs: a cron pattern such as `30 2 * * *` or `@daily`, or `manual`.
        schedule: Text,
        /// The IANA time zone of `schedule`. Default: UTC.
        timezone: Text,
        /// Whether a firing is skipped (the default) or replaces a run that is still going.
        overlap: Words(&["skip", "replace"]),
        /// How long the workload of a job may run before it fails, such as `1h`.
        time_limit: Period,
        /// How long the GPUs of a job may be idle before its attempt fails.
        idle_limit: Period,
        /// How many of a job's `count` trials may run at one time. Default: all.
        at_once: POSITIVE,
        /// Variables with a list of values each. The job has one trial for every combination.
        matrix: Map(&Several(&Either(&[Text, super::Type::Number, Flag]))),
        /// Data sets that each machine gets once, and that are linked into the job's code.
        inputs: Several(&Text),
        /// Whether the nodes start and stop as one, as for distributed training.
        together: SWITCH,
        /// The results of a job to fetch: a folder in `{data}`, or a table.
        outputs: Either(&[Text, Table(&OUTPUTS)]),
        /// How long a job keeps its rented machine after it has ended.
        release_after: Period,
        /// The files whose edits `levelhead dev` loads, as patterns such as `**/*.py`.
        watch: Several(&Text),
        /// The files that `levelhead dev` copies into the running containers when they are saved.
        sync: Several(&Table(&SYNC)),
        /// The image and resources of each node.
        shape: Table(&SHAPE),
        /// The command and its environment.
        boot: Table(&BOOT),
        /// When a node counts as started.
        join: Table(&JOIN),
        /// Restarts, timeouts, updates, hooks and probes.
        policy: Table(&POLICY),
        /// Settings for Pods, on a `kubernetes` provider.
        kubernetes: Table(&POD),
        /// The choice of machines, on a `vast` provider.
        vast: Table(&OFFER),
    }

    AUTOSCALE("`autoscale`", "[group.NAME.autoscale]") {
        /// The lowest count. Default: 1.
        min: NODES,
        /// The highest count. Required.
        max: NODES,
        /// The open connections and requests that one node should carry.
        connections: POSITIVE,
        /// A command that prints the load of the whole group, in place of `connections`.
        command: Command,
        /// With `command`, the load that one node should carry.
        target: POSITIVE,
        /// How long fewer nodes must be enough before any is removed. Default: 5m.
        down_after: Period,
    }

    PLACEMENT("`placement`", "[group.NAME.placement]") {
        /// The labels that a location must have, each with its allowed values.
        require: Map(&Several(&Text)),
        /// The labels over whose values nodes are spread evenly. Earlier ones matter more.
        spread: Several(&Text),
    }

    SYNC("`sync`") {
        /// A file or a folder, relative to the cluster file. Required.
        from: Text,
        /// Its absolute path in the container. Required.
        to: Text,
        /// The files to copy, as patterns like those of `watch`. Default: all of `from`.
        files: Several(&Text),
        /// Restarts the container after a copy.
        restart: Flag,
        /// A command to run in the container after a copy.
        command: Command,
    }

    OUTPUTS("`outputs`") {
        /// The folder in `{data}` that has the results. Required.
        from: Text,
        /// The folder to fetch them to, with a subfolder for each slot. Default: `results`.
        to: Text,
        /// The time between fetches while the job runs.
        every: Period,
        /// Deletes the fetched files that the job has deleted, once a newer state is safe.
        mirror: SWITCH,
        /// The number of states that are kept to resume from. Default: 3.
        keep: Whole(1, 100),
        /// With `together`, gives every rank the files of all ranks at each start.
        shared: SWITCH,
    }

    SHAPE("`shape`", "[group.NAME.shape]") {
        /// The image to run, such as `postgres:17`.
        image: Text,
        /// Builds the image with `docker build`: the context's folder, or a table.
        build: Either(&[Text, Table(&BUILD)]),
        /// The platform of the image, such as `linux/amd64`.
        platform: Text,
        /// The CPUs of each node, such as 2, 0.5 or `500m`.
        cpus: TEXT_OR_NUMBER,
        /// The memory of each node, such as `512M`.
        memory: Size,
        /// The disk of each node, in whole GiB, such as `10G`.
        disk: Size,
        /// The GPUs of each node.
        gpus: POSITIVE,
        /// Labels that are passed to the provider.
        labels: Scalars,
        /// Whether `up` rolls out a tag that has moved, or only reports it. Default: `update`.
        on_new_image: Words(&["update", "report"]),
    }

    BUILD("`build`", "[group.NAME.shape.build]") {
        /// The folder to build. Default: the file's directory.
        context: Text,
        /// A builder to run in place of `docker build`. It must leave the image `{image}` in Docker.
        command: Command,
        /// The path of the Dockerfile.
        dockerfile: Text,
        /// The stage to build.
        target: Text,
        /// Build arguments.
        args: Scalars,
        /// Build secrets by id, each a reference such as `env:NAME`.
        secrets: Map(&Text),
        /// The repository to push the image to, without a tag.
        push: Text,
        /// The name by which the Dockerfiles of other groups use the image.
        tag: Text,
    }

    BOOT("`boot`", "[group.NAME.boot]") {
        /// The program and its arguments, such as `./serve --port {port}`. No shell runs it.
        command: Command,
        /// Environment variables. Put credentials in `secret_env`.
        env: Scalars,
        /// Env files with more variables for the node.
        env_file: Several(&Either(&[Text, Table(&ENV_FILE)])),
        /// Variables that are read from secrets, such as `env:NAME` or `file:PATH`.
        secret_env: Map(&Text),
        /// Files and directories to copy to a remote node.
        files: Several(&Text),
        /// A folder that `up` ships, and that the process runs from.
        source: Text,
        /// A command that runs once in each new copy of `source`.
        setup: Command,
        /// Installs dependencies, once for each machine and content of its inputs.
        install: Table(&INSTALL),
        /// The variables and secrets of the group that `install` and `setup` get.
        setup_env: Several(&Text),
        /// The working directory. It may start with `{data}` or `{volume:NAME}`.
        workdir: Text,
        /// Names of free ports, as in `["http"]`, or names with numbers: `{ sql = 5432 }`.
        ports: Either(&[List(&Text), Map(&PORT)]),
        /// Checks that must succeed before each start.
        verify: List(&Table(&VERIFY)),
        /// How long the command must run before the node has joined. Default: 250ms.
        settle: Duration,
        /// The time from the stop signal to SIGKILL. Default: 10s.
        stop_grace: Duration,
        /// The name or number of the stop signal. Default: `TERM`, or the image's.
        stop_signal: TEXT_OR_NUMBER,
        /// The processes that get the signal. Default: `group`, or `main` in a container.
        stop_target: Words(&["group", "main"]),
        /// `open` suits programs that exit at the end of input. Default: `closed`.
        stdin: Words(&["closed", "open"]),
        /// `USER` or `USER:GROUP`, by name or id. Default: the driver's, or the image's.
        user: TEXT_OR_NUMBER,
        /// The volumes to mount: `data`, or in a container `data:/srv` or `data:/srv:ro`.
        volumes: Several(&Either(&[Text, Table(&VOLUME_MOUNT)])),
        /// The networks that the container joins, or one of `host`, `none` and `bridge`.
        networks: Several(&Either(&[Text, Table(&ATTACHMENT)])),
        /// Bind mounts and temporary file systems of the container, such as `./html:/html:ro`.
        mounts: Several(&Either(&[Text, Table(&MOUNT)])),
        /// The container's entrypoint, or whether to use the image's. Default: true.
        entrypoint: Either(&[Flag, Command]),
        /// The container's health check, or whether the image's decides readiness. Default: true.
        healthcheck: Either(&[SWITCH, Words(&["none"]), Table(&HEALTHCHECK)]),
        /// The container's host name. Default: the slot's name.
        hostname: TEXT_OR_NUMBER,
        /// Linux capabilities to give the container, or `ALL`.
        cap_add: Several(&Text),
        /// Linux capabilities to take from the container, or `ALL`.
        cap_drop: Several(&Text),
        /// Gives the container all capabilities and devices.
        privileged: SWITCH,
        /// Devices for the container, each as `HOST_PATH[:PATH[:PERMISSIONS]]`.
        devices: Several(&Text),
        /// Kernel parameters of the container.
        sysctls: Scalars,
        /// Resource limits of the container, such as `nofile`. -1 is unlimited.
        ulimits: Map(&Either(&[TEXT_OR_NUMBER, Table(&ULIMIT)])),
        /// The size of the container's `/dev/shm`.
        shm_size: Size,
        /// Secret references, each under a path or a name in the container's `/run/secrets`.
        secret_files: Map(&Text),
        /// Makes the container's root file system read-only.
        read_only: SWITCH,
        /// Runs the engine's init as the container's PID 1.
        init: SWITCH,
        /// Gives the workload a terminal. `levelhead attach` connects to that of a process.
        tty: SWITCH,
        /// Entries of the container's `/etc/hosts`, each as `NAME:ADDRESS`.
        extra_hosts: Several(&Text),
        /// The container's name servers.
        dns: Several(&Text),
        /// Options as for `docker run --security-opt`.
        security_opt: Several(&Text),
        /// More groups for the container's user.
        group_add: Several(&TEXT_OR_NUMBER),
        /// The container's OCI runtime.
        runtime: Text,
        /// The engine's logging driver and its options.
        logging: Table(&LOGGING),
        /// The text of files to put in the container, by path.
        configs: Map(&Text),
    }

    INSTALL("`install`") {
        /// A command that runs in a directory with only the inputs.
        command: Command,
        /// The files and folders of `source` that decide the result, such as a lock file.
        inputs: Several(&Text),
        /// The paths that it creates. Each release links to them.
        creates: Several(&Text),
    }

    VERIFY("a verify command", "an entry of `verify` in [group.NAME.boot]") {
        /// The command, which must exit with 0. Required.
        command: Command,
        /// Its time limit. Default: 30s.
        timeout: Duration,
    }

    VOLUME_MOUNT("an entry of `volumes`", "an entry of `volumes` in [group.NAME.boot]") {
        /// The name of a declared volume. Required.
        name: Text,
        /// The path in a container. Default: `/volumes/NAME`.
        path: Text,
        /// Mounts it read-only.
        read_only: SWITCH,
    }

    ATTACHMENT("an entry of `networks`", "an entry of `networks` in [group.NAME.boot]") {
        /// The name of a declared network, or `default`. Required.
        name: Text,
        /// More host names of the container in this network.
        aliases: Several(&TEXT_OR_NUMBER),
        /// A fixed IP address in the network's `subnet`.
        address: Text,
    }

    MOUNT("a mount", "an entry of `mounts` in [group.NAME.boot]") {
        /// A path on the engine's machine. Without it or `tmpfs`, the mount is slot data.
        source: Text,
        /// The absolute path in the container. Required.
        path: Text,
        /// Mounts it read-only.
        read_only: SWITCH,
        /// Makes it a file system in memory.
        tmpfs: SWITCH,
        /// The size of a `tmpfs`.
        size: Size,
        /// Mount options, such as `rslave`, or `mode=1777` for a `tmpfs`.
        options: Several(&Text),
    }

    HEALTHCHECK("`healthcheck`", "`healthcheck` in [group.NAME.boot]") {
        /// An array of arguments, or a string that a shell runs. Default: the image's.
        command: Command,
        /// The time between checks.
        interval: Duration,
        /// The time limit of one check.
        timeout: Duration,
        /// The consecutive failures that make the container unhealthy.
        retries: COUNT,
        /// The time after the start in which failures do not count.
        start_period: Duration,
    }

    ULIMIT("a limit", "an entry of `ulimits`") {
        /// The soft limit. Required.
        soft: TEXT_OR_NUMBER,
        /// The hard limit. Required.
        hard: TEXT_OR_NUMBER,
    }

    LOGGING("`logging`", "[group.NAME.boot.logging]") {
        /// The logging driver. `levelhead logs` needs one that the engine can read back.
        driver: Text,
        /// The options of that driver.
        options: Map(&TEXT_OR_NUMBER),
    }

    JOIN("`join`", "[group.NAME.join]") {
        /// A node joins after `settle` (`none`, the default), by a probe, or through its agent.
        mode: Words(&["none", "probe", "agent"]),
    }
}
