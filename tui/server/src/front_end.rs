//! The output and the open run, on either machine.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use checkpoint::{local::paths::StatePaths, sqlite::maintenance::backup::BackupError};
use driver_config::{Inputs, Loaded, Resolved};
use driver_controller::{Options, StartMode};
use driver_protocol::{Edit, history::Undeployed};
use driver_sections::ProviderRegistry;
use driver_server::{
    Outcome, failure,
    front_end::{Control, FrontEnd, Intent, OpenRun, Pending},
};
use executor_plugin::{Stage, StageSink};
use executor_util::mutex::locked;
use reconciler_core::{
    desired::ClusterShape,
    hazard::{Allowed, Hazard},
};
use tui_session::{
    args::global::Global,
    context::Context,
    output::{exit::Failure, print},
};
use tui_systemd::standing;

/// The time between two lines of progress.
const REPORT_PERIOD: Duration = Duration::from_secs(2);

/// The parsed command line. `Side` has what only the checkout or only the server needs.
#[derive(Clone)]
pub(crate) struct Cli<Side> {
    pub(crate) global: Global,
    pub(crate) catalogue: ProviderRegistry,
    pub(crate) side: Side,
}

impl<Side> FrontEnd for Cli<Side> {
    fn note(&self, line: &str) {
        print::note(line);
    }

    fn progress(&self, subject: &'static str) -> StageSink {
        let last = Mutex::new(Instant::now());
        Arc::new(move |stage| {
            let Stage::Sending { done, total } = stage else { return };
            let mut last = locked(&last);
            if last.elapsed() >= REPORT_PERIOD {
                *last = Instant::now();
                print::note(format!(
                    "sent {} of {} MB of {subject}",
                    done / 1_000_000,
                    total / 1_000_000
                ));
            }
        })
    }
}

pub(crate) struct Opened(pub(crate) Context);

impl OpenRun for Opened {
    fn paths(&self) -> &StatePaths {
        &self.0.paths
    }

    fn base_dir(&self) -> PathBuf {
        self.0.base_dir()
    }

    fn loaded(&self) -> &Loaded {
        &self.0.loaded
    }

    fn resolved(&self) -> Option<&Resolved> {
        self.0.config.resolved.as_ref()
    }

    fn inputs(&self) -> &Inputs {
        &self.0.config.inputs
    }

    fn allowed(&self) -> Allowed {
        Hazard::ALL.into_iter().filter(|hazard| self.0.config.allows(*hazard)).collect()
    }

    fn is_in_etcd(&self) -> bool {
        self.0.is_in_etcd()
    }

    fn applied(&self) -> Option<&ClusterShape> {
        self.0.config.applied()
    }

    fn options(&self) -> Options {
        self.0.options(StartMode::Waiting, Duration::ZERO)
    }

    fn render(&self) -> Outcome<String> {
        let Some(source) = &self.0.config.source else { return Ok(String::new()) };
        Ok(driver_config::render(source, self.inputs(), &self.0.catalogue)
            .map_err(Failure::from)?)
    }

    fn release(&self, intent: Intent<'_>) -> Outcome<Option<Box<ClusterShape>>> {
        let intent = match intent {
            Intent::Plan => tui_release::Intent::Plan,
            Intent::Deploy { message } => {
                tui_session::output::deploy_text::announce(&self.0);
                tui_release::Intent::Deploy { message }
            }
        };
        let Edit::File { shape, .. } = tui_release::file_edit(&self.0, intent)? else {
            return Ok(None);
        };
        Ok(Some(shape))
    }

    fn undeployed(&self) -> Vec<Undeployed> {
        tui_release::undeployed(&self.0)
    }

    fn migrate_journal(&self) -> Outcome {
        self.0.migrate_journal()?;
        Ok(())
    }

    fn backup_failure(&self, error: BackupError) -> failure::Failure {
        Failure::from(error).into()
    }

    fn is_driven(&self) -> Outcome<bool> {
        Ok(self.0.is_driven()?)
    }

    fn has_driver(&self) -> Outcome<bool> {
        Ok(self.0.has_driver()?)
    }

    fn control(&self, control: Control) -> Pending<'_, ()> {
        Box::pin(async move {
            match control {
                Control::Keep => standing::keep(&self.0, false).await?,
                Control::KeepAfterDeploy => standing::keep(&self.0, true).await?,
                Control::Stop => standing::stop(&self.0).await?,
                Control::Retire => standing::retire(&self.0).await?,
                Control::ReplaceBinary => standing::replace_binary(&self.0).await?,
            }
            Ok(())
        })
    }

    fn is_upgrade_due(&self) -> Pending<'_, bool> {
        Box::pin(async move { Ok(standing::is_upgrade_due(&self.0).await?) })
    }

    fn add_host_binaries(&self) {
        tui_systemd::add_host_binaries(&self.0);
    }
}
