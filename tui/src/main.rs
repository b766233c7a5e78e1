//! The `levelhead` binary: registers the built-in providers and runs the command line.

use std::{process::ExitCode, sync::Arc};

use driver::config::ProviderRegistry;
use executor::provider::{exec::ExecFactory, process::ProcessFactory};

fn main() -> ExitCode {
    executor::run_if_daemon();
    let catalogue = ProviderRegistry::new([
        Arc::new(ProcessFactory) as Arc<dyn executor::plugin::ProviderFactory>,
        Arc::new(ExecFactory),
        Arc::new(executor::provider::ssh::SshFactory),
        #[cfg(feature = "docker")]
        Arc::new(executor::provider::docker::DockerFactory),
        #[cfg(feature = "kubernetes")]
        Arc::new(executor::provider::kubernetes::KubernetesFactory),
        #[cfg(feature = "vast")]
        Arc::new(executor::provider::vast::VastFactory),
    ]);
    tui::cli::main(&catalogue)
}
