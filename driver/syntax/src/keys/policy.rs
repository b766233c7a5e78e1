//! The keys of a group's `policy`.

use super::{
    Field::{Policy, Settings},
    Type::{Command, Duration, Either, Map, Several, Table, Text, Whole, Words},
    field::{self, amount, duration, number, text},
    table::{NODES, PORT, POSITIVE, TEXT_OR_NUMBER, tables},
};

tables! {
    POLICY("`policy`", "[group.NAME.policy]") {
        /// How long a node must be ready before its failure count is reset. Default: 10s.
        stable("0.1.0", Plain, Restored, ALL): Duration => Policy(|policy| duration(policy.stable)),
        /// The threshold for mass failures. Default: a fifth of the group, and at least 1.
        max_lost_per_pass("0.1.0", Plain, Restored, ALL): POSITIVE
            => Policy(|policy| number(policy.max_lost_per_pass?)),
        /// When and how soon a node is restarted.
        restart("0.1.0", Plain, Restored, ALL): Table(&RESTART),
        /// The time limits of provider calls.
        timeouts("0.1.0", Plain, Restored, ALL): Table(&TIMEOUTS),
        /// How nodes are replaced when the group changes.
        update("0.1.0", Plain, Restored, ALL): Table(&UPDATE),
        /// Commands that run around each start and stop.
        hooks("0.1.0", Plain, Restored, EXEC_OPTION): Table(&HOOKS),
        /// Checks of the nodes' health.
        probes("0.1.0", Plain, Restored, ALL): Table(&PROBES),
    }

    RESTART("`policy.restart`", "[group.NAME.policy.restart]") {
        /// The exits that cause a restart. Default: `always`, or none for a job without `outputs.every`.
        when("0.1.2", Plain, Restored, ALL): Words(&["always", "failure", "never"]),
        /// Failures in a row, or in one run of a job, before a crash loop. Default: 5, but the first crash of a job without `outputs.every` is final.
        attempts("0.1.0", Plain, Restored, ALL): Whole(1, 1_000),
        /// The first retry delay. Default: 1s.
        initial("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.restart.initial)),
        /// The longest retry delay. Default: 60s.
        cap("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.restart.cap)),
        /// Shortens each delay by up to this percentage. Default: 20.
        jitter("0.1.0", Plain, Restored, ALL): Whole(0, 50)
            => Policy(|policy| number(policy.restart.jitter_percent)),
    }

    TIMEOUTS("`policy.timeouts`", "[group.NAME.policy.timeouts]") {
        /// The time to create a lease. Default: 2m.
        create("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.timeouts.create)),
        /// The time to get its address. Default: 5m.
        endpoint("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.timeouts.endpoint)),
        /// The time to start and join. Default: 5m.
        bootstrap("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.timeouts.bootstrap)),
        /// The time to stop, which must exceed `stop_grace`. Default: 2m.
        cancel("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.timeouts.cancel)),
        /// The time to destroy a lease. Default: 2m.
        destroy("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.timeouts.destroy)),
    }

    UPDATE("`policy.update`", "[group.NAME.policy.update]") {
        /// `recreate` removes all old nodes before it creates new ones. Default: `rolling`.
        mode("0.1.0", Plain, Restored, ALL): Words(&["rolling", "recreate"])
            => Policy(field::update_mode),
        /// Nodes allowed above `count`, such as 1 or `25%`. Default: 0, usually 1 for a web server.
        max_surge("0.1.0", Plain, Restored, ALL): Either(&[NODES, Text])
            => Policy(|policy| amount(policy.update.max_surge)),
        /// Nodes allowed to be unavailable, such as 1 or `25%`. Default: 1, or 0 with surge.
        max_unavailable("0.1.0", Plain, Restored, ALL): Either(&[NODES, Text])
            => Policy(|policy| amount(policy.update.max_unavailable)),
        /// The update fails if no further node becomes ready in this time. Default: 5m.
        progress_deadline("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.update.progress_deadline)),
        /// How long a new node must be ready before the update moves on.
        observation("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.update.observation)),
        /// `hold` stops a failed update where it is. Default: `rollback`.
        on_failure("0.1.0", Plain, Restored, ALL): Words(&["rollback", "hold"])
            => Policy(field::on_failure),
        /// The number of new nodes after which the update pauses.
        canary("0.1.2", Plain, Restored, ALL): NODES
            => Settings(|settings| number(settings.canary?)),
        /// Fails the update if new nodes fail this many more requests. Default: `5%` behind `domains`.
        max_errors("0.1.3", Plain, Restored, REQUESTS): Text
            => Settings(|settings| text(settings.max_errors?)),
        /// How long after an update a URL that no longer works rolls its release back.
        judge_for("0.1.4", Plain, Restored, REQUESTS): Duration
            => Settings(|settings| duration(settings.judge_for?)),
    }

    HOOKS("`policy.hooks`", "[group.NAME.policy.hooks]") {
        /// Runs before `verify` and the command.
        pre_start("0.1.0", Plain, Restored, ALL): Table(&HOOK),
        /// Runs once the command runs, before the node joins.
        post_start("0.1.0", Plain, Restored, ALL): Table(&HOOK),
        /// Runs before the stop signal.
        pre_stop("0.1.0", Plain, Restored, ALL): Table(&HOOK),
        /// Runs after Levelhead has stopped the command.
        post_stop("0.1.0", Plain, Restored, ALL): Table(&HOOK),
    }

    HOOK("a hook", "an entry of [group.NAME.policy.hooks]") {
        /// The command. It has the node's environment, directory and ports. Required.
        command("0.1.0", Applied, Restored, ALL): Command,
        /// Its time limit, at most 1h. Default: 30s.
        timeout("0.1.0", Plain, Restored, ALL): Duration,
    }

    PROBES("`policy.probes`", "[group.NAME.policy.probes]") {
        /// Runs until it passes, before the other probes. If it fails, the attempt fails.
        startup("0.1.0", Plain, Restored, ALL): Table(&PROBE),
        /// If it fails, the node is replaced.
        liveness("0.1.0", Plain, Restored, ALL): Table(&PROBE),
        /// While it fails, the node is not ready.
        readiness("0.1.0", Plain, Restored, ALL): Table(&PROBE),
        /// The liveness replacements allowed per slot and window. Default: 3.
        liveness_restarts("0.1.0", Plain, Restored, ALL): Whole(0, 100)
            => Policy(|policy| number(policy.probes.budget.restarts)),
        /// How long a liveness replacement counts. Default: 5m.
        liveness_window("0.1.0", Plain, Restored, ALL): Duration
            => Policy(|policy| duration(policy.probes.budget.window)),
    }

    PROBE("a probe", "an entry of [group.NAME.policy.probes]") {
        /// A command that passes with status 0. Set one of `exec`, `http` and `tcp`.
        exec("0.1.0", Applied, Restored, EXEC_OPTION): Command,
        /// The path of a GET request, starting with `/`.
        http("0.1.0", Applied, Restored, ALL): Text,
        /// The name or number of a port that must accept a connection.
        tcp("0.1.0", Applied, Restored, ALL): PORT,
        /// The name or number of the port for `http`. Default: the only port.
        port("0.1.0", Applied, Restored, ALL): PORT,
        /// An IP address or `localhost`; for `http`, also a virtual host.
        host("0.1.1", Applied, Restored, ALL): Text,
        /// `https` does not verify the certificate. Default: `http`.
        scheme("0.1.1", Plain, Restored, ALL): Words(&["http", "https", "HTTP", "HTTPS"]),
        /// HTTP request headers. Write a credential as `{secret:NAME}`.
        headers("0.1.1", Applied, Restored, ALL): Map(&Text),
        /// The passing HTTP statuses, such as `["200-399", 401]`. Default: 200-299.
        statuses("0.1.1", Plain, Restored, ALL): Several(&TEXT_OR_NUMBER),
        /// The delay after the start, or after `startup` has passed. Default: 0s.
        initial_delay("0.1.0", Plain, Restored, ALL): Duration,
        /// The time between tries. Default: 10s.
        interval("0.1.0", Plain, Restored, ALL): Duration,
        /// The time limit of one try. Default: 3s.
        timeout("0.1.0", Plain, Restored, ALL): Duration,
        /// The consecutive results needed to pass. Default: 1.
        successes("0.1.0", Plain, Restored, ALL): Whole(1, 100),
        /// The consecutive results needed to fail. Default: 3.
        failures("0.1.0", Plain, Restored, ALL): Whole(1, 100),
    }
}
