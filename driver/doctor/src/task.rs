//! The I/O of a test: its record, its checks, and the removal of what they leave.

use std::{fs, io, path::PathBuf, sync::Arc};

use driver_backend::options::Options;
use executor_kit::conformance::{self, Report, SuiteOptions};
use executor_plugin::{BuildError, ProviderEnv, ProviderFactory, ProviderOptions, permit::Permit};
use executor_util::{
    atomic_file::if_found,
    documents::{Attachment, Documents, Files, attach},
    error::chain,
    task::spawn_blocking,
};
use reconciler_core::{id::IdError, redact::Redacted};

use crate::record::{self, Record};

#[derive(Debug, thiserror::Error)]
pub(crate) enum TestError {
    #[error("this build has no provider of kind `{0}`")]
    UnknownKind(String),
    #[error("{0}")]
    Name(#[from] IdError),
    #[error("{}", chain(.0))]
    Build(#[from] BuildError),
    #[error("cannot update the journal: {0}")]
    Journal(#[from] io::Error),
    #[error("{0}")]
    Leftovers(Redacted),
}

/// The result of a task.
pub(crate) struct Outcome {
    pub(crate) report: Option<Report>,
    pub(crate) may_have_nodes: bool,
}

/// The inputs of a task.
pub(crate) struct Setup {
    pub(crate) factory: Arc<dyn ProviderFactory>,
    pub(crate) suite: SuiteOptions,
    record: Record,
    options: ProviderOptions,
    env: ProviderEnv,
    documents: Documents,
    /// A separate directory keeps the suite from the run's fence and leases.
    scratch: PathBuf,
    /// Keeps the provider's own documents out of the journal.
    _files: Attachment,
}

impl Setup {
    pub(crate) fn new(driver: &Options, record: Record) -> Result<Self, TestError> {
        let kind = &record.declaration.kind;
        let factory =
            driver.catalogue.get(kind).ok_or_else(|| TestError::UnknownKind(kind.clone()))?;
        let mut suite = SuiteOptions::new(record.provider.clone(), "doctor".parse()?, record.id);
        let mut options = record.declaration.options.clone();
        factory.configure_for_conformance(&mut options, &mut suite.once);
        let scratch = driver.paths.dir().join(format!("doctor/{:.8}", record.id.to_string()));
        let state_dir = scratch.join(record.provider.as_str());
        Ok(Self {
            factory: Arc::clone(factory),
            suite,
            options,
            env: ProviderEnv { state_dir, ..driver.provider_env(&record.provider) },
            documents: if record.is_in_file {
                record::files(driver.paths.dir())
            } else {
                driver.documents()
            },
            record,
            _files: attach(Arc::new(Files::new(&scratch))),
            scratch,
        })
    }

    pub(crate) async fn run_checks(self, permit: Option<Permit>) -> Result<Outcome, TestError> {
        let provider = self.factory.build(&self.options, &self.env)?;
        self.documents.put_json_async(&self.record.document(), &self.record).await?;
        let ran = conformance::run_permitted(provider, self.suite.clone(), permit).await;
        if !ran.may_have_nodes {
            self.finish().await?;
        }
        Ok(Outcome { report: Some(ran.report), may_have_nodes: ran.may_have_nodes })
    }

    pub(crate) async fn clean_up(self, permit: Option<Permit>) -> Result<Outcome, TestError> {
        // Without a record, the checks never began, or an operator has used `journal forget`.
        let name = self.record.document();
        if self.documents.submit(move |documents| documents.get(&name)).await?.is_some()
            && let Err(error) = self.destroy_nodes(permit).await
        {
            self.store_problem(&error).await?;
            return Err(error);
        }
        self.finish().await?;
        Ok(Outcome { report: None, may_have_nodes: false })
    }

    async fn destroy_nodes(&self, permit: Option<Permit>) -> Result<(), TestError> {
        let provider = self.factory.build(&self.options, &self.env)?;
        let destroyed = conformance::destroy_leftovers(provider, self.suite.clone(), permit).await;
        destroyed.map_err(TestError::Leftovers)
    }

    async fn store_problem(&self, error: &TestError) -> io::Result<()> {
        // The advice for a problem is `journal forget`, which does not reach a file.
        if self.record.is_in_file {
            return Ok(());
        }
        let problem = Some(self.env.secrets.cleaned(&error.to_string()));
        let record = Record { problem, ..self.record.clone() };
        let written = self.documents.submit(move |documents| {
            let name = record.document();
            if documents.get(&name)?.is_none() {
                return Ok(());
            }
            documents.put_json(&name, &record)
        });
        written.await
    }

    async fn finish(&self) -> io::Result<()> {
        // Volumes that the image declares would outlive the test nodes.
        if let Ok(Some(store)) = self.factory.data_store(&self.options, &self.env, self.record.id)
            && let Err(error) = async { store.delete(&store.list().await?).await }.await
        {
            tracing::warn!(%error, "cannot delete the data of the test nodes");
        }
        Documents::of(&self.scratch).flush().await;
        let scratch = self.scratch.clone();
        if let Err(error) = if_found(spawn_blocking(move || fs::remove_dir_all(scratch)).await?) {
            tracing::warn!(%error, "cannot remove {}", self.scratch.display());
        }
        self.documents.remove_async(&self.record.document()).await
    }
}
