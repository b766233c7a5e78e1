//! A bounded queue of traces, and the thread that sends them over OTLP/HTTP.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use driver_mailbox::traces::ExportState;
use driver_protocol::TraceView;
use futures_util::FutureExt as _;
use opentelemetry::KeyValue;
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkError,
    resource::{EnvResourceDetector, TelemetryResourceDetector},
    trace::{SpanData, SpanExporter as _},
};
use reqwest::{Certificate, blocking::Client, redirect::Policy};
use tokio::sync::oneshot;
use tokio_rustls::rustls::crypto::ring;

use super::{settings::Settings, spans};

/// The most spans in one request, as in the OpenTelemetry SDKs.
const BATCH_SPANS: usize = 512;
/// How long a stopping driver waits for spans that are not sent yet.
const FLUSH_TIME: Duration = Duration::from_millis(1_500);

/// The event loop's end of the queue.
pub(super) struct Queue {
    sender: mpsc::Sender<TraceView>,
    /// The spans that are queued or being sent.
    waiting: Arc<AtomicUsize>,
    limit: usize,
    state: ExportState,
    /// Closed when the thread ends.
    ended: oneshot::Receiver<()>,
}

impl Queue {
    /// Starts the thread. `run` has the resource attributes that identify the run.
    pub(super) fn start(
        settings: Settings,
        run: [KeyValue; 2],
        state: ExportState,
    ) -> Result<Self, String> {
        let (sender, traces) = mpsc::channel();
        let (alive, ended) = oneshot::channel();
        let limit = settings.queue_spans;
        let queue = Self { sender, waiting: Arc::default(), limit, state: state.clone(), ended };
        let waiting = Arc::clone(&queue.waiting);
        let body = move || {
            let exporter = exporter(&settings, run);
            if let Err(problem) = &exporter {
                state.dropped(0, problem);
            }
            while let Ok(first) = traces.recv() {
                let all: Vec<_> = std::iter::once(first).chain(traces.try_iter()).collect();
                let mut rest = all.iter().flat_map(spans::spans).peekable();
                while rest.peek().is_some() {
                    let batch: Vec<_> = rest.by_ref().take(BATCH_SPANS).collect();
                    let size = batch.len();
                    let ready = exporter.as_ref().map_err(String::clone);
                    match ready.and_then(|exporter| send(exporter, batch)) {
                        Ok(()) => state.exported(size),
                        Err(problem) => state.dropped(size, &problem),
                    }
                    waiting.fetch_sub(size, Ordering::Relaxed);
                }
            }
            drop(alive);
        };
        let started = thread::Builder::new().name("traces".to_owned()).spawn(body);
        started.map(|_detached| queue).map_err(|error| format!("cannot start a thread: {error}"))
    }

    /// Queues a trace, or drops it if the queue is full. An empty queue takes any trace.
    pub(super) fn push(&self, trace: TraceView) {
        let (size, waiting) = (spans::count(&trace), self.waiting.load(Ordering::Relaxed));
        if waiting > 0 && waiting + size > self.limit {
            return self.state.dropped(size, "the queue is full, because the collector is slow");
        }
        self.waiting.fetch_add(size, Ordering::Relaxed);
        if self.sender.send(trace).is_err() {
            self.state.dropped(size, "the exporter has stopped");
        }
    }

    /// Waits briefly until everything is sent.
    pub(super) async fn flush(self) {
        let Self { sender, waiting, state, ended, .. } = self;
        drop(sender);
        if waiting.load(Ordering::Relaxed) > 0
            && tokio::time::timeout(FLUSH_TIME, ended).await.is_err()
        {
            let problem = "the collector did not respond before the driver stopped";
            state.dropped(waiting.load(Ordering::Relaxed), problem);
        }
    }
}

/// Sends one request. The library retries it until the timeout.
fn send(exporter: &SpanExporter, batch: Vec<SpanData>) -> Result<(), String> {
    // The client blocks, so the future is ready when it is first polled.
    match exporter.export(batch).now_or_never() {
        Some(Ok(())) => Ok(()),
        Some(Err(OTelSdkError::InternalFailure(text))) => Err(text),
        Some(Err(error)) => Err(error.to_string()),
        None => Err("the request was not completed".to_owned()),
    }
}

fn exporter(settings: &Settings, run: [KeyValue; 2]) -> Result<SpanExporter, String> {
    let mut exporter = SpanExporter::builder()
        .with_http()
        .with_http_client(client(settings)?)
        .with_protocol(Protocol::HttpBinary)
        .with_endpoint(settings.url.as_str())
        .with_timeout(settings.timeout)
        .build()
        // The library's message repeats the URL, which may contain credentials.
        .map_err(|_with_url| "the endpoint is not a valid URL".to_owned())?;
    let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
    let resource = Resource::builder_empty()
        .with_service_name("levelhead")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(run)
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(name.map(|name| KeyValue::new("service.name", name)));
    exporter.set_resource(&resource.build());
    Ok(exporter)
}

fn client(settings: &Settings) -> Result<Client, String> {
    let _already_installed = ring::default_provider().install_default();
    // A redirect would send the headers, which are credentials, to another server.
    let mut builder = Client::builder().timeout(settings.timeout).redirect(Policy::none());
    let host = settings.url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    if host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) {
        builder = builder.no_proxy();
    }
    if settings.url.scheme() == "http" {
        builder = builder.tls_certs_only([]);
    } else if let Some(path) = &settings.certificate {
        let pem = std::fs::read(path).map_err(|error| format!("cannot read {path}: {error}"))?;
        let all = Certificate::from_pem_bundle(&pem).ok().filter(|all| !all.is_empty());
        builder = builder.tls_certs_only(all.ok_or(format!("{path} has no PEM certificate"))?);
    }
    builder.build().map_err(|error| format!("cannot set up the HTTP client: {error}"))
}
