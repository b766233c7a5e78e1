//! Reads the standard `OTEL_*` variables. The exporter's library reads the headers itself.
//!
//! A URL may contain credentials, so no message repeats one.

use std::time::Duration;

use opentelemetry_otlp::{
    OTEL_EXPORTER_OTLP_PROTOCOL_HTTP_PROTOBUF as PROTOCOL, OTEL_EXPORTER_OTLP_TIMEOUT_DEFAULT,
};
use reqwest::Url;

/// The default limit of spans that wait for the collector.
const QUEUE_SPANS: usize = 65_536;

#[derive(Debug)]
pub(super) struct Settings {
    pub(super) url: Url,
    pub(super) timeout: Duration,
    /// A file with the certificates to trust.
    pub(super) certificate: Option<String>,
    pub(super) queue_spans: usize,
}

impl Settings {
    /// Returns `None` if traces are not wanted, and an error if they are but cannot be sent.
    pub(super) fn read(env: impl Fn(&str) -> Option<String>) -> Option<Result<Self, String>> {
        let env = |name: &str| env(name).map(|it| it.trim().to_owned()).filter(|it| !it.is_empty());
        let option = |key: &str| {
            let names = ["TRACES_", ""].map(|signal| format!("OTEL_EXPORTER_OTLP_{signal}{key}"));
            names.into_iter().find_map(|name| env(&name).map(|value| (name, value)))
        };
        let (name, endpoint) = option("ENDPOINT")?;
        let is_disabled =
            env("OTEL_SDK_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        let has_otlp =
            |all: String| all.split(',').any(|it| it.trim().eq_ignore_ascii_case("otlp"));
        if is_disabled || !env("OTEL_TRACES_EXPORTER").is_none_or(has_otlp) {
            return None;
        }
        if let Some((name, _)) =
            option("PROTOCOL").filter(|it| !it.1.eq_ignore_ascii_case(PROTOCOL))
        {
            return Some(Err(format!(
                "the protocol in {name} is not supported; set it to {PROTOCOL}, and use the \
                 collector's HTTP port (usually 4318)"
            )));
        }
        let url = Url::parse(&endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let Some(mut url) = url else {
            return Some(Err(format!("{name} must be a URL such as http://localhost:4318")));
        };
        if !name.contains("TRACES") {
            let path = format!("{}/v1/traces", url.path().trim_end_matches('/'));
            url.set_path(&path);
        }
        let millis = option("TIMEOUT").and_then(|(_, it)| it.parse::<u32>().ok());
        let timeout = millis.filter(|it| *it > 0).map(|it| Duration::from_millis(it.into()));
        let queue_spans = env("OTEL_BSP_MAX_QUEUE_SIZE").and_then(|it| it.parse().ok());
        Some(Ok(Self {
            url,
            timeout: timeout.unwrap_or(OTEL_EXPORTER_OTLP_TIMEOUT_DEFAULT),
            certificate: option("CERTIFICATE").map(|(_, path)| path),
            queue_spans: queue_spans.unwrap_or(QUEUE_SPANS),
        }))
    }

    /// The collector's address, without credentials, path or query.
    pub(super) fn collector(&self) -> String {
        self.url.origin().ascii_serialization()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `all` has words of the form `NAME=VALUE`, where `*` stands for the common prefix.
    fn read(all: &str) -> Option<Result<Settings, String>> {
        let all = all.replace('*', "OTEL_EXPORTER_OTLP_");
        Settings::read(|name| {
            all.split(' ').find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
        })
    }

    #[test]
    fn nothing_is_exported_unless_an_endpoint_asks_for_it() {
        for all in [
            "*PROTOCOL=grpc",
            "*ENDPOINT=",
            "*METRICS_ENDPOINT=http://c",
            "*ENDPOINT=http://c OTEL_SDK_DISABLED=TRUE",
            "*ENDPOINT=http://c OTEL_TRACES_EXPORTER=none",
        ] {
            assert!(read(all).is_none(), "{all}");
        }
    }

    #[test]
    fn variables_for_traces_override_the_general_ones() {
        let general = "*ENDPOINT=https://u:secret@c:1/base/ *TIMEOUT=20";
        let found = read(general).unwrap().unwrap();
        assert_eq!((found.url.path(), found.timeout.as_millis()), ("/base/v1/traces", 20));
        assert_eq!(found.collector(), "https://c:1");
        let own = "*TRACES_ENDPOINT=http://d/x *TRACES_TIMEOUT=7 *TRACES_PROTOCOL=http/protobuf";
        let found = read(&format!("{general} *PROTOCOL=grpc {own}")).unwrap().unwrap();
        assert_eq!((found.url.as_str(), found.timeout.as_millis()), ("http://d/x", 7));
    }

    #[test]
    fn a_bad_endpoint_is_named_but_not_repeated() {
        let error = read("*ENDPOINT=secret:4318").unwrap().unwrap_err();
        assert!(error.contains("OTLP_ENDPOINT must be") && !error.contains("secret"), "{error}");
    }
}
