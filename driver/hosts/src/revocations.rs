//! Revokes the key of the driver's server on former hosts, where the command that removed them failed.

use std::{io, sync::Arc, time::Duration};

use driver_config::delivered::Delivered;
use driver_event_loop::{EventLoop, context::Context};
use driver_relocation::{
    keys::{Revocation, Revoked},
    steps::revocation::Pending,
};
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use executor_util::task::spawn_blocking;

use crate::feature::Hosts;

/// How often the record of hosts is read. Commands write it.
const READ_PERIOD: Duration = Duration::from_secs(10);

pub(super) type Revocations = Vec<(Revocation, Pending)>;

pub fn register(event_loop: &mut EventLoop) {
    let cx = &event_loop.cx;
    if Delivered::is_in(&cx.work.options.base_dir) {
        event_loop.work.register::<ReadRecord>();
        event_loop.work.register::<RevokeKey>();
    }
}

fn record(cx: &mut Context, text: &str) {
    let commit = cx.controller.record_event("revocation", text, cx.now());
    cx.submit(commit);
}

struct ReadRecord;

impl Work<Context> for ReadRecord {
    type Key = &'static str;
    type Item = ();
    type Output = Revocations;
    type Error = io::Error;

    const NAME: &'static str = "record of keys";
    const BASIS: Basis = Basis::Shape;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(1));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(_: &Context) -> Vec<Due<Self::Key, ()>> {
        vec![Due::now("hosts", ())]
    }

    fn start(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        _: Permit,
    ) -> Option<Task<Revocations, io::Error>> {
        let options = Arc::clone(&cx.work.options);
        let home = options.paths.dir().parent()?.to_owned();
        let now = cx.now();
        let reading = spawn_blocking(move || {
            let providers: Vec<_> = options.providers.values().map(|decl| &decl.options).collect();
            Revocation::left_to_driver(&home, options.uuid, &providers, now)
        });
        Some(Box::pin(async { reading.await? }))
    }

    fn fold(
        cx: &mut Context,
        _: &Self::Key,
        (): &(),
        result: Result<Revocations, Failure<io::Error>>,
    ) -> Duration {
        let Ok(found) = result else { return READ_PERIOD };
        for (new, _) in &found {
            if cx.features.get::<Hosts>().revocations.iter().all(|(known, _)| known != new) {
                record(cx, &format!("{} may still accept the run's key; revoking it", new.host));
            }
        }
        cx.features.get_mut::<Hosts>().revocations = found;
        READ_PERIOD
    }
}

struct RevokeKey;

impl Work<Context> for RevokeKey {
    type Key = String;
    type Item = (Revocation, Pending);
    type Output = Revoked;
    type Error = io::Error;

    const NAME: &'static str = "key revocation";
    const BASIS: Basis = Basis::Records;
    const RUNNING_MAX: usize = 4;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(2));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising
    }

    fn due(cx: &Context) -> Vec<Due<String, Self::Item>> {
        let revocations = &cx.features.get::<Hosts>().revocations;
        let all = revocations
            .iter()
            .filter(|(one, _)| !super::expulsions::is_awaited(cx, &one.host))
            .cloned();
        all.map(|(one, pending)| Due::now(one.host.to_string(), (one, pending))).collect()
    }

    fn start(
        cx: &mut Context,
        _: &String,
        (revocation, _): &Self::Item,
        permit: Permit,
    ) -> Option<Task<Revoked, io::Error>> {
        let revocation = revocation.clone();
        let scratch = cx.paths.dir().to_owned();
        Some(Box::pin(async move { revocation.perform(&permit, &scratch).await }))
    }

    fn fold(
        cx: &mut Context,
        host: &String,
        (_, pending): &Self::Item,
        result: Result<Revoked, Failure<io::Error>>,
    ) -> Duration {
        match result {
            Ok(Revoked::Now) => record(cx, &format!("{host} no longer accepts the run's key")),
            Ok(Revoked::NotNeeded) => {}
            Err(_logged) => return Duration::from_millis(pending.pause(cx.now()).get()),
        }
        // By then, the record has been read without this host.
        READ_PERIOD * 2
    }
}
