//! An exec provider that runs a small shell script, with shorthands for its calls.

use std::{
    fs,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_exec::ExecFactory;
use executor_plugin::{
    EffectContext, Leased, Provider, ProviderEnv, ProviderFactory, ProviderOptions,
};
use executor_secret::Secrets;
use executor_testing::{FENCE, RUN, attempt, request, slot};
use reconciler_core::{
    effect::{Certainty, CommandKind, EffectFailure, FailureClass, Inspection, idempotency_key},
    id::{Fence, OperationId, StepId},
};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const LEASED: &str = r#"{"ok": {"lease": {"id": "vm-1", "handle": {"zone": "a"}}}}"#;

/// A provider and its script, in a temporary directory.
pub(crate) struct Fixture {
    pub(crate) provider: Arc<dyn Provider>,
    pub(crate) provider_env: ProviderEnv,
    pub(crate) options: ProviderOptions,
    pub(crate) directory: TempDir,
}

impl Fixture {
    pub(crate) fn script(script: &str) -> Self {
        Self::with(script, &[])
    }

    pub(crate) fn with(script: &str, more: &[(&str, Value)]) -> Self {
        let directory = TempDir::new().expect("a directory");
        fs::write(directory.path().join("program.sh"), script).expect("a script");
        let mut options = ProviderOptions::from([
            ("program".to_owned(), json!(["/bin/sh", "program.sh"])),
            ("visibility_ms".to_owned(), json!(0)),
        ]);
        options.extend(more.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
        let provider_env = ProviderEnv {
            state_dir: directory.path().join("state"),
            base_dir: directory.path().to_owned(),
            secrets: Secrets::new(directory.path().to_owned()),
        };
        let provider = ExecFactory.build(&options, &provider_env).expect("good options");
        Self { provider, provider_env, options, directory }
    }

    pub(crate) async fn create(&self) -> Result<Leased, EffectFailure> {
        self.provider.create_lease(&context(FENCE), &request(&slot(0))).await
    }

    pub(crate) async fn create_failure(&self) -> (Certainty, FailureClass, String) {
        let failure = self.create().await.expect_err("this program cannot create");
        (failure.certainty, failure.class, failure.message.as_str().to_owned())
    }

    pub(crate) async fn inspect(&self) -> Inspection {
        self.provider.inspect(RUN, &slot(0), attempt(&slot(0)), None).await
    }

    pub(crate) fn file(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.directory.path().join(name)).ok()
    }
}

pub(crate) fn context(fence: Fence) -> EffectContext {
    let slot = slot(0);
    let attempt = attempt(&slot);
    EffectContext {
        run: RUN,
        slot,
        attempt,
        operation: OperationId::new(1),
        step: StepId::new(1),
        key: idempotency_key(attempt.uuid, CommandKind::CreateLease, ""),
        fence,
        deadline: Instant::now() + Duration::from_secs(20),
    }
}

pub(crate) fn responding(response: &str) -> String {
    format!("cat > request.json\ncat <<'END'\n{response}\nEND\n")
}
