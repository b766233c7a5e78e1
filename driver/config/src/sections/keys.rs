//! The keys that each table allows, and hints for unknown keys.

use crate::diagnostics::{
    foreign_keys,
    suggest::{listed, nearest},
};

/// The schema of one table.
#[derive(Debug)]
pub(crate) struct TableSchema {
    /// The table's name in error messages.
    pub(crate) what: &'static str,
    /// The table's header, for hints.
    pub(crate) header: &'static str,
    pub(crate) keys: &'static [&'static str],
}

pub(crate) const ROOT: TableSchema = TableSchema {
    what: "the top-level table",
    header: "the top-level table",
    keys: &[
        "version",
        "run",
        "uuid",
        "env_file",
        "compose_project",
        "credentials",
        "placeholders",
        "on_edit",
        "confirm",
        "parallelism",
        "agent",
        "driver",
        "provider",
        "template",
        "group",
        "guardrail",
        "maintenance",
        "notify",
        "budget",
        "volume",
        "network",
        "service",
        "ingress",
        "dns",
        "orphans",
        "supply",
        "restart_budget",
        "retention",
        "store",
    ],
};
pub(crate) const AGENT: TableSchema =
    TableSchema { what: "[agent]", header: "[agent]", keys: &["listen", "address"] };
pub(crate) const STORE: TableSchema = TableSchema {
    what: "[store]",
    header: "[store]",
    keys: &[
        "kind",
        "endpoints",
        "prefix",
        "lease",
        "ca",
        "cert",
        "key",
        "user",
        "password",
        "compact",
        "encryption_key",
    ],
};
pub(crate) const GUARDRAIL: TableSchema = TableSchema {
    what: "a guardrail",
    header: "[[guardrail]]",
    keys: &["group", "deny", "confirm", "max_destroy", "reason"],
};
pub(crate) const GROUP: TableSchema = TableSchema {
    what: "a group",
    header: "[group.NAME]",
    keys: &[
        "extends",
        "count",
        "autoscale",
        "role",
        "provider",
        "providers",
        "placement",
        "kind",
        "after",
        "power",
        "ttl",
        "priority",
        "schedule",
        "timezone",
        "overlap",
        "time_limit",
        "together",
        "outputs",
        "release_after",
        "shape",
        "boot",
        "join",
        "policy",
        "kubernetes",
        "vast",
    ],
};
pub(crate) const SHAPE: TableSchema = TableSchema {
    what: "`shape`",
    header: "[group.NAME.shape]",
    keys: &[
        "image",
        "build",
        "platform",
        "cpus",
        "memory",
        "disk",
        "gpus",
        "labels",
        "on_new_image",
    ],
};
pub(crate) const BUILD: TableSchema = TableSchema {
    what: "`build`",
    header: "[group.NAME.shape.build]",
    keys: &["context", "dockerfile", "target", "args", "secrets", "push"],
};
pub(crate) const BOOT: TableSchema = TableSchema {
    what: "`boot`",
    header: "[group.NAME.boot]",
    keys: &[
        "command",
        "env",
        "env_file",
        "secret_env",
        "files",
        "source",
        "setup",
        "workdir",
        "ports",
        "verify",
        "settle",
        "stop_grace",
        "stop_signal",
        "stop_target",
        "stdin",
        "user",
        "volumes",
        "networks",
        "mounts",
        "entrypoint",
        "healthcheck",
        "hostname",
        "cap_add",
        "cap_drop",
        "privileged",
        "devices",
        "sysctls",
        "ulimits",
        "shm_size",
        "secret_files",
        "read_only",
        "init",
        "tty",
        "extra_hosts",
        "dns",
        "security_opt",
        "group_add",
        "runtime",
        "logging",
        "configs",
    ],
};
pub(crate) const CAPACITY: TableSchema = TableSchema {
    what: "`capacity`",
    header: "[provider.NAME.capacity]",
    keys: &["nodes", "cpus", "memory", "gpus"],
};
pub(crate) const VERIFY: TableSchema = TableSchema {
    what: "a verify command",
    header: "an entry of `verify` in [group.NAME.boot]",
    keys: &["command", "timeout"],
};
pub(crate) const JOIN: TableSchema =
    TableSchema { what: "`join`", header: "[group.NAME.join]", keys: &["mode"] };
pub(crate) const POLICY: TableSchema = TableSchema {
    what: "`policy`",
    header: "[group.NAME.policy]",
    keys: &["stable", "max_lost_per_pass", "restart", "timeouts", "update", "hooks", "probes"],
};
pub(crate) const RESTART: TableSchema = TableSchema {
    what: "`policy.restart`",
    header: "[group.NAME.policy.restart]",
    keys: &["when", "attempts", "initial", "cap", "jitter"],
};
pub(crate) const TIMEOUTS: TableSchema = TableSchema {
    what: "`policy.timeouts`",
    header: "[group.NAME.policy.timeouts]",
    keys: &["create", "endpoint", "bootstrap", "cancel", "destroy"],
};

pub(crate) const UPDATE: TableSchema = TableSchema {
    what: "`policy.update`",
    header: "[group.NAME.policy.update]",
    keys: &[
        "mode",
        "max_surge",
        "max_unavailable",
        "progress_deadline",
        "observation",
        "on_failure",
        "canary",
    ],
};

pub(crate) const HOOKS: TableSchema = TableSchema {
    what: "`policy.hooks`",
    header: "[group.NAME.policy.hooks]",
    keys: &["pre_start", "post_start", "pre_stop", "post_stop"],
};
pub(crate) const HOOK: TableSchema = TableSchema {
    what: "a hook",
    header: "an entry of [group.NAME.policy.hooks]",
    keys: &["command", "timeout"],
};

pub(crate) const PROBES: TableSchema = TableSchema {
    what: "`policy.probes`",
    header: "[group.NAME.policy.probes]",
    keys: &["startup", "liveness", "readiness", "liveness_restarts", "liveness_window"],
};
pub(crate) const PROBE: TableSchema = TableSchema {
    what: "a probe",
    header: "an entry of [group.NAME.policy.probes]",
    keys: &[
        "exec",
        "http",
        "tcp",
        "port",
        "host",
        "scheme",
        "headers",
        "statuses",
        "initial_delay",
        "interval",
        "timeout",
        "successes",
        "failures",
    ],
};

const TABLES: [&TableSchema; 16] = [
    &ROOT, &AGENT, &GROUP, &SHAPE, &BOOT, &VERIFY, &JOIN, &POLICY, &RESTART, &TIMEOUTS, &UPDATE,
    &HOOKS, &HOOK, &PROBES, &PROBE, &GUARDRAIL,
];

/// Returns true if any table allows `key`.
pub(crate) fn is_known(key: &str) -> bool {
    TABLES.iter().any(|schema| schema.keys.contains(&key))
}

/// Returns a hint for `key`, which `schema` does not allow.
pub(crate) fn advice(schema: &TableSchema, key: &str) -> String {
    if let Some(ours) = foreign_keys::advice(schema.header, key) {
        return ours.to_owned();
    }
    if let Some(near) = nearest(key, schema.keys.iter().copied()) {
        return format!("did you mean `{near}`?");
    }
    if let Some(home) = TABLES.iter().find(|other| other.keys.contains(&key)) {
        return format!("`{key}` belongs in {}", home.header);
    }
    format!("expected one of {}", listed(schema.keys.iter().copied()))
}
