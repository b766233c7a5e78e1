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
        version: Whole(1, 2),
        /// The run's name. Required.
        run: Text,
        /// The run's identity. Never change it, and give a copied file a new one.
        uuid: Text,
        /// Env files with values for `${NAME}`.
        env_file: Several(&Either(&[Text, Table(&ENV_FILE)])),
        /// The Compose project that the run takes over, with its names, labels and volumes.
        compose_project: TEXT_OR_NUMBER,
        /// Whether a literal credential in the file is a warning (the default) or an error.
        credentials: Words(&["warn", "deny"]),
        /// With `strict`, an unknown lower-case name in braces is an error. Default: `lenient`.
        placeholders: Words(&["lenient", "strict"]),
        /// Whether live edits, such as `scale`, outlast an edit of the file. Default: `merge`.
        on_edit: Words(&["merge", "reset"]),
        /// With `manual`, a driver applies a changed file only when you confirm. Default: `auto`.
        confirm: Words(&["auto", "manual"]),
        /// The limit on concurrent provider calls in the whole run.
        parallelism: Whole(1, 1_024),
        /// The listener for the agents of groups with `join.mode = "agent"`.
        agent: Table(&AGENT),
        /// Where the driver runs.
        driver: Table(&DRIVER),
        /// The backends that run nodes, by name. `process` and `docker` are built in.
        provider: Map(&Provider),
        /// Keys that groups share through `extends`, by name.
        template: Map(&Table(&GROUP)),
        /// The sets of identical nodes, by name. A run needs at least one.
        group: Map(&Table(&GROUP)),
        /// Rules that forbid plans or require extra confirmation.
        guardrail: List(&Table(&GUARDRAIL)),
        /// The times at which disruptive changes may begin.
        maintenance: Table(&MAINTENANCE),
        /// A command or webhook that receives important events.
        notify: Table(&NOTIFY),
        /// Limits on the run's cost.
        budget: Table(&BUDGET),
        /// Storage that outlives nodes, by name.
        volume: Map(&Table(&VOLUME)),
        /// Networks for containers, by name.
        network: Map(&Table(&NETWORK)),
        /// Stable addresses for the ready nodes of groups, by name.
        service: Map(&Table(&SERVICE)),
        /// Where the `domains` of services are served.
        ingress: Table(&INGRESS),
        /// A DNS server that lists the ready nodes.
        dns: Table(&DNS),
        /// Cleanup of the run's leases that no node owns.
        orphans: Table(&ORPHANS),
        /// The rules for a release as a whole.
        deploy: Table(&DEPLOY),
        /// Requirements for every image of the run.
        supply: Table(&SUPPLY),
        /// A limit on restarts across the run.
        restart_budget: Table(&RESTART_BUDGET),
        /// How much history and how many logs the run keeps.
        retention: Table(&RETENTION),
        /// Where the journal is kept. Default: a file in the state directory.
        store: Table(&STORE),
    }

    ENV_FILE("an env file", "an entry of `env_file`") {
        /// The path of the file. Required.
        path: Text,
        /// Whether a missing file is an error. Default: true.
        required: SWITCH,
        /// `compose` reads the file as Compose does, and `raw` takes values as they are written.
        format: Words(&["compose", "raw"]),
    }

    AGENT("[agent]") {
        /// The `IP:PORT` to listen on. Default: a free port on 127.0.0.1.
        listen: Text,
        /// The `HOST:PORT` that agents connect to, or several with commas. Default: `listen`.
        address: Text,
    }

    DRIVER("[driver]") {
        /// A host of an `ssh` provider, or `USER@HOST:PORT`. Default: this machine.
        host: Text,
        /// The servers whose drivers take over if that one is lost. They need a `[store]` in etcd.
        standby: List(&Text),
    }

    STORE("[store]") {
        /// The database. etcd needs the top-level `uuid`.
        kind: Words(&["sqlite", "etcd"]),
        /// The client URL of each member of etcd.
        endpoints: List(&Text),
        /// The start of the run's keys. Default: `/levelhead/RUN`.
        prefix: Text,
        /// How long a leader that stops responding keeps the run. Default: 10s.
        lease: Duration,
        /// A PEM file with the authorities to trust. Default: the system's.
        ca: Text,
        /// A PEM file with a client certificate.
        cert: Text,
        /// A PEM file with the key of `cert`.
        key: Text,
        /// An etcd user.
        user: Text,
        /// A reference to the user's password, such as `env:NAME` or `file:PATH`.
        password: Text,
        /// Whether the leader compacts the history of the whole etcd cluster. Default: true.
        compact: Flag,
        /// A reference to the key that encrypts private keys in etcd and in backups.
        encryption_key: Text,
    }

    GUARDRAIL("a guardrail", "[[guardrail]]") {
        /// The group to protect. Default: the whole run.
        group: Text,
        /// The actions to refuse.
        deny: List(&Words(&["create", "replace", "destroy", "stop", "start", "restart"])),
        /// The extra confirmation for plans that replace, destroy, stop or restart nodes.
        confirm: Words(&["yes", "name"]),
        /// The most nodes that one plan may remove, not counting replacements.
        max_destroy: NODES,
        /// One line that is shown when the guardrail applies. Required.
        reason: Text,
    }

    MAINTENANCE("[maintenance]") {
        /// An IANA name, such as `Europe/Berlin`. Required.
        timezone: Text,
        /// The windows. At least one is required.
        window: List(&Table(&WINDOW)),
    }

    WINDOW("a maintenance window", "[[maintenance.window]]") {
        /// The days on which it opens, such as `sat` or `mon-fri`. Default: every day.
        days: Several(&Text),
        /// The local time at which it opens, such as `02:00` or `2am`. Required.
        at: Anything,
        /// How long it stays open, from 1m to 7d. Required.
        length: Duration,
        /// The kinds of change that it allows. Default: all.
        allow: Several(&Words(&["update", "restart", "stop", "remove", "replace", "destroy"])),
    }

    NOTIFY("[notify]") {
        /// A command to run on the driver's machine for each event.
        command: Command,
        /// An HTTP or HTTPS URL to post each event to, or a secret reference to one.
        url: Text,
        /// The events to report. Default: all.
        on: List(&Words(&[
            "hold", "rollback", "job-failed", "job-finished", "expired", "certificate", "problem",
        ])),
        /// A URL that the driver requests every minute, or a secret reference to one.
        heartbeat: Text,
    }

    BUDGET("[budget]") {
        /// The limit on the hourly price, in dollars.
        max_per_hour: TEXT_OR_NUMBER,
        /// The spend, in dollars, at which every group that rents machines expires.
        max_total: TEXT_OR_NUMBER,
    }

    RESTART_BUDGET("[restart_budget]") {
        /// The restarts allowed in any `window`. Required.
        attempts: Whole(1, 1_000),
        /// How long a restart counts, such as `10m`. Required.
        window: Period,
    }

    DEPLOY("[deploy]") {
        /// Undoes the whole release if one of its groups fails. Default: false.
        atomic: Flag,
        /// Refuses an older commit and another run's secrets, and lets `rollback` restore groups and routes. Default: false.
        strict: Flag,
    }

    ORPHANS("[orphans]") {
        /// How long listings must show an orphan before a driver destroys it. Default: never.
        destroy_after: Period,
    }

    RETENTION("[retention]") {
        /// Limits on the events in the journal.
        events: Table(&EVENTS),
        /// Limits on closed operations and their steps.
        operations: Table(&OPERATIONS),
        /// Limits on the driver's daily log files.
        logs: Table(&LOGS),
        /// Limits on the output of nodes.
        output: Table(&OUTPUT),
    }

    EVENTS("[retention.events]") {
        /// Older events are deleted. Default: 30d.
        max_age: Period,
        /// The most events to keep. Default: about three per node, and at least 280.
        max_rows: Whole(1, 1_000_000),
    }

    OPERATIONS("[retention.operations]") {
        /// Older operations are deleted. Default: 90d.
        max_age: Period,
        /// The most operations to keep. Default: 0.4 per node, and at least 48.
        max_rows: Whole(1, 1_000_000),
    }

    LOGS("[retention.logs]") {
        /// Older files are deleted. By default the last seven are kept.
        max_age: Period,
        /// The limit on all files together.
        max_size: Size,
    }

    OUTPUT("[retention.output]") {
        /// How long the output of an ended attempt is kept.
        max_age: Period,
        /// The limit on each output file. Default: the provider's `log_max_bytes`.
        max_size: Size,
    }

    SUPPLY("[supply]") {
        /// `digests` requires each image to be named by its digest. Default: `tags`.
        images: Words(&["tags", "digests"]),
        /// The signers to trust.
        signature: Table(&SIGNATURE),
        /// Requires a signed software bill of materials.
        sbom: Table(&SBOM),
        /// Requires a signed vulnerability report.
        vulnerabilities: Table(&VULNERABILITIES),
        /// Requires signed SLSA provenance.
        provenance: Table(&PROVENANCE),
    }

    SIGNATURE("[supply.signature]") {
        /// Files with public keys.
        keys: List(&Text),
        /// Keyless signers.
        identity: Several(&Table(&IDENTITY)),
        /// The number of different signers that must have signed. Default: 1.
        threshold: POSITIVE,
        /// Whether a key's signature must be in a transparency log. Default: true.
        transparency_log: Flag,
    }

    IDENTITY("[[supply.signature.identity]]") {
        /// The URL of the OIDC issuer. Required.
        issuer: Text,
        /// The signer's exact identity.
        subject: Text,
        /// A regular expression for the identity, in place of `subject`.
        subject_regexp: Text,
    }

    SBOM("[supply.sbom]") {
        /// The accepted formats. Default: both.
        formats: List(&Words(&["spdx", "cyclonedx"])),
    }

    VULNERABILITIES("[supply.vulnerabilities]") {
        /// The highest allowed severity. Required.
        max_severity: Words(&["none", "low", "medium", "high", "critical"]),
        /// The highest age of the report. Default: any.
        max_age: Duration,
        /// Vulnerabilities that are allowed for a time.
        exception: Several(&Table(&EXCEPTION)),
    }

    EXCEPTION("[[supply.vulnerabilities.exception]]") {
        /// The vulnerability's id in the report. Required.
        id: Text,
        /// The reason that it is allowed. Required.
        reason: Text,
        /// The date on which the exception no longer applies, in UTC. Required.
        expires: Anything,
    }

    PROVENANCE("[supply.provenance]") {
        /// The allowed builder ids. One without `@VERSION` allows every version. Required.
        builders: List(&Text),
    }
}
