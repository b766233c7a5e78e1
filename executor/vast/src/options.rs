//! The options of a `vast` provider.

use std::{net::IpAddr, time::Duration};

use executor_kit::{image_locks, options::OptionReader};
use executor_plugin::{Capabilities, Fencing, OptionProblem, ProviderOptions};
use executor_remote::link::SshOptions;
use reconciler_model::desired::SecretRef;
use reqwest::Url;
use serde_json::Value;

use super::registries::{self, Registries};

const URL: &str = "https://console.vast.ai";
pub(super) const DURATIONS: [&str; 5] =
    ["boot_timeout", "list_interval", "lost_after", "stop_after", "visibility"];
/// The options of SSH that apply. The keys are the run's own, and only SSH has an open port.
const SSH_KEYS: [&str; 5] =
    ["binary", "remote_dir", "restarts_in_place", "ssh_config", "ssh_options"];

#[derive(Clone, Debug)]
pub(super) struct Options {
    /// The address of the API, and the key. `None` if either is invalid.
    pub(super) access: Option<(Url, SecretRef)>,
    pub(super) boot_timeout: Duration,
    /// How long an instance that has booted may be down before it is replaced.
    pub(super) lost_after: Duration,
    pub(super) stop_after: Duration,
    /// How long a new instance may be missing from listings.
    pub(super) visibility: Duration,
    listing_period: Duration,
    pub(super) lock_images: bool,
    pub(super) registries: Registries,
    pub(super) ssh: SshOptions,
}

impl Options {
    /// Reads the options. An invalid one is reported and gets its default.
    pub(super) fn read(options: &ProviderOptions) -> (Self, Vec<OptionProblem>) {
        let mut reader = OptionReader::new(options);
        let hint = "write \"env:NAME\" or \"file:PATH\", never the key itself";
        let key =
            reader.value("api_key", "a secret reference", hint, |it| it.as_str()?.parse().ok());
        if !options.contains_key("api_key") {
            reader.report("", "the option `api_key` is missing", hint);
        }
        let expected = "an https URL, or an http URL on this machine";
        let url = reader.value("url", expected, &format!("the default is \"{URL}\""), url);
        let url = if options.contains_key("url") { url } else { URL.parse().ok() };
        let lock_images = image_locks::option(&mut reader).unwrap_or(true);
        let mut duration = |key: &str, default: u64| {
            let hint = format!("the default is \"{default}s\"");
            reader.duration(key, &hint).unwrap_or(Duration::from_secs(default))
        };
        let read = Self {
            access: url.zip(key),
            lock_images,
            boot_timeout: duration("boot_timeout", 600),
            lost_after: duration("lost_after", 300),
            stop_after: duration(
                "stop_after",
                executor_remote::rented::watchdog::STOP_AFTER.as_secs(),
            ),
            visibility: duration("visibility", 30),
            listing_period: reader.list_interval().unwrap_or(Duration::from_secs(10)),
            registries: Registries::read(&mut reader),
            ssh: with_python(SshOptions::read_rented(&mut reader)),
        };
        let known =
            [&["api_key", "url", image_locks::OPTION, registries::KEY][..], &DURATIONS, &SSH_KEYS]
                .concat();
        (read, reader.finish(&known, registries::option_name))
    }

    /// The capabilities of the machines, without those of the SSH bootstrap.
    pub(super) fn capabilities(&self) -> Capabilities {
        Capabilities {
            fencing: Fencing::Enforced,
            visibility: self.visibility,
            listing_period: self.listing_period,
            images: true,
            resources: true,
            ..Capabilities::new("vast")
        }
    }
}

/// Reads an address to which the key may be sent.
fn url(value: &Value) -> Option<Url> {
    let url: Url = value.as_str()?.parse().ok()?;
    let host = url.host_str()?.trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    let is_plain = url.username().is_empty() && url.password().is_none() && url.query().is_none();
    (is_plain && (url.scheme() == "https" || (url.scheme() == "http" && is_local))).then_some(url)
}

/// Lets `pip install` work in any image. Those of Vast.ai have their Python in `/venv/main`, which only an
/// interactive shell activates, and a distribution's Python refuses packages by default.
const fn with_python(mut options: SshOptions) -> SshOptions {
    options.prelude =
        "test -d /venv/main/bin && PATH=/venv/main/bin:$PATH; export PIP_BREAK_SYSTEM_PACKAGES=1; ";
    options
}

#[cfg(test)]
mod tests {
    use executor_testing::{assert_problem, options};
    use serde_json::json;

    use super::*;

    fn read(key: &str, value: &Value) -> (Options, Vec<OptionProblem>) {
        Options::read(&options(&json!({"api_key": "env:KEY", key: value})))
    }

    #[test]
    fn the_key_is_sent_only_over_https_or_to_this_machine() {
        let is_accepted = |url: &str| read("url", &url.into()).0.access.is_some();
        for url in
            ["https://vast.invalid", "http://localhost:1", "http://127.0.0.1:1", "http://[::1]:1"]
        {
            assert!(is_accepted(url), "{url}");
        }
        for url in [
            "http://vast.invalid",
            "http://localhost.invalid",
            "https://me:pw@vast.invalid",
            "https://vast.invalid/?a=b",
        ] {
            assert!(!is_accepted(url), "{url}");
        }
    }

    #[test]
    fn mistakes_are_reported_at_their_key() {
        assert_problem(&Options::read(&ProviderOptions::new()).1, "", "`api_key` is missing");
        for (key, value, expected) in [
            ("api_key", json!("0123456789abcdef"), "must be a secret reference"),
            ("boot_timeout", json!("99ms"), "must be a duration"),
            ("restarts_in_place", json!(101), "from 0 to 100"),
            ("identity_file", json!("key"), "unknown option"),
            ("registries", json!("ghcr.io"), "a table for each registry"),
        ] {
            assert_problem(&read(key, &value).1, key, expected);
        }
        for (host, expected) in
            [("registries.hub", "must be a host"), ("registries.a.io", "needs a `password`")]
        {
            assert_problem(&read(&format!("{host}.username"), &json!("me")).1, host, expected);
        }
    }
}
