//! The dependencies that the workspace allows.
//!
//! Each crate's first doc comment lists the workspace crates that it may depend on. The rules here
//! hold whatever those lists say.

/// The start of that list. Names follow in backticks, up to the end of the paragraph.
pub(super) const LIST_PREFIX: &str = "May depend on:";
/// The start of the first line of a nested crate.
pub(super) const INTERNAL_PREFIX: &str = "//! Internal: ";

/// Crates that must not reach certain others, even through further crates.
pub(super) struct Barrier {
    /// Prefixes of package names.
    pub(super) from: &'static [&'static str],
    pub(super) to: &'static [&'static str],
    pub(super) reason: &'static str,
}

const PROVIDERS: &[&str] = &[
    "executor-docker",
    "executor-exec",
    "executor-kubernetes",
    "executor-process",
    "executor-ssh",
    "executor-vast",
];

const LOOP_CRATES: &[&str] = &[
    "driver-controller",
    "driver-event-loop",
    "driver-mailbox",
    "driver-operations",
    "driver-planner",
    "driver-work",
];

pub(super) const BARRIERS: [Barrier; 8] = [
    Barrier {
        from: &["checkpoint", "executor"],
        to: &["reconciler-placement"],
        reason: "an edit to a rule must not rebuild the journal or the providers",
    },
    Barrier {
        from: &["driver", "tui-", "executor-agent", "executor-dispatch", "executor-remote"],
        to: PROVIDERS,
        reason: "an edit to a provider must not rebuild the driver or the front ends",
    },
    Barrier {
        // An SSH host runs the `process` and `docker` providers, so `executor-ssh` is not listed.
        from: &[
            "executor-docker",
            "executor-exec",
            "executor-kubernetes",
            "executor-process",
            "executor-vast",
        ],
        to: PROVIDERS,
        reason: "providers share code through `executor-kit`, `executor-os` and `executor-remote`",
    },
    Barrier {
        from: &["executor"],
        to: &["checkpoint", "checkpoint-journal"],
        reason: "effects reach the journal only through the driver",
    },
    Barrier {
        from: &["tui-console", "tui-kit", "tui-model", "tui-text", "tui-view"],
        to: &[
            "driver-api",
            "driver-backend",
            "driver-controller",
            "driver-operations",
            "driver-runtime",
        ],
        reason: "the console reaches a driver only through `driver-protocol`",
    },
    Barrier {
        from: &["driver"],
        // Every other crate of the front ends reaches one of these.
        to: &["tui-kit", "tui-session", "tui-text"],
        reason: "the driver reaches a front end only through traits",
    },
    Barrier {
        from: &["driver-event-loop"],
        to: &[
            "driver-api",
            "driver-client",
            "driver-data",
            "driver-doctor",
            "driver-gateway",
            "driver-hosts",
            "driver-jobs",
            "driver-notify",
            "driver-traces",
            "executor-gateway",
        ],
        reason: "the event loop knows no feature; register it in driver/runtime/src/wiring.rs",
    },
    Barrier {
        from: &["checkpoint"],
        to: &["executor-plugin", "executor-util"],
        reason: "the journal stores only the core's types",
    },
];

pub(super) enum Libraries {
    /// Only these, and without their default features or `std`.
    Only(&'static [&'static str]),
    /// Any but these.
    Except(&'static [&'static str]),
}

/// The libraries that `package` may depend on. Dev-dependencies are free.
pub(super) fn libraries(package: &str) -> Libraries {
    match package.split('-').next() {
        Some("reconciler") => Libraries::Only(&["hex", "serde", "sha2", "thiserror", "triomphe"]),
        Some("checkpoint") => Libraries::Except(&["anyhow", "axum", "clap", "ratatui", "tokio"]),
        Some("tui") => Libraries::Except(&["rusqlite"]),
        Some("xtask") => Libraries::Except(&[]),
        // The event loop and the crates that make up its state leave HTTP and traces to the features.
        _ if LOOP_CRATES.contains(&package) => Libraries::Except(&[
            "anyhow",
            "axum",
            "clap",
            "crossterm",
            "hyper",
            "hyper-util",
            "opentelemetry",
            "opentelemetry-otlp",
            "opentelemetry_sdk",
            "ratatui",
            "reqwest",
            "rusqlite",
            "ureq",
        ]),
        // It copies the databases of jobs.
        _ if package == "executor-results" => Libraries::Except(&["anyhow", "clap", "tokio"]),
        _ => Libraries::Except(&["anyhow", "clap", "crossterm", "ratatui", "rusqlite"]),
    }
}
