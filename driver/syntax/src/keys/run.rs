//! The top-level keys, and the tables that apply to the whole run.

use super::{
    DNS, GROUP, INGRESS, NETWORK, SERVICE,
    Type::{
        Anything, Command, Duration, Either, Flag, List, Map, Period, Provider, Several, Size,
        Table, Text, Whole, Words,
    },
    VOLUME,
    table::{NODES, POSITIVE, SWITCH, TEXT_OR_NUMBER, tables},
};

tables! {
    ROOT("the top-level table") {
        /// The version of the file format. Default: 2.
        version("0.1.0", Plain, Operation): Whole(1, 2),
        /// The run's name. Required.
        run("0.1.0", Plain, Operation): Text,
        /// The run's identity. Never change it, and give a copied file a new one.
        uuid("0.1.0", Plain, Operation): Text,
        /// Env files with values for `${NAME}`.
        env_file("0.1.1", Client, Restored): Several(&Either(&[Text, Table(&ENV_FILE)])),
        /// The Compose project that the run takes over, with its names, labels and volumes.
        compose_project("0.1.2", Applied, Operation): TEXT_OR_NUMBER,
        /// Whether a literal credential in the file is a warning (the default) or an error.
        credentials("0.1.1", Plain, Operation): Words(&["warn", "deny"]),
        /// With `strict`, an unknown lower-case name in braces is an error. Default: `lenient`.
        placeholders("0.1.1", Plain, Restored): Words(&["lenient", "strict"]),
        /// Whether live edits, such as `scale`, outlast an edit of the file. Default: `merge`.
        on_edit("0.1.1", Plain, Operation): Words(&["merge", "reset"]),
        /// Whether a driver applies a saved file. Default: `auto`, but `manual` for a driver that `up` started.
        confirm("0.1.0", Plain, Operation): Words(&["auto", "manual"]),
        /// The limit on concurrent provider calls in the whole run.
        parallelism("0.1.0", Plain, Operation): Whole(1, 1_024),
        /// The listener for the agents of groups with `join.mode = "agent"`.
        agent("0.1.0", Plain, Operation): Table(&AGENT),
        /// Where the driver runs.
        driver("0.1.2", Plain, Operation): Table(&DRIVER),
        /// The backends that run nodes, by name. `process` and `docker` are built in.
        provider("0.1.0", Plain, Operation): Map(&Provider),
        /// Keys that groups share through `extends`, by name.
        template("0.1.2", Plain, Restored): Map(&Table(&GROUP)),
        /// The sets of identical nodes, by name. A run needs at least one.
        group("0.1.0", Plain, Restored): Map(&Table(&GROUP)),
        /// Rules that forbid plans or require extra confirmation.
        guardrail("0.1.0", Plain, Operation): List(&Table(&GUARDRAIL)),
        /// The times at which disruptive changes may begin.
        maintenance("0.1.1", Plain, Operation): Table(&MAINTENANCE),
        /// A command or webhook that receives important events.
        notify("0.1.2", Plain, Operation): Table(&NOTIFY),
        /// Limits on the run's cost.
        budget("0.1.1", Plain, Operation): Table(&BUDGET),
        /// Storage that outlives nodes, by name.
        volume("0.1.1", Plain, Data): Map(&Table(&VOLUME)),
        /// Networks for containers, by name.
        network("0.1.1", Plain, Data): Map(&Table(&NETWORK)),
        /// Stable addresses for the ready nodes of groups, by name.
        service("0.1.1", Plain, Restored): Map(&Table(&SERVICE)),
        /// Where the `domains` of services are served.
        ingress("0.1.2", Plain, Restored): Table(&INGRESS),
        /// A DNS server that lists the ready nodes.
        dns("0.1.1", Plain, Operation): Table(&DNS),
        /// Cleanup of the run's leases that no node owns.
        orphans("0.1.1", Plain, Operation): Table(&ORPHANS),
        /// The rules for a release as a whole.
        deploy("0.1.3", Plain, Operation): Table(&DEPLOY),
        /// Requirements for every image of the run.
        supply("0.1.1", Plain, Operation): Table(&SUPPLY),
        /// A limit on restarts across the run.
        restart_budget("0.1.1", Plain, Operation): Table(&RESTART_BUDGET),
        /// How much history and how many logs the run keeps.
        retention("0.1.1", Plain, Operation): Table(&RETENTION),
        /// Where the journal is kept. Default: a file in the state directory.
        store("0.1.1", Plain, Operation): Table(&STORE),
    }

    ENV_FILE("an env file", "an entry of `env_file`") {
        /// The path of the file. Required.
        path("0.1.1", Client, Restored, ALL): Text,
        /// Whether a missing file is an error. Default: true.
        required("0.1.1", Client, Restored, ALL): SWITCH,
        /// `compose` reads the file as Compose does, and `raw` takes values as they are written.
        format("0.1.1", Client, Restored, ALL): Words(&["compose", "raw"]),
    }

    AGENT("[agent]") {
        /// The `IP:PORT` to listen on. Default: a free port on 127.0.0.1.
        listen("0.1.0", Startup, Operation): Text,
        /// The `HOST:PORT` that agents connect to, or several with commas. Default: `listen`.
        address("0.1.0", Startup, Operation): Text,
    }

    DRIVER("[driver]") {
        /// A host of an `ssh` provider, or `USER@HOST:PORT`. Default: this machine.
        host("0.1.2", Client, Operation): Text,
        /// The servers whose drivers take over if that one is lost. They need a `[store]` in etcd.
        standby("0.1.3", Client, Operation): List(&Text),
    }

    STORE("[store]") {
        /// The database. etcd needs the top-level `uuid`.
        kind("0.1.1", Startup, Operation): Words(&["sqlite", "etcd"]),
        /// The client URL of each member of etcd.
        endpoints("0.1.1", Startup, Operation): List(&Text),
        /// The start of the run's keys. Default: `/levelhead/RUN`.
        prefix("0.1.1", Startup, Operation): Text,
        /// How long a leader that stops responding keeps the run. Default: 10s.
        lease("0.1.1", Startup, Operation): Duration,
        /// A PEM file with the authorities to trust. Default: the system's.
        ca("0.1.1", Startup, Operation): Text,
        /// A PEM file with a client certificate.
        cert("0.1.1", Startup, Operation): Text,
        /// A PEM file with the key of `cert`.
        key("0.1.1", Startup, Operation): Text,
        /// An etcd user.
        user("0.1.1", Startup, Operation): Text,
        /// A reference to the user's password, such as `env:NAME` or `file:PATH`.
        password("0.1.1", Startup, Operation): Text,
        /// Whether the leader compacts the history of the whole etcd cluster. Default: true.
        compact("0.1.1", Startup, Operation): Flag,
        /// A reference to the key that encrypts private keys in etcd and in backups.
        encryption_key("0.1.1", Startup, Operation): Text,
    }

    GUARDRAIL("a guardrail", "[[guardrail]]") {
        /// The group to protect. Default: the whole run.
        group("0.1.0", Plain, Operation): Text,
        /// The actions to refuse.
        deny("0.1.0", Plain, Operation):
            List(&Words(&["create", "replace", "destroy", "stop", "start", "restart"])),
        /// The extra confirmation for plans that replace, destroy, stop or restart nodes.
        confirm("0.1.0", Plain, Operation): Words(&["yes", "name"]),
        /// The most nodes that one plan may remove, not counting replacements.
        max_destroy("0.1.0", Plain, Operation): NODES,
        /// One line that is shown when the guardrail applies. Required.
        reason("0.1.0", Plain, Operation): Text,
    }

    MAINTENANCE("[maintenance]") {
        /// An IANA name, such as `Europe/Berlin`. Required.
        timezone("0.1.1", Selects, Operation): Text,
        /// The windows. At least one is required.
        window("0.1.1", Plain, Operation): List(&Table(&WINDOW)),
    }

    WINDOW("a maintenance window", "[[maintenance.window]]") {
        /// The days on which it opens, such as `sat` or `mon-fri`. Default: every day.
        days("0.1.1", Plain, Operation): Several(&Text),
        /// The local time at which it opens, such as `02:00` or `2am`. Required.
        at("0.1.1", Plain, Operation): Anything,
        /// How long it stays open, from 1m to 7d. Required.
        length("0.1.1", Plain, Operation): Duration,
        /// The kinds of change that it allows. Default: all.
        allow("0.1.1", Plain, Operation):
            Several(&Words(&["update", "restart", "stop", "remove", "replace", "destroy"])),
    }

    NOTIFY("[notify]") {
        /// A command to run on the driver's machine for each event.
        command("0.1.2", Applied, Operation): Command,
        /// An HTTP or HTTPS URL to post each event to, or a secret reference to one.
        url("0.1.2", Applied, Operation): Text,
        /// The events to report. Default: all.
        on("0.1.2", Plain, Operation): List(&Words(&[
            "hold", "rollback", "job-failed", "job-finished", "expired", "certificate", "problem",
        ])),
        /// A URL that the driver requests every minute, or a secret reference to one.
        heartbeat("0.1.3", Applied, Operation): Text,
    }

    BUDGET("[budget]") {
        /// The limit on the hourly price, in dollars.
        max_per_hour("0.1.1", Plain, Operation): TEXT_OR_NUMBER,
        /// The spend, in dollars, at which every group that rents machines expires.
        max_total("0.1.1", Plain, Operation): TEXT_OR_NUMBER,
    }

    RESTART_BUDGET("[restart_budget]") {
        /// The restarts allowed in any `window`. Required.
        attempts("0.1.1", Plain, Operation): Whole(1, 1_000),
        /// How long a restart counts, such as `10m`. Required.
        window("0.1.1", Plain, Operation): Period,
    }

    DEPLOY("[deploy]") {
        /// Undoes the whole release if one of its groups fails. Default: true, except in `dev`.
        #[sample(Invisible, "deploy.atomic = false")]
        atomic("0.1.3", Plain, Operation): Flag,
        /// Has no effect, and cannot be false.
        strict("0.1.4", Client, Operation): Flag,
        /// Has no effect, and cannot be `checkout`.
        env("0.1.5", Client, Operation): Words(&["checkout", "server"]),
        /// Has no effect, and cannot be false.
        keep_databases("0.1.5", Client, Operation): Flag,
    }

    ORPHANS("[orphans]") {
        /// How long listings must show an orphan before a driver destroys it. Default: never.
        destroy_after("0.1.1", Plain, Operation): Period,
    }

    RETENTION("[retention]") {
        /// Limits on the events in the journal.
        events("0.1.1", Plain, Operation): Table(&EVENTS),
        /// Limits on closed operations and their steps.
        operations("0.1.1", Plain, Operation): Table(&OPERATIONS),
        /// Limits on the driver's daily log files.
        logs("0.1.1", Plain, Operation): Table(&LOGS),
        /// Limits on the output of nodes.
        output("0.1.1", Plain, Operation): Table(&OUTPUT),
    }

    EVENTS("[retention.events]") {
        /// Older events are deleted. Default: 30d.
        max_age("0.1.1", Plain, Operation): Period,
        /// The most events to keep. Default: about three per node, and at least 280.
        max_rows("0.1.1", Plain, Operation): Whole(1, 1_000_000),
    }

    OPERATIONS("[retention.operations]") {
        /// Older operations are deleted. Default: 90d.
        max_age("0.1.1", Plain, Operation): Period,
        /// The most operations to keep. Default: 0.4 per node, and at least 48.
        max_rows("0.1.1", Plain, Operation): Whole(1, 1_000_000),
    }

    LOGS("[retention.logs]") {
        /// Older files are deleted. By default the last seven are kept.
        max_age("0.1.1", Plain, Operation): Period,
        /// The limit on all files together.
        max_size("0.1.1", Plain, Operation): Size,
    }

    OUTPUT("[retention.output]") {
        /// How long the output of an ended attempt is kept.
        max_age("0.1.1", Plain, Operation): Period,
        /// The limit on each output file. Default: the provider's `log_max_bytes`.
        max_size("0.1.1", Plain, Operation): Size,
    }

    SUPPLY("[supply]") {
        /// `digests` requires each image to be named by its digest. Default: `tags`.
        images("0.1.1", Narrowed, Operation): Words(&["tags", "digests"]),
        /// The signers to trust.
        signature("0.1.1", Narrowed, Operation): Table(&SIGNATURE),
        /// Requires a signed software bill of materials.
        sbom("0.1.1", Narrowed, Operation): Table(&SBOM),
        /// Requires a signed vulnerability report.
        vulnerabilities("0.1.1", Narrowed, Operation): Table(&VULNERABILITIES),
        /// Requires signed SLSA provenance.
        provenance("0.1.1", Narrowed, Operation): Table(&PROVENANCE),
    }

    SIGNATURE("[supply.signature]") {
        /// Files with public keys.
        keys("0.1.1", Narrowed, Operation): List(&Text),
        /// Keyless signers.
        identity("0.1.1", Narrowed, Operation): Several(&Table(&IDENTITY)),
        /// The number of different signers that must have signed. Default: 1.
        threshold("0.1.1", Narrowed, Operation): POSITIVE,
        /// Whether a key's signature must be in a transparency log. Default: true.
        transparency_log("0.1.1", Narrowed, Operation): Flag,
    }

    IDENTITY("[[supply.signature.identity]]") {
        /// The URL of the OIDC issuer. Required.
        issuer("0.1.1", Narrowed, Operation): Text,
        /// The signer's exact identity.
        subject("0.1.1", Narrowed, Operation): Text,
        /// A regular expression for the identity, in place of `subject`.
        subject_regexp("0.1.1", Narrowed, Operation): Text,
    }

    SBOM("[supply.sbom]") {
        /// The accepted formats. Default: both.
        formats("0.1.1", Narrowed, Operation): List(&Words(&["spdx", "cyclonedx"])),
    }

    VULNERABILITIES("[supply.vulnerabilities]") {
        /// The highest allowed severity. Required.
        max_severity("0.1.1", Narrowed, Operation):
            Words(&["none", "low", "medium", "high", "critical"]),
        /// The highest age of the report. Default: any.
        max_age("0.1.1", Narrowed, Operation): Duration,
        /// Vulnerabilities that are allowed for a time.
        exception("0.1.1", Narrowed, Operation): Several(&Table(&EXCEPTION)),
    }

    EXCEPTION("[[supply.vulnerabilities.exception]]") {
        /// The vulnerability's id in the report. Required.
        id("0.1.1", Plain, Operation): Text,
        /// The reason that it is allowed. Required.
        reason("0.1.1", Plain, Operation): Text,
        /// The date on which the exception no longer applies, in UTC. Required.
        expires("0.1.1", Plain, Operation): Anything,
    }

    PROVENANCE("[supply.provenance]") {
        /// The allowed builder ids. One without `@VERSION` allows every version. Required.
        builders("0.1.1", Narrowed, Operation): List(&Text),
    }
}
