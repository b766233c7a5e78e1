//! The keys of a group or a template, apart from its policy.

use super::{
    ENV_FILE,
    Field::{Node, Policy, Settings},
    OFFER, POD, POLICY,
    Type::{
        Command, Duration, Either, Flag, List, Map, Period, Scalars, Several, Size, Table, Text,
        Whole, Words,
    },
    field::{self, duration, flag, list, mebibytes, number, text},
    table::{COUNT, NODES, PORT, POSITIVE, SWITCH, TEXT_OR_NUMBER, tables},
};

tables! {
    GROUP("a group", "[group.NAME]") {
        /// The templates whose keys it takes. Later ones win.
        extends("0.1.2", Plain, Restored, ALL): Several(&Text),
        /// The number of nodes. Default: 1.
        count("0.1.0", Plain, Restored, ALL): NODES,
        /// Sets the count from the load.
        autoscale("0.1.2", Plain, Restored, ALL): Table(&AUTOSCALE),
        /// A label for the nodes. Default: the group's name.
        role("0.1.0", Plain, Restored, ALL): Text => Node(|spec| text(&spec.role)),
        /// The name of a provider. Default: `process`, or `docker` with an image.
        provider("0.1.0", Selects, Operation, ALL): Text => Node(|spec| text(&spec.provider)),
        /// Several providers in the order in which they are filled, in place of `provider`.
        providers("0.1.1", Selects, Operation, ALL): List(&Text),
        /// Rules for the hosts and providers that nodes run on.
        placement("0.1.1", Plain, Operation, ALL): Table(&PLACEMENT),
        /// A service (the default) runs forever. A job is completed when it exits with 0.
        kind("0.1.0", Plain, Restored, ALL): Words(&["service", "job"])
            => Policy(|policy| text(policy.kind.as_str())),
        /// The groups to wait for, each with a condition: `{ db = "ready" }`.
        after("0.1.0", Plain, Restored, ALL): Map(&Words(&["started", "ready", "completed"])),
        /// With `off`, the nodes are stopped and keep their leases. Default: `on`.
        power("0.1.0", Plain, Restored, ALL): Words(&["on", "off"]),
        /// The time after which the nodes are destroyed, such as `8h`.
        ttl("0.1.1", Plain, Operation, ALL): Period,
        /// The group's turn in the restart budget; higher goes first. Default: 0.
        priority("0.1.1", Plain, Operation, ALL): Whole(0, 1_000),
        /// When a job runs: a cron pattern such as `30 2 * * *` or `@daily`, or `manual`.
        schedule("0.1.2", Plain, Restored, ALL): Text
            => Settings(|settings| text(settings.schedule.as_ref()?.pattern())),
        /// The IANA time zone of `schedule`. Default: UTC.
        timezone("0.1.2", Selects, Restored, ALL): Text => Settings(field::timezone),
        /// Whether a firing is skipped (the default) or replaces a run that is still going.
        overlap("0.1.2", Plain, Restored, ALL): Words(&["skip", "replace"])
            => Settings(field::overlap),
        /// How long the workload of a job may run before it fails, such as `1h`.
        time_limit("0.1.2", Plain, Restored, ALL): Period
            => Settings(|settings| duration(settings.time_limit?)),
        /// How long the GPUs of a job may be idle before its attempt fails.
        idle_limit("0.1.3", Plain, Restored, GPU_USE): Period
            => Settings(|settings| duration(settings.job.idle_limit?)),
        /// How many of a job's `count` trials may run at one time. Default: all.
        at_once("0.1.3", Plain, Restored, ALL): POSITIVE
            => Settings(|settings| number(settings.job.at_once?)),
        /// Variables with a list of values each. The job has one trial for every combination.
        matrix("0.1.4", Applied, Restored, ALL):
            Map(&Several(&Either(&[Text, super::Type::Number, Flag]))),
        /// Data sets that each machine gets once, and that are linked into the job's code.
        inputs("0.1.4", Applied, Restored, SOURCE): Several(&Text) => Settings(field::inputs),
        /// Whether the nodes start and stop as one, as for distributed training.
        together("0.1.2", Plain, Restored, ALL): SWITCH,
        /// The results of a job to fetch: a folder in `{data}`, or a table. Default on a rented machine: all of `{data}`.
        outputs("0.1.2", Applied, Restored, RESULTS): Either(&[Text, Table(&OUTPUTS)]),
        /// How long a job keeps its rented machine after it has ended.
        release_after("0.1.2", Plain, Restored, ENDED_NODE): Period
            => Settings(|settings| duration(settings.job.release_after?)),
        /// The files whose edits `levelhead dev` loads, as patterns such as `**/*.py`.
        watch("0.1.3", Client, Operation, ALL): Several(&Text),
        /// The files that `levelhead dev` copies into the running containers when they are saved.
        sync("0.1.4", Client, Operation, ALL): Several(&Table(&SYNC)),
        /// The image and resources of each node.
        shape("0.1.0", Plain, Restored, ALL): Table(&SHAPE),
        /// The command and its environment.
        boot("0.1.0", Plain, Restored, ALL): Table(&BOOT),
        /// When a node counts as started.
        join("0.1.0", Plain, Restored, EXEC_OPTION): Table(&JOIN),
        /// Restarts, timeouts, updates, hooks and probes.
        policy("0.1.0", Plain, Restored, ALL): Table(&POLICY),
        /// Settings for Pods, on a `kubernetes` provider.
        kubernetes("0.1.1", Plain, Restored, ALL): Table(&POD),
        /// The choice of machines, on a `vast` provider.
        vast("0.1.1", Plain, Restored, ALL): Table(&OFFER),
    }

    AUTOSCALE("`autoscale`", "[group.NAME.autoscale]") {
        /// The lowest count. Default: 1.
        min("0.1.2", Plain, Restored, ALL): NODES
            => Settings(|settings| number(settings.autoscale.as_ref()?.min)),
        /// The highest count. Required.
        #[sample(Visible, "group.web.autoscale = { min = 2, max = 3, command = 'echo 1', target = 10, down_after = '1s' }")]
        max("0.1.2", Plain, Restored, ALL): NODES
            => Settings(|settings| number(settings.autoscale.as_ref()?.max)),
        /// The open connections and requests that one node should carry.
        connections("0.1.2", Plain, Restored, CONNECTIONS): POSITIVE
            => Settings(field::connections),
        /// A command that prints the load of the whole group, in place of `connections`.
        command("0.1.2", Applied, Restored, ALL): Command
            => Settings(|settings| list(settings.autoscale.as_ref()?.command.as_ref()?)),
        /// With `command`, the load that one node should carry.
        target("0.1.2", Plain, Restored, ALL): POSITIVE => Settings(field::target),
        /// How long fewer nodes must be enough before any is removed. Default: 5m.
        down_after("0.1.2", Plain, Restored, ALL): Period => Settings(field::down_after),
    }

    PLACEMENT("`placement`", "[group.NAME.placement]") {
        /// The labels that a location must have, each with its allowed values.
        require("0.1.1", Plain, Operation, REQUIRE): Map(&Several(&Text)),
        /// The labels over whose values nodes are spread evenly. Earlier ones matter more.
        spread("0.1.1", Plain, Operation, SPREAD): Several(&Text),
    }

    SYNC("`sync`") {
        /// A file or a folder, relative to the cluster file. Required.
        from("0.1.4", Client, Operation, ALL): Text,
        /// Its absolute path in the container. Required.
        to("0.1.4", Client, Operation, ALL): Text,
        /// The files to copy, as patterns like those of `watch`. Default: all of `from`.
        files("0.1.4", Client, Operation, ALL): Several(&Text),
        /// Restarts the container after a copy.
        restart("0.1.4", Client, Operation, ALL): Flag,
        /// A command to run in the container after a copy.
        command("0.1.4", Client, Operation, ALL): Command,
    }

    OUTPUTS("`outputs`") {
        /// The folder in `{data}` that has the results. Default: all of it.
        from("0.1.2", Applied, Restored, ALL): Text
            => Settings(|settings| text(format_args!("{{data}}/{}", settings.job.outputs.as_ref()?.from))),
        /// The folder to fetch them to, with a subfolder for each slot. Default: `results`.
        to("0.1.2", Applied, Restored, ALL): Text
            => Settings(|settings| text(&settings.job.outputs.as_ref()?.to)),
        /// The time between fetches while the job runs.
        every("0.1.2", Plain, Restored, ALL): Period
            => Settings(|settings| duration(settings.job.outputs.as_ref()?.every?)),
        /// Deletes the fetched files that the job has deleted, once a newer state is safe.
        mirror("0.1.3", Plain, Restored, ALL): SWITCH
            => Settings(|settings| flag(settings.job.outputs.as_ref()?.mirror)),
        /// The number of states that are kept to resume from. Default: 3.
        keep("0.1.4", Plain, Restored, ALL): Whole(1, 100)
            => Settings(|settings| number(settings.job.outputs.as_ref()?.keep?)),
        /// With `together`, gives every rank the files of all ranks at each start.
        shared("0.1.3", Plain, Restored, ALL): SWITCH
            => Settings(|settings| flag(settings.job.outputs.as_ref()?.shared)),
    }

    SHAPE("`shape`", "[group.NAME.shape]") {
        /// The image to run, such as `postgres:17`.
        image("0.1.0", Narrowed, Restored, IMAGE): Text,
        /// Builds the image with `docker build`: the context's folder, or a table.
        build("0.1.2", Client, Restored, IMAGE): Either(&[Text, Table(&BUILD)]),
        /// The platform of the image, such as `linux/amd64`.
        platform("0.1.1", Narrowed, Restored, CONTAINER): Text,
        /// The CPUs of each node, such as 2, 0.5 or `500m`.
        cpus("0.1.0", Plain, Restored, ALL): TEXT_OR_NUMBER
            => Node(|spec| text(f64::from(spec.shape.cpu_millis?) / 1000.0)),
        /// The memory of each node, such as `512M`.
        memory("0.1.0", Plain, Restored, ALL): Size
            => Node(|spec| mebibytes(spec.shape.memory_mib?)),
        /// The disk of each node, in whole GiB, such as `10G`.
        disk("0.1.0", Plain, Restored, DISK): Size
            => Node(|spec| text(format!("{} GiB", spec.shape.disk_gib?))),
        /// The GPUs of each node.
        gpus("0.1.0", Selects, Restored, ALL): POSITIVE => Node(|spec| number(spec.shape.gpus?)),
        /// Labels that are passed to the provider.
        labels("0.1.0", Plain, Restored, ALL): Scalars,
        /// Whether `up` rolls out a tag that has moved, or only reports it. Default: `update`.
        on_new_image("0.1.1", Plain, Restored, ALL): Words(&["update", "report"]),
    }

    BUILD("`build`", "[group.NAME.shape.build]") {
        /// The folder to build. Default: the file's directory.
        context("0.1.2", Client, Restored, ALL): Text,
        /// A builder to run in place of `docker build`. It must leave the image `{image}` in Docker.
        command("0.1.4", Client, Restored, ALL): Command,
        /// The path of the Dockerfile.
        dockerfile("0.1.2", Client, Restored, ALL): Text,
        /// The stage to build.
        target("0.1.2", Client, Restored, ALL): Text,
        /// Build arguments.
        args("0.1.2", Client, Restored, ALL): Scalars,
        /// Build secrets by id, each a reference such as `env:NAME`.
        secrets("0.1.2", Client, Restored, ALL): Map(&Text),
        /// The repository to push the image to, without a tag.
        push("0.1.2", Client, Restored, ALL): Text,
        /// The name by which the Dockerfiles of other groups use the image.
        tag("0.1.3", Client, Restored, ALL): Text,
    }

    BOOT("`boot`", "[group.NAME.boot]") {
        /// The program and its arguments, such as `./serve --port {port}`. No shell runs it.
        command("0.1.0", Applied, Restored, ALL): Command => Node(|spec| list(&spec.boot.command)),
        /// Environment variables. Put credentials in `secret_env`.
        env("0.1.0", Applied, Restored, ALL): Scalars,
        /// Env files with more variables for the node.
        env_file("0.1.1", Client, Restored, ALL): Several(&Either(&[Text, Table(&ENV_FILE)])),
        /// Variables that are read from secrets, such as `env:NAME` or `file:PATH`.
        secret_env("0.1.0", Narrowed, Restored, EXEC_OPTION): Map(&Text),
        /// Files and directories to copy to a remote node.
        files("0.1.1", Client, Restored, FILES): Several(&Text),
        /// A folder that `up` ships, and that the process runs from.
        source("0.1.2", Client, Restored, SOURCE): Text => Node(|spec| text(spec.source()?.dir)),
        /// A command that runs once in each new copy of `source`.
        setup("0.1.2", Applied, Restored, SOURCE): Command
            => Node(|spec| list(&spec.source()?.setup)),
        /// Installs dependencies, once for each machine and content of its inputs.
        install("0.1.3", Applied, Restored, SOURCE): Table(&INSTALL),
        /// The variables and secrets of the group that `install` and `setup` get.
        setup_env("0.1.3", Applied, Restored, SOURCE): Several(&Text)
            => Node(|spec| list(&spec.source()?.setup_env)),
        /// The working directory. It may start with `{data}` or `{volume:NAME}`.
        workdir("0.1.0", Applied, Restored, ALL): Text
            => Node(|spec| text(spec.boot.workdir.as_ref()?)),
        /// Names of free ports, as in `["http"]`, or names with numbers: `{ sql = 5432 }`.
        ports("0.1.0", Narrowed, Restored, ALL): Either(&[List(&Text), Map(&PORT)])
            => Node(|spec| list(&spec.boot.ports)),
        /// Checks that must succeed before each start.
        verify("0.1.0", Plain, Restored, ALL): List(&Table(&VERIFY)),
        /// How long the command must run before the node has joined. Default: 250ms.
        settle("0.1.0", Plain, Restored, ALL): Duration => Policy(|policy| duration(policy.settle)),
        /// The files and folders that a deploy may leave behind. A `*` stands for any text.
        #[sample(Invisible, "group.web.boot.scratch = ['sessions']")]
        scratch("0.2.0", Plain, Restored, ALL): Several(&Text)
            => Settings(|settings| list(&settings.scratch)),
        /// The time from the stop signal to SIGKILL. Default: 60s with a volume or slot data, and otherwise 10s.
        stop_grace("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.stop_grace)),
        /// The name or number of the stop signal. Default: `TERM`, or the image's.
        stop_signal("0.1.1", Plain, Restored, PROCESS_CONTROL): TEXT_OR_NUMBER
            => Node(|spec| text(spec.settings().stop_signal?)),
        /// The processes that get the signal. Default: `group`, or `main` in a container.
        stop_target("0.1.1", Plain, Restored, PROCESS_CONTROL): Words(&["group", "main"])
            => Node(|spec| text(spec.settings().stop_target?.as_str())),
        /// `open` suits programs that exit at the end of input. Default: `closed`.
        stdin("0.1.1", Plain, Restored, ALL): Words(&["closed", "open"])
            => Node(|spec| text(if spec.settings().open_stdin { "open" } else { "closed" })),
        /// `USER` or `USER:GROUP`, by name or id. Default: the driver's, or the image's.
        #[sample(Visible, "group.web.boot.user = '65534'")]
        user("0.1.1", Applied, Restored, PROCESS_CONTROL): TEXT_OR_NUMBER
            => Node(|spec| text(spec.settings().user?)),
        /// The volumes to mount: `data`, or in a container `data:/srv`, `data:/srv:ro`, or `db:/app/site.db:file` for one file.
        volumes("0.1.1", Applied, Restored, VOLUMES):
            Several(&Either(&[Text, Table(&VOLUME_MOUNT)])),
        /// The networks that the container joins, or one of `host`, `none` and `bridge`.
        networks("0.1.1", Applied, Restored, CONTAINER_HOST):
            Several(&Either(&[Text, Table(&ATTACHMENT)])),
        /// Bind mounts and temporary file systems of the container, such as `./html:/html:ro`.
        mounts("0.1.1", Applied, Restored, CONTAINER_HOST):
            Several(&Either(&[Text, Table(&MOUNT)])),
        /// The container's entrypoint, or whether to use the image's. Default: true.
        entrypoint("0.1.1", Applied, Restored, CONTAINER): Either(&[Flag, Command]),
        /// The container's health check, or whether the image's decides readiness. Default: true.
        healthcheck("0.1.1", Plain, Restored, CONTAINER):
            Either(&[SWITCH, Words(&["none"]), Table(&HEALTHCHECK)]),
        /// The container's host name. Default: the slot's name.
        hostname("0.1.1", Applied, Restored, CONTAINER): TEXT_OR_NUMBER,
        /// Linux capabilities to give the container, or `ALL`.
        cap_add("0.1.1", Applied, Restored, CONTAINER): Several(&Text),
        /// Linux capabilities to take from the container, or `ALL`.
        cap_drop("0.1.1", Applied, Restored, CONTAINER): Several(&Text),
        /// Gives the container all capabilities and devices.
        privileged("0.1.1", Applied, Restored, CONTAINER): SWITCH,
        /// Devices for the container, each as `HOST_PATH[:PATH[:PERMISSIONS]]`.
        devices("0.1.1", Applied, Restored, ENGINE): Several(&Text),
        /// Kernel parameters of the container.
        sysctls("0.1.1", Applied, Restored, CONTAINER): Scalars,
        /// Resource limits of the container, such as `nofile`. -1 is unlimited.
        ulimits("0.1.1", Plain, Restored, ENGINE): Map(&Either(&[TEXT_OR_NUMBER, Table(&ULIMIT)])),
        /// The size of the container's `/dev/shm`.
        shm_size("0.1.1", Plain, Restored, CONTAINER): Size,
        /// Secret references, each under a path or a name in the container's `/run/secrets`.
        secret_files("0.1.1", Narrowed, Restored, CONTAINER): Map(&Text),
        /// Makes the container's root file system read-only.
        read_only("0.1.1", Plain, Restored, CONTAINER): SWITCH,
        /// Runs the engine's init as the container's PID 1.
        init("0.1.1", Plain, Restored, CONTAINER): SWITCH,
        /// Gives the workload a terminal. `levelhead attach` connects to that of a process.
        #[sample(Visible, "group.web.boot.tty = true")]
        tty("0.1.1", Plain, Restored, TERMINAL): SWITCH,
        /// Entries of the container's `/etc/hosts`, each as `NAME:ADDRESS`.
        extra_hosts("0.1.1", Applied, Restored, CONTAINER_HOST): Several(&Text),
        /// The container's name servers.
        dns("0.1.1", Applied, Restored, CONTAINER): Several(&Text),
        /// Options as for `docker run --security-opt`.
        security_opt("0.1.1", Applied, Restored, ENGINE): Several(&Text),
        /// More groups for the container's user.
        group_add("0.1.1", Applied, Restored, CONTAINER_HOST): Several(&TEXT_OR_NUMBER),
        /// The container's OCI runtime.
        runtime("0.1.1", Applied, Restored, CONTAINER): Text,
        /// The engine's logging driver and its options.
        logging("0.1.2", Plain, Restored, ENGINE): Table(&LOGGING),
        /// The text of files to put in the container, by path.
        configs("0.1.2", Applied, Restored, ENGINE): Map(&Text),
    }

    INSTALL("`install`") {
        /// A command that runs in a directory with only the inputs.
        command("0.1.3", Applied, Restored, ALL): Command
            => Node(|spec| list(&spec.source()?.install?.command)),
        /// The files and folders of `source` that decide the result, such as a lock file.
        inputs("0.1.3", Applied, Restored, ALL): Several(&Text)
            => Node(|spec| list(&spec.source()?.install?.inputs)),
        /// The paths that it creates. Each release links to them.
        creates("0.1.3", Applied, Restored, ALL): Several(&Text)
            => Node(|spec| list(&spec.source()?.install?.creates)),
    }

    VERIFY("a verify command", "an entry of `verify` in [group.NAME.boot]") {
        /// The command, which must exit with 0. Required.
        command("0.1.0", Applied, Restored, ALL): Command,
        /// Its time limit. Default: 30s.
        timeout("0.1.0", Plain, Restored, ALL): Duration,
    }

    VOLUME_MOUNT("an entry of `volumes`", "an entry of `volumes` in [group.NAME.boot]") {
        /// The name of a declared volume. Required.
        name("0.1.1", Applied, Restored, ALL): Text,
        /// The path in a container. Default: `/volumes/NAME`.
        path("0.1.1", Applied, Restored, ALL): Text,
        /// Mounts it read-only.
        read_only("0.1.1", Plain, Restored, ALL): SWITCH,
    }

    ATTACHMENT("an entry of `networks`", "an entry of `networks` in [group.NAME.boot]") {
        /// The name of a declared network, or `default`. Required.
        name("0.1.1", Applied, Restored, ALL): Text,
        /// More host names of the container in this network.
        aliases("0.1.1", Applied, Restored, ENGINE): Several(&TEXT_OR_NUMBER),
        /// A fixed IP address in the network's `subnet`.
        address("0.1.1", Applied, Restored, ENGINE): Text,
    }

    MOUNT("a mount", "an entry of `mounts` in [group.NAME.boot]") {
        /// A path on the engine's machine. Without it or `tmpfs`, the mount is slot data.
        source("0.1.1", Applied, Restored, ALL): Text,
        /// The absolute path in the container. Required.
        path("0.1.1", Applied, Restored, ALL): Text,
        /// Mounts it read-only.
        read_only("0.1.1", Plain, Restored, ALL): SWITCH,
        /// Makes it a file system in memory.
        tmpfs("0.1.1", Plain, Restored, ALL): SWITCH,
        /// The size of a `tmpfs`.
        size("0.1.1", Plain, Restored, ALL): Size,
        /// Mount options, such as `rslave`, or `mode=1777` for a `tmpfs`.
        options("0.1.1", Applied, Restored, ALL): Several(&Text),
    }

    HEALTHCHECK("`healthcheck`", "`healthcheck` in [group.NAME.boot]") {
        /// An array of arguments, or a string that a shell runs. Default: the image's.
        command("0.1.1", Applied, Restored, ALL): Command,
        /// The time between checks.
        interval("0.1.1", Plain, Restored, ALL): Duration
            => Node(|spec| duration(spec.container().healthcheck?.interval?)),
        /// The time limit of one check.
        timeout("0.1.1", Plain, Restored, ALL): Duration
            => Node(|spec| duration(spec.container().healthcheck?.timeout?)),
        /// The consecutive failures that make the container unhealthy.
        retries("0.1.1", Plain, Restored, ALL): COUNT,
        /// The time after the start in which failures do not count.
        start_period("0.1.1", Plain, Restored, START_PERIOD): Duration
            => Node(|spec| duration(spec.container().healthcheck?.start_period?)),
    }

    ULIMIT("a limit", "an entry of `ulimits`") {
        /// The soft limit. Required.
        soft("0.1.1", Plain, Restored, ALL): TEXT_OR_NUMBER,
        /// The hard limit. Required.
        hard("0.1.1", Plain, Restored, ALL): TEXT_OR_NUMBER,
    }

    LOGGING("`logging`", "[group.NAME.boot.logging]") {
        /// The logging driver. `levelhead logs` needs one that the engine can read back.
        driver("0.1.2", Applied, Restored, ALL): Text,
        /// The options of that driver.
        options("0.1.2", Applied, Restored, ALL): Map(&TEXT_OR_NUMBER),
    }

    JOIN("`join`", "[group.NAME.join]") {
        /// A node joins after `settle` (`none`, the default), by a probe, or through its agent.
        mode("0.1.0", Plain, Restored, ALL): Words(&["none", "probe", "agent"])
            => Node(field::join_mode),
    }
}
