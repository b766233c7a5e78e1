//! Console actions that bypass the driver: reading the journal and writing the cluster file.

use std::{collections::BTreeMap, path::PathBuf};

use checkpoint::local::paths::StatePaths;
use driver_client::Offline;
use driver_protocol::{RecoveryOperationView, Refusal, RefusalCode, RefusalKind, refusal::refuse};
use reconciler_core::id::GroupId;
use tui_inspect::export;
use tui_session::{
    context::Context,
    output::exit::{Exit, Failure, chain},
};

use super::file_copy::FileCopy;

/// The paths of the cluster file and the state directory, if the run is local.
#[derive(Clone, Debug)]
pub(crate) struct LocalAccess {
    here: Option<(PathBuf, StatePaths)>,
    inputs: driver_config::Inputs,
}

impl LocalAccess {
    /// With `--attach`, every action is refused.
    pub(crate) fn of(context: &Context) -> Self {
        let here = context.remote.is_none().then(|| (context.file.clone(), context.paths.clone()));
        Self { here, inputs: context.config.inputs.clone() }
    }

    fn here(&self) -> Result<&(PathBuf, StatePaths), Refusal> {
        self.here.as_ref().ok_or_else(|| {
            refuse(RefusalKind::Invalid, "this action is only available on the driver's machine")
                .with_hint("open the console there, without --attach")
        })
    }

    /// Like [`Self::here`], for an action that changes the cluster file.
    fn editable(&self) -> Result<&(PathBuf, StatePaths), Refusal> {
        if tui_session::remote_command::current().is_some() {
            let text = "the console runs on the driver's server, and the file is in your checkout";
            let hint =
                "edit it there and run `levelhead up`; `levelhead export --write` saves counts";
            return Err(refuse(RefusalKind::Invalid, text).with_hint(hint));
        }

        let here = self.here()?;
        tui_session::project_file::require(&here.0).map_err(refused)?;
        Ok(here)
    }

    pub(crate) fn file_copy(&self) -> Result<FileCopy, Refusal> {
        self.editable().map(|(file, paths)| FileCopy::new(file, paths.dir()))
    }

    /// Reads the open operations from the journal.
    pub(crate) fn operations(&self) -> Result<Vec<RecoveryOperationView>, Refusal> {
        let (_, paths) = self.here()?;
        let offline = Offline::open(paths).map_err(refused)?;
        Ok(offline.recovery(true).operations)
    }

    /// Writes `counts` into the cluster file, keeping its comments. Returns the file's path.
    pub(crate) fn write_back(&self, counts: &BTreeMap<GroupId, u32>) -> Result<String, Refusal> {
        let (file, paths) = self.editable()?;
        let mut counts = counts.clone();
        // The group of a one-off command is in no file.
        for record in Offline::open(paths).iter().flat_map(Offline::records) {
            if record.spec.is_one_off() {
                counts.remove(&record.slot.group);
            }
        }
        let invalid = |message: String| refuse(RefusalKind::Invalid, message);
        let source = driver_config::read(file).map_err(|error| invalid(chain(&error)))?;
        let text = driver_config::with_counts_for(&source, &self.inputs, &counts)
            .map_err(|error| invalid(chain(&error)))?;
        let shown = file.display().to_string();
        export::replace(file, &text)
            .map_err(|error| invalid(format!("cannot write {shown}: {error}")))?;
        Ok(shown)
    }
}

/// A failure of the command line, in the form that the console shows.
pub(crate) fn refused(error: impl Into<Failure>) -> Refusal {
    let failure = error.into();
    let kind =
        if failure.exit == Exit::Journal { RefusalKind::Journal } else { RefusalKind::Invalid };
    Refusal {
        kind,
        message: failure.message,
        moved: failure.details,
        hint: failure.hint,
        code: RefusalCode::Other,
    }
}
