//! Hints for keys that people know from Compose, Kubernetes, process supervisors and reverse proxies.

const TOP: &str = "the top-level table";
const IN_GROUP: &str = "[group.NAME";
const SERVICE: &str = "[service.NAME]";
const DOMAINS: &str = "write `domains = [\"example.com\"]` in [service.NAME]";

/// The start of the headers under which a hint applies, the foreign keys, and the hint.
const HINTS: &[(&str, &[&str], &str)] = &[
    (
        TOP,
        &["services", "processes", "programs", "apps"],
        "declare each as [group.NAME]; `levelhead import` converts a Compose file or a Procfile",
    ),
    (TOP, &["name", "project", "app"], "name the run with `run = \"NAME\"`"),
    (
        TOP,
        &["secrets"],
        "refer to a secret where it is used: `boot.secret_env = { TOKEN = \"file:PATH\" }`",
    ),
    ("", &["replicas", "scale", "instances", "numprocs"], "write `count = 3` in [group.NAME]"),
    (
        "",
        &["depends_on", "depends", "requires", "needs"],
        "write `after = { db = \"ready\" }` in [group.NAME]",
    ),
    ("", &["environment"], "write `env = { NAME = \"value\" }` in [group.NAME.boot]"),
    (
        IN_GROUP,
        &["cmd", "args", "run", "script"],
        "write `command = \"PROGRAM ARG\"` in [group.NAME.boot]",
    ),
    (
        IN_GROUP,
        &["working_dir", "workingDir", "cwd", "directory"],
        "write `workdir = \"PATH\"` in [group.NAME.boot]",
    ),
    (IN_GROUP, &["expose"], "write `ports = { http = 80 }` in [group.NAME.boot]"),
    (
        IN_GROUP,
        &["readinessProbe", "livenessProbe", "health_check", "health"],
        "write `readiness = { http = \"/healthz\" }` or `liveness = …` in [group.NAME.policy.probes]",
    ),
    (
        IN_GROUP,
        &["mem_limit", "resources", "limits"],
        "write `memory = \"512M\"` and `cpus = 0.5` in [group.NAME.shape]",
    ),
    (
        IN_GROUP,
        &["deploy"],
        "write `count` in [group.NAME], limits in [group.NAME.shape] and `max_surge` in [group.NAME.policy.update]",
    ),
    (
        IN_GROUP,
        &["build"],
        "build the image with `docker build -t NAME .`, and write `image = \"NAME\"` in [group.NAME.shape]",
    ),
    (IN_GROUP, &["stop_grace_period"], "write `stop_grace = \"30s\"` in [group.NAME.boot]"),
    (IN_GROUP, &["stdin_open"], "write `stdin = \"open\"` in [group.NAME.boot]"),
    (IN_GROUP, &["secrets"], "write `secret_env = { TOKEN = \"file:PATH\" }` in [group.NAME.boot]"),
    (
        IN_GROUP,
        &["container_name", "links"],
        "remove it: containers reach each other by the names of their groups",
    ),
    (
        "[group.NAME]",
        &["restart", "autorestart"],
        "remove it: a service is always restarted, and `kind = \"job\"` runs once",
    ),
    (IN_GROUP, &["domain", "domains"], DOMAINS),
    (SERVICE, &["host", "hosts", "hostname", "server_name"], DOMAINS),
    ("[ingress]", &["domain", "domains", "rules"], DOMAINS),
    (TOP, &["proxy", "domain", "domains"], DOMAINS),
    (
        SERVICE,
        &["ssl", "https"],
        "remove it: `domains` get HTTPS unless `tls = false`, and `tls = { cert, key }` takes your own certificate",
    ),
    (SERVICE, &["path_prefix", "prefix", "location"], "write `path = \"/api\"`"),
    ("[ingress]", &["email"], "write `acme.email = \"you@your-domain.com\"`"),
];

/// Our way to say `key`, which the table with this header does not allow.
pub(crate) fn advice(header: &str, key: &str) -> Option<&'static str> {
    let applies =
        |(under, keys, _): &&(&str, &[&str], _)| header.starts_with(under) && keys.contains(&key);
    HINTS.iter().find(applies).map(|(.., hint)| *hint)
}
