//! The built-in providers.

/// The `docker` provider, which runs nodes as containers on a Docker Engine.
#[cfg(feature = "docker")]
pub mod docker {
    pub use executor_docker::DockerFactory;
}

/// The `exec` provider, which calls a user-supplied program once per request with JSON on stdin and
/// stdout.
pub mod exec {
    pub use executor_exec::ExecFactory;
}

/// The provider `kubernetes`: each node is a bare Pod in one namespace.
#[cfg(feature = "kubernetes")]
pub mod kubernetes {
    pub use executor_kubernetes::KubernetesFactory;
}

/// The `process` provider, which runs nodes as local processes.
pub mod process {
    pub use executor_process::{ProcessFactory, ProcessProvider};
}

/// Runs nodes on other machines, through SSH.
pub mod ssh {
    pub use executor_ssh::SshFactory;
}

/// The provider `vast`, which rents GPU machines on Vast.ai and runs workloads on them over SSH.
#[cfg(feature = "vast")]
pub mod vast {
    pub use executor_vast::VastFactory;
}
