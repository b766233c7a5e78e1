//! The run that a command line selects, and the ways in which a verb can open it.

use std::{cell::Cell, path::Path};

use checkpoint::{etcd::Cluster, local::paths::StatePaths};
use driver_client::Offline;
use driver_sections::ProviderRegistry;

use crate::{
    args::{global::Global, inputs::ResetFlags},
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::{
        cost_text,
        exit::{Exit, Failure},
        print,
    },
    renewal::restart::{Handover, Restart},
    store,
};

/// A run that has not been opened yet.
pub struct Target<'a> {
    pub global: &'a Global,
    pub catalogue: &'a ProviderRegistry,
    pub file: &'a Path,
    /// Set once the run was opened to apply the file.
    reset: Cell<Option<ResetFlags>>,
    /// The state of the run that was opened, the command that starts its driver, and its cluster.
    opened: Cell<Option<(StatePaths, String, Option<Cluster>)>>,
}

impl<'a> Target<'a> {
    pub const fn new(global: &'a Global, catalogue: &'a ProviderRegistry, file: &'a Path) -> Self {
        Self { global, catalogue, file, reset: Cell::new(None), opened: Cell::new(None) }
    }

    /// Opens the run. The file must be valid.
    pub fn open(&self) -> Result<Context, Failure> {
        self.open_offline().and_then(current)
    }

    /// Like [`Self::open`], for a verb that works without a current copy of a journal in etcd.
    pub fn open_offline(&self) -> Result<Context, Failure> {
        Context::open(self.global, self.catalogue, self.file).inspect(|it| self.note(it))
    }

    /// Opens the run even if the file is invalid.
    pub fn lenient(&self) -> Result<Context, Failure> {
        self.lenient_offline().and_then(current)
    }

    /// Like [`Self::lenient`], for a verb that works without a current copy of a journal in etcd.
    pub fn lenient_offline(&self) -> Result<Context, Failure> {
        Context::open_lenient(self.global, self.catalogue, self.file).inspect(|it| self.note(it))
    }

    /// Opens the run to plan or apply the file.
    pub fn applying(&self, reset: ResetFlags) -> Result<Context, Failure> {
        self.reset.set(Some(reset));
        let context =
            Context::open_for(self.global, self.catalogue, self.file, Purpose::Apply(reset))?;
        self.note(&context);
        if context.remote.is_none() {
            // This refuses a changed `[store]`.
            context.cluster()?;
        }
        current(context)
    }

    /// Opens the run to shut it down, which needs only the providers of the file to be valid.
    pub fn for_down(&self) -> Result<Context, Failure> {
        self.open().or_else(|failure| {
            Context::open_salvaged(self.global, self.catalogue, self.file, failure)
                .inspect(|it| self.note(it))
        })
    }

    /// Opens the run to supervise it. If the file is invalid or missing, the run continues as it was
    /// last applied.
    pub fn for_driver(&self) -> Result<Context, Failure> {
        let Self { global, catalogue, file, .. } = *self;
        if let Some(handover) = Handover::inherited() {
            return handover.open(global, catalogue).inspect(|it| self.note(it));
        }
        if let Some(restart) = Restart::of_unit(global, file) {
            return Err(restart.execute());
        }
        self.open_offline().or_else(|failure| {
            Context::open_last_applied(global, catalogue, file, failure).inspect(|it| self.note(it))
        })
    }

    fn note(&self, context: &Context) {
        let local = context.remote.is_none().then(|| context.paths.clone());
        let cluster = context.configured_cluster().ok().flatten();
        self.opened.set(local.map(|paths| (paths, context.command("driver -d"), cluster)));
    }

    /// Warns if the run that was opened has a budget or a `ttl`, and no driver to enforce it.
    pub fn warn_if_unenforced(&self) {
        let warning = self.opened.take().and_then(|(paths, command, cluster)| {
            Offline::is_driven(&paths).ok().filter(|is_driven| !is_driven)?;
            let is_led = |cluster: Cluster| cluster.drivers().is_ok_and(|it| it.leader.is_some());
            cost_text::unenforced(&Offline::cost(&paths).ok()??, &command)
                .filter(|_| !cluster.is_some_and(is_led))
        });
        warning.into_iter().for_each(print::note);
    }

    /// The console opens even if the file is invalid, unless it has to be the driver.
    pub fn for_console(&self) -> Result<Context, Failure> {
        if self.global.driver.attach.is_some() {
            return self.lenient();
        }
        self.open().or_else(|failure| {
            let is_driven = |context: &Context| context.is_driven().unwrap_or(false);
            let located = ConfigFile::locate(self.global, self.file, Purpose::Manage);
            let lenient = located.applied().is_some().then(|| self.lenient().ok());
            lenient.flatten().filter(is_driven).ok_or(failure)
        })
    }

    /// Refuses `--attach` for the verb `name`, which needs the state directory.
    pub fn local(&self, name: &str) -> Result<&Self, Failure> {
        let Some(address) = &self.global.driver.attach else { return Ok(self) };
        let address = address.join(",");
        let text = format!("`{name}` only works on the driver's machine, not through {address}");
        Err(Failure::new(Exit::Usage, text).hint("run it there, without --attach"))
    }

    /// Like [`Self::local`], for a verb that needs the state directory only in some cases.
    pub fn local_if(&self, needed: bool, name: &str) -> Result<&Self, Failure> {
        if needed { self.local(name) } else { Ok(self) }
    }

    /// Completes the commands that `failure` suggests with the flags that select this run.
    pub fn with_hints(&self, failure: Failure) -> Failure {
        let Self { global, catalogue, file, reset, .. } = self;
        let hints = ConfigFile::hints_after_failure(global, catalogue, file, reset.get());
        failure.with_run_flags(&hints)
    }
}

/// Warns if the copy of a journal in etcd is not current, and fails if there is none.
fn current(context: Context) -> Result<Context, Failure> {
    if context.remote.is_none() {
        let ConfigFile { resolved, stale, .. } = &*context.config;
        store::accept_stale(resolved.as_ref(), &context.paths, stale.as_ref())?;
    }
    Ok(context)
}
