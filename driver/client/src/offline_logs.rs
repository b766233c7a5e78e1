//! Reads the output of nodes straight from their providers, whether or not a driver runs.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use driver_api::Client;
use driver_controller::{backend::ProviderGuards, options::Options, snapshot::published::Snapshot};
use driver_event_loop::providers::build_provider;
use driver_mailbox::logs::{slots, start, tail};
use driver_protocol::released;
use executor_logs::{LogQuery, LogSlot, LogSource, from_factory, from_tail};
use executor_plugin::{AccessError, BoxFuture, LogRequest, LogSender, Provider};
use executor_secret::Secrets;
use reconciler_core::id::{ProviderName, Uuid};

use super::{logs::LogStream, offline::Offline};

/// The shortest interval at which the journal is read again.
const PERIOD: Duration = Duration::from_millis(450);
/// A large journal is read less often, so that this takes at most one part in so many of the time.
const DUTY: u32 = 50;

struct Journaled {
    options: Arc<Options>,
    subjects: Vec<String>,
    providers: BTreeMap<ProviderName, Result<Arc<dyn Provider>, AccessError>>,
    /// The slots, until they are first asked for.
    first: Option<Vec<LogSlot>>,
    due: Instant,
}

impl Offline {
    /// Starts reading the output of nodes. Takes no lock and writes nothing.
    ///
    /// # Errors
    /// Fails if a subject does not exist, or the query is invalid.
    pub fn logs(&self, options: Options, query: LogQuery) -> Result<LogStream, released::Refusal> {
        let snapshot = self.for_logs(&options);
        let (mut built, mut providers) = (BTreeMap::new(), BTreeMap::new());
        for (name, decl) in options.all_providers() {
            match build_provider(&options, &name, &decl) {
                Ok(provider) => drop(built.insert(name, provider)),
                Err(error) => {
                    let cause = std::error::Error::source(&error).map(|it| format!(": {it}"));
                    let why = format!("{error}{}", cause.unwrap_or_default());
                    providers.insert(name, Err(AccessError::failed(why)));
                }
            }
        }
        ProviderGuards::guard(&options, &mut built, self.holdings(), false);
        providers.extend(built.into_iter().map(|(name, provider)| (name, Ok(provider))));
        let source = Journaled {
            options: Arc::new(options),
            subjects: query.subjects.clone(),
            providers,
            first: Some(slots(&snapshot, &query.subjects)),
            due: Instant::now(),
        };
        Ok(LogStream::local(start(&snapshot, source, query)?))
    }

    fn for_logs(&self, options: &Options) -> Snapshot {
        self.expect_secrets(&options.secrets);
        self.published(&options.run, options.uuid, (options.clock)())
    }
}

impl LogSource for Journaled {
    fn run(&self) -> Uuid {
        self.options.uuid
    }

    fn secrets(&self) -> &Secrets {
        &self.options.secrets
    }

    fn slots(&mut self) -> Option<Vec<LogSlot>> {
        let began = Instant::now();
        if self.first.is_some() || began < self.due {
            return self.first.take();
        }
        let snapshot = Offline::open(&self.options.paths).map(|it| it.for_logs(&self.options));
        self.due = began + PERIOD.max(began.elapsed() * DUTY);
        Some(slots(&snapshot.ok()?, &self.subjects))
    }

    fn is_closed(&self) -> bool {
        false
    }

    fn read(
        &self,
        name: &ProviderName,
        request: LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'static, Result<(), AccessError>> {
        let missing =
            || Err(AccessError::failed(format_args!("provider `{name}` is not declared")));
        let provider = self.providers.get(name).map_or_else(missing, Clone::clone);
        let (options, name) = (Arc::clone(&self.options), name.clone());
        Box::pin(async move {
            match provider?.logs(&request, sink.clone()).await {
                Err(AccessError::Unsupported) => fall_back(&options, &name, &request, &sink).await,
                result => result,
            }
        })
    }
}

/// Asks the provider's factory, and then the slot's agent through the driver.
async fn fall_back(
    options: &Options,
    name: &ProviderName,
    request: &LogRequest,
    sink: &LogSender,
) -> Result<(), AccessError> {
    if let Some(decl) = options.providers.get(name)
        && let Some(factory) = options.catalogue.get(&decl.kind)
    {
        let env = options.provider_env(name);
        let result = from_factory((factory.as_ref(), &decl.options, &env), request, sink).await;
        if result != Err(AccessError::Unsupported) {
            return result;
        }
    }
    let client = Client::new(options.paths.socket());
    let fetch = || async {
        Offline::is_driven(&options.paths).ok().filter(|is_driven| *is_driven)?;
        client.output(&request.slot).await.ok().map(tail)
    };
    from_tail(fetch, request, sink).await;
    Ok(())
}
