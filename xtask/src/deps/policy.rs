//! The dependencies and licenses that the workspace allows.

/// The dependencies that one workspace crate may have. Dev-dependencies on libraries are free.
pub(super) struct CratePolicy {
    pub(super) name: &'static str,
    /// The workspace crates that it may depend on.
    pub(super) internal: &'static [&'static str],
    pub(super) libraries: Libraries,
}

pub(super) enum Libraries {
    /// Only these, and without their default features or `std`.
    Only(&'static [&'static str]),
    /// Any but these.
    Except(&'static [&'static str]),
}

const FRONT_END_AND_SQL: Libraries =
    Libraries::Except(&["anyhow", "clap", "crossterm", "ratatui", "rusqlite"]);

pub(super) const CRATES: [CratePolicy; 6] = [
    CratePolicy {
        name: "tui",
        internal: &["driver", "checkpoint", "executor", "reconciler-core"],
        libraries: Libraries::Except(&["rusqlite"]),
    },
    CratePolicy {
        name: "driver",
        internal: &["checkpoint", "executor", "reconciler-core"],
        libraries: FRONT_END_AND_SQL,
    },
    CratePolicy {
        name: "checkpoint",
        internal: &["reconciler-core"],
        libraries: Libraries::Except(&["anyhow", "axum", "clap", "ratatui", "tokio"]),
    },
    CratePolicy { name: "executor", internal: &["reconciler-core"], libraries: FRONT_END_AND_SQL },
    CratePolicy {
        name: "reconciler-core",
        internal: &[],
        libraries: Libraries::Only(&["hex", "serde", "sha2", "thiserror", "triomphe"]),
    },
    CratePolicy { name: "xtask", internal: &[], libraries: Libraries::Except(&[]) },
];

/// Permissive licenses only.
pub(super) const LICENSES: [&str; 12] = [
    "0BSD",
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "CC0-1.0",
    "ISC",
    "MIT",
    "Unicode-3.0",
    "Unlicense",
    "Zlib",
];
