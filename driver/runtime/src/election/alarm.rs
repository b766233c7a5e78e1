//! Notifies while etcd has no quorum, in which case no driver leads, and nothing can be journaled.

use std::time::Duration;

use checkpoint::read_journal;
use driver_controller::options::Options;
use driver_notify::{Channel, Sender};
use driver_operations::notifications::Notification;
use executor_util::task::spawn_blocking;
use reconciler_core::{
    desired::NotifyEvent, problem::ProblemKind, redact::Redacted, run_record::Expulsions,
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// An election in etcd takes less than this.
const GRACE: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_secs(10);

/// Follows `outage`, which has the reason that etcd does not answer. It ends with the sender.
pub(super) async fn run(options: Options, mut outage: watch::Receiver<Option<String>>) {
    while outage.wait_for(Option::is_some).await.is_ok() {
        if timeout(GRACE, outage.wait_for(Option::is_none)).await.is_ok() {
            continue;
        }
        let why = outage.borrow().clone().unwrap_or_default();
        let message =
            format!("unless another driver reaches etcd, nothing is repaired or reported; {why}");
        let mut waiting = vec![Channel::Command, Channel::Url];
        let mut told = Vec::new();
        while outage.borrow().is_some() {
            told.extend(send(&options, &waiting, NotifyEvent::Problem, &message).await);
            waiting.retain(|channel| !told.contains(channel));
            sleep(RETRY).await;
        }
        send(&options, &told, NotifyEvent::Resolved, &message).await;
    }
}

/// True if the run has given up this server, whose alerts would only mislead.
fn is_forgotten(options: &Options) -> bool {
    // The state directory is `drivers/RUN/state` in Levelhead's directory.
    let list = options.paths.dir().join(format!("../../../runs/{}/expelled.json", options.uuid));
    let list: Expulsions =
        serde_json::from_slice(&std::fs::read(list).unwrap_or_default()).unwrap_or_default();
    let server = driver_hosts::replaced::address(options);
    let mut own = driver_hosts::replaced::hosts(options)
        .into_iter()
        .filter(|(_, (_, target))| Some(target.to_string()) == server);
    own.any(|(host, _)| list.of(&host).is_some_and(|own| own.is_forgotten))
}

/// Returns the channels that have taken the notification.
async fn send(
    options: &Options,
    channels: &[Channel],
    event: NotifyEvent,
    message: &str,
) -> Vec<Channel> {
    let dir = options.paths.dir().to_owned();
    let Ok(Ok(Some(row))) = spawn_blocking(move || read_journal(&dir)?.shape()).await else {
        tracing::warn!("cannot read `[notify]` from this machine's copy of the journal");
        return Vec::new();
    };
    let shape = row.shape;
    let Some(settings) =
        shape.run_settings().notify.as_ref().filter(|settings| settings.reports(event))
    else {
        return Vec::new();
    };
    if is_forgotten(options) {
        return Vec::new();
    }
    options.secrets.follow(&shape);
    let sender = Sender {
        run: shape.run.clone(),
        uuid: shape.uuid,
        base_dir: options.base_dir.clone(),
        secrets: options.secrets.clone(),
    };
    let machine = executor_os::machine::host_name();
    let at = (options.clock)();
    let notification = Notification {
        id: format!("{machine}-{}", at.as_millis()),
        event,
        at,
        subject: format!("the journal on {machine}"),
        group: None,
        hold: None,
        problem: Some(ProblemKind::JournalUnwritable),
        detail: None,
        message: Redacted::new(message).to_string(),
    };
    let mut told = Vec::new();
    for channel in channels {
        let Some(receiver) = channel.receiver(settings) else { continue };
        match sender.send(&receiver, std::slice::from_ref(&notification), 0).await {
            Ok(()) => told.push(*channel),
            Err(why) => tracing::warn!("cannot deliver to {}: {why}", channel.key()),
        }
    }
    told
}
