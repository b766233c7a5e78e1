//! The command line of `cargo xtask`.

use clap::{Parser, Subcommand};

/// Development tasks. Each prints the commands that it runs.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run the checks and tests, and print the time of each step and the slowest tests
    Ci {
        /// Fail on a retry, and also run rustdoc, the test of determinism, an edit of every key, the
        /// tests of the portable back end, and all 256 fixed seeds of the simulator
        #[arg(long)]
        full: bool,
        /// Run one machine's share: `lint`, `build`, or a partition such as `1/4` of what `build` wrote
        #[arg(long, conflicts_with = "full")]
        part: Option<crate::ci::Part>,
    },
    /// Run all tests, including the simulator's, and list the skipped ones
    Test {
        /// Link statically, as `dist` does; the tests of agents in containers need this
        #[arg(long = "static")]
        link_static: bool,
        /// Run only the tests that need no root, no outside program and little time
        #[arg(long, conflicts_with = "args")]
        quick: bool,
        /// A crate, to run only its tests; then arguments for the runner, such as part of a test name
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Run seeded sequences of user actions against the binary, and judge them from outside
    Walk(crate::walk::Args),
    /// Check file sizes, layout and the architecture rules that the compiler cannot check
    Tidy,
    /// Check the dependencies between crates, and on libraries
    Deps,
    /// Build the packages, the install script and their checksums in target/packages, and try them
    Dist(crate::dist::Args),
    /// Run one benchmark, or all of them
    Bench {
        /// core, journal, loop, processes, docker, console, service, https, logs, ssh, deploy, peers, outputs, inputs, move, rented, kubernetes or etcd
        name: Option<String>,
        /// The levelhead binary that `service` and the benchmarks listed after it measure [default: a new release build]
        #[arg(long, value_name = "PATH")]
        binary: Option<std::path::PathBuf>,
        /// Count the instructions of `core` with callgrind, and fail if a count exceeds its limit
        #[arg(long, requires = "name")]
        counts: bool,
        /// No effect: --counts always needs valgrind
        #[arg(long, requires = "counts", hide = true)]
        demand: bool,
    },
    /// Run cargo-mutants on the core, to find code that no test checks
    Mutants {
        /// Files to mutate, such as reconciler-core/value/src/time.rs [default: the whole core]
        files: Vec<String>,
    },
    /// Run the core's property tests with many new random cases
    Fuzz {
        /// Cases per property
        #[arg(long, default_value_t = 10_000)]
        cases: u32,
        /// Parts of test names [default: all tests]
        names: Vec<String>,
    },
    /// Run the process provider's tests, the kill sweep and the tutorials with the portable back end
    Posix,
    /// Run clippy for Apple silicon, from Linux
    Mac {
        /// Link the binary instead, against stubs of Apple's frameworks
        #[arg(long)]
        link: bool,
    },
    /// Compare the public Rust API with each release
    ///
    /// This compiles the lists of public items in `tui/tests/released_api`.
    Semver,
    /// Start runs with the last release, and check that this build adopts them
    Upgrade(crate::released::UpgradeArgs),
    /// Run all tests of the Kubernetes provider, including the slow faults; needs root
    Kubernetes,
    /// Install units under a real systemd, reboot, and check the order of the stops; needs root and mmdebstrap
    Systemd {
        /// Use qemu instead of a container; it is slow, and also checks limits and containers
        #[arg(long)]
        vm: bool,
        /// A static levelhead binary [default: a new build]
        #[arg(long, value_name = "PATH")]
        binary: Option<std::path::PathBuf>,
    },
    /// Kill a qemu guest during deploys, backups and restores, and check what its disk keeps; needs root
    PowerCuts {
        #[arg(default_value_t = 30)]
        cuts: u32,
        #[arg(long, default_value_t = 1)]
        seed: u32,
        /// A levelhead binary [default: a new build]
        #[arg(long, value_name = "PATH")]
        binary: Option<std::path::PathBuf>,
    },
    /// Run examples/demo.sh: the console on a temporary run, slowed down
    Demo,
    /// Record the console on the shop example, as the README's animated image
    Screenshot(crate::screenshot::Args),
    /// Run the simulator until an invariant fails
    Sim {
        /// Number of seeds to try
        #[arg(long, default_value_t = 256, conflicts_with = "seed")]
        seeds: u64,
        /// Run only this seed
        #[arg(long)]
        seed: Option<u64>,
        /// Run the seeds from 0 on instead of new ones; the tests run 64 of the first 256
        #[arg(long, conflicts_with = "seed")]
        fixed: bool,
    },
    /// Run a saved simulator scenario and print its trace
    Replay {
        /// The scenario file
        file: String,
    },
    /// Check that the official `vastai` client can use the mock of Vast.ai; needs root
    VastCli,
    /// Start two drivers on one run at once, many times
    Race {
        /// Number of rounds
        #[arg(long, default_value_t = 50)]
        rounds: u32,
    },
    /// Train with `torchrun`, Hugging Face's Trainer and Lightning, with preemptions; needs root
    Torch,
    /// Kill the driver during up, update and down on each remote provider; needs root
    Kills {
        /// Number of kills for each provider
        #[arg(long, default_value_t = 100)]
        kills: u32,
    },
    /// Lose each of three servers in turn, recover by the site tutorial, and let them return
    Drill,
    /// Deploy a site to an ARM guest under qemu beside an x86-64 host, with the driver on each; needs root
    Arm(crate::arm::Args),
    /// Kill, pause and partition three drivers and their etcd while the fleet changes
    Failovers {
        /// Number of faults
        #[arg(default_value_t = 200)]
        faults: u32,
        /// Chooses the faults [default: a new one]
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill the driver with SIGKILL at many points, and check each recovery
    Sweep {
        /// Number of kill points
        #[arg(long, default_value_t = 200)]
        points: u32,
    },
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::{Cli, Verb};

    #[test]
    fn command_line_is_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn runner_arguments_pass_through() {
        let cli = Cli::parse_from(["xtask", "test", "--static", "-p", "driver", "--no-capture"]);
        let Verb::Test { link_static: true, args, .. } = cli.verb else { panic!("{cli:?}") };
        assert_eq!(args, ["-p", "driver", "--no-capture"]);
    }
}
