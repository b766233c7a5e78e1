//! Makes one delivery: runs the command, or posts to the URL.

use std::{error::Error, net::IpAddr, path::PathBuf, time::Duration};

use driver_operations::notifications::Notification;
use executor_secret::Secrets;
use executor_util::{task::spawn_blocking, user_command::UserCommand};
use reconciler_core::{
    desired::{NotifyEvent, Webhook},
    hold::HoldCode,
    id::{RunName, Uuid},
    problem::ProblemKind,
};
use reqwest::{Client, Url, redirect::Policy};
use serde_json::json;
use tokio_rustls::rustls::crypto::ring;

use crate::channel::Receiver;

const TIMEOUT: Duration = Duration::from_secs(30);
/// The number of events that the summary names.
const NAMED_MAX: usize = 10;

/// The run on whose behalf notifications are sent.
#[derive(Clone)]
pub struct Sender {
    pub run: RunName,
    pub uuid: Uuid,
    /// The directory of the config file.
    pub base_dir: PathBuf,
    pub secrets: Secrets,
}

impl Sender {
    /// Delivers `events`. An error has neither the URL nor the response, which may repeat that.
    pub async fn send(
        &self,
        receiver: &Receiver,
        events: &[Notification],
        dropped: usize,
    ) -> Result<(), String> {
        let (run, uuid, text) = (&self.run, self.uuid, self.summary(events));
        let body =
            json!({ "run": run, "uuid": uuid, "text": text, "events": events, "dropped": dropped });
        match receiver {
            Receiver::Command(argv) => self.run_command(argv.clone(), text, &body).await,
            Receiver::Url(webhook) => request(self.url(webhook).await?, Some(&body)).await,
        }
    }

    pub(crate) async fn beat(&self, webhook: &Webhook) -> Result<(), String> {
        request(self.url(webhook).await?, None).await
    }

    /// One line for people. It has only names and fixed words, because a chat reads it as markup.
    fn summary(&self, events: &[Notification]) -> String {
        let describe = |one: &Notification| {
            let what = match one.event {
                NotifyEvent::Hold => "is on hold",
                NotifyEvent::Resolved if one.hold.is_some() => "is on hold",
                NotifyEvent::Rollback => "is being rolled back",
                NotifyEvent::JobFailed => "failed",
                NotifyEvent::JobFinished => "finished",
                NotifyEvent::Expired => "expired",
                NotifyEvent::Certificate => "lacks a new certificate",
                NotifyEvent::Problem | NotifyEvent::Resolved => {
                    one.problem.unwrap_or(ProblemKind::Other).predicate()
                }
            };
            let detail = one.hold.map(HoldCode::as_str).or(one.detail.as_deref());
            let detail = detail.map(|detail| format!(" ({detail})")).unwrap_or_default();
            let prefix = if one.event == NotifyEvent::Resolved { "resolved: " } else { "" };
            format!("{prefix}{} {what}{detail}", one.subject)
        };
        let rest = events.len().checked_sub(NAMED_MAX).filter(|rest| *rest > 0);
        let named = events.iter().take(NAMED_MAX).map(describe);
        let parts: Vec<_> = named.chain(rest.map(|rest| format!("and {rest} more"))).collect();
        format!("{}: {}", self.run, parts.join(", "))
    }

    async fn run_command(
        &self,
        argv: Vec<String>,
        text: String,
        body: &serde_json::Value,
    ) -> Result<(), String> {
        let (Self { base_dir, secrets, .. }, input) = (self.clone(), format!("{body}\n"));
        let run = move || {
            let command = UserCommand {
                argv: &argv,
                dir: &base_dir,
                env: &[("LEVELHEAD_NOTIFICATION", &text)],
                input: input.as_bytes(),
                keeps_output: false,
                timeout: TIMEOUT,
            };
            command.run().map(drop).map_err(|error| error.describe(|it| secrets.cleaned(it)))
        };
        spawn_blocking(run).await.map_err(|crash| crash.to_string())?
    }

    async fn url(&self, webhook: &Webhook) -> Result<Url, String> {
        let text = match webhook.clone() {
            Webhook::Url(text) => text,
            Webhook::Secret(reference) => {
                let secrets = self.secrets.clone();
                let read = move || {
                    let unreadable = |why| format!("{reference} cannot be read ({why})");
                    secrets.credential(&reference).map_err(unreadable)
                };
                spawn_blocking(read).await.map_err(|crash| crash.to_string())??
            }
        };
        let url =
            Url::parse(text.trim()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        url.ok_or_else(|| "it is not an HTTP or HTTPS URL".to_owned())
    }
}

/// Posts `body`, or without one makes a `GET`.
async fn request(url: Url, body: Option<&serde_json::Value>) -> Result<(), String> {
    let _already_installed = ring::default_provider().install_default();
    // A redirect would turn the request into a GET, whose success would hide the loss.
    let mut builder = Client::builder().timeout(TIMEOUT).redirect(Policy::none());
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    if host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) {
        builder = builder.no_proxy();
    }
    if url.scheme() == "http" {
        builder = builder.tls_certs_only([]);
    }
    let builder = builder.user_agent(concat!("levelhead/", env!("CARGO_PKG_VERSION")));
    // Building a client reads the machine's certificates.
    let client = spawn_blocking(|| builder.build()).await.map_err(|crash| crash.to_string())?;
    let client = client.map_err(cause)?;
    let request = match body {
        Some(body) => client.post(url).json(body),
        None => client.get(url),
    };
    let status = request.send().await.map_err(cause)?.status();
    if status.is_success() { Ok(()) } else { Err(format!("the server responded with {status}")) }
}

fn cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn Error), |it| (*it).source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
