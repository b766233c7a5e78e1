//! `levelhead serve-driver`, which answers one checkout.

use std::path::Path;

use checkpoint::local::paths::StatePaths;
use driver_sections::ProviderRegistry;
use driver_server::{
    Hello, Outcome,
    front_end::{self, ServerFrontEnd},
};
use reconciler_core::id::{RunName, Uuid};
use tracing::subscriber::DefaultGuard;
use tui_session::{
    args::global::Global,
    background::claim,
    context::Context,
    known_runs::new_uuid,
    logging,
    output::{
        exit::{Exit, Failure},
        print,
    },
    remote_command::{self, Typed},
};

use crate::front_end::{Cli, Opened};

#[derive(Default)]
struct OnServer {
    typed: Typed,
    _log: Option<DefaultGuard>,
}

/// Serves the checkout that has started this process.
pub fn serve(global: &Global, catalogue: &ProviderRegistry) -> Result<Exit, Failure> {
    let side = OnServer::default();
    driver_server::serve(&mut Cli { global: global.clone(), catalogue: catalogue.clone(), side })?;
    Ok(Exit::Done)
}

impl ServerFrontEnd for Cli<OnServer> {
    fn begin(&mut self, hello: &Hello) {
        let log = hello.log_filter.as_deref().map(logging::to_stderr);
        self.side = OnServer { typed: hello.typed.clone(), _log: log };
        if hello.is_quiet {
            print::set_quiet();
        }
    }

    fn open(&self, file: &Path, state: &StatePaths) -> Outcome<front_end::Context> {
        let global = Global { state_dir: Some(state.dir().to_owned()), ..self.global.clone() };
        let mut context = Context::open(&global, &self.catalogue, file)?;
        context.hints = remote_command::hints(&self.side.typed);
        Ok(Box::new(Opened(context)))
    }

    fn command(&self, words: &str) -> String {
        remote_command::hints(&self.side.typed).command(words)
    }

    fn new_uuid(&self, run: &RunName, host_name: &str, state: &StatePaths) -> Uuid {
        new_uuid(run, Path::new(host_name), Some(state.dir()))
    }

    fn has_standby(&self, state: &StatePaths) -> bool {
        claim::holder(state).is_some()
    }
}
