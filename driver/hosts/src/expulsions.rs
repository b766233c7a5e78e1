//! Journals the expelled hosts, and gives every host that list. An expelled one then stops its nodes.

use std::{collections::BTreeMap, io, time::Duration};

use checkpoint::store::Commit;
use driver_event_loop::{EventLoop, context::Context};
use driver_relocation::peer::Target;
use driver_work::{Basis, Due, Failure, Task, Work};
use executor_plugin::permit::Permit;
use reconciler_core::{
    expulsion,
    id::ProviderName,
    observed::gateways::Machine,
    resource::ResourceFact,
    run_record::{Expulsion, Expulsions, Presence, Recovery, RunFact},
    time::Millis,
};

use crate::{feature::Hosts, replaced};

/// The pause between two tries in the first day of a host's absence, and afterwards.
const RETRY: Duration = Duration::from_secs(2);
const LATE_RETRY: Duration = Duration::from_secs(30);
/// The same through other hosts, of which this many are tried. `ufw limit ssh` allows that rate.
const JUMP_RETRY: Duration = Duration::from_secs(8);
const JUMP_HOSTS_MAX: usize = 3;
const DAY: Millis = Millis::from_secs(24 * 3_600);

/// The list that each host has got from this driver.
pub(super) type Told = BTreeMap<String, Expulsions>;

fn known(cx: &Context) -> &Expulsions {
    &cx.controller.cluster().run_record().expelled
}

fn store(cx: &mut Context, all: Expulsions, event: Option<String>) {
    cx.controller.cluster.fold_run_record(RunFact::Expelled(all));
    let commit = match event {
        Some(text) => cx.controller.record_event("host", &text, cx.now()),
        None => Commit { at: cx.now(), ..Commit::default() },
    };
    cx.submit(commit);
    cx.facts.request_pass();
}

/// The recovery that has started this driver, unless that is recorded.
pub(crate) fn new_recovery(cx: &Context) -> Option<Recovery> {
    let fence = cx.controller.fence();
    if !expulsion::is_recovering(cx.controller.cluster(), fence) {
        return None;
    }
    let server = replaced::own_server(&cx.work.options)?;
    Some(Recovery { fence, at: cx.now(), server, journal: replaced::journal_id(&cx.work.options) })
}

/// Call it after the first listings, and before the first decision.
pub(crate) fn record_recovery(cx: &mut Context, recovery: Recovery) {
    let mut commit = Commit { at: cx.now(), ..Commit::default() };
    cx.controller.adopt_successors(&mut commit);
    cx.submit(commit);
    let text =
        format!("the run was recovered on {}; earlier drivers are replaced", recovery.server);
    store(cx, Expulsions { recovery: Some(recovery), ..known(cx).clone() }, Some(text));
}

/// Brings the list up to date.
pub(crate) fn follow(cx: &mut Context) {
    let cluster = cx.controller.cluster();
    let mut all = expulsion::current(cluster, cx.controller.shape(), cx.now());
    let stranded = expulsion::stranded_volumes(cluster, cx.controller.shape()).into_iter();
    for (id, host) in
        stranded.map(|(record, host)| (record.id.clone(), host.to_owned())).collect::<Vec<_>>()
    {
        cx.controller.fold_resource(&id, ResourceFact::GivenUp, cx.now());
        store(
            cx,
            known(cx).clone(),
            Some(format!("{id} is not deleted: it stays on {host}, which has left the file")),
        );
    }
    let mut addresses = all.addresses.clone();
    let listed = replaced::hosts(&cx.work.options).into_iter();
    addresses.extend(listed.map(|(host, (_, target))| (host, target.to_string())));
    for expulsion in &mut all.hosts {
        if let Some(address) = addresses.get(&expulsion.host) {
            expulsion.address = Some(address.clone());
        }
    }
    if addresses != all.addresses && replaced::address(&cx.work.options).is_some() {
        all.addresses = addresses;
    }
    if all != *known(cx) {
        store(cx, all, None);
    }
}

/// True while the run's key is still needed to stop the nodes on `target`.
pub(super) fn is_awaited(cx: &Context, target: &Target) -> bool {
    let address = Some(target.to_string());
    known(cx).hosts.iter().any(|host| host.presence == Presence::Away && host.address == address)
}

fn is_connected(cx: &Context, provider: &ProviderName, host: &str) -> bool {
    let sites = cx.work.providers.get(provider).and_then(|provider| provider.sites());
    sites.is_some_and(|sites| sites.states().get(host) == Some(&None))
}

pub fn register(event_loop: &mut EventLoop) {
    event_loop.work.register::<TellHosts>();
}

struct TellHosts;

#[derive(Clone, PartialEq)]
pub(crate) struct Notice {
    host: String,
    jump_host: Option<Target>,
    provider: ProviderName,
    target: Target,
    list: Expulsions,
    is_connected: bool,
}

/// Only the driver's own path to a host may be cut, and that host may have no reason to call the others.
fn through_others(cx: &Context, notice: &Notice) -> Vec<Due<String, Notice>> {
    let own_hosts = &cx.features.get::<Hosts>().copies.own_hosts;
    let mut due = Vec::new();
    for (name, (provider, target)) in replaced::hosts(&cx.work.options) {
        let is_own = own_hosts.contains(&Machine::Host(provider.clone(), name.clone()));
        if provider == notice.provider
            && !is_own
            && is_connected(cx, &provider, &name)
            && due.len() < JUMP_HOSTS_MAX
        {
            let key = format!("{} through {name}", notice.host);
            due.push(Due::now(key, Notice { jump_host: Some(target), ..notice.clone() }));
        }
    }
    due
}

impl Work<Context> for TellHosts {
    type Key = String;
    type Item = Notice;
    type Output = Presence;
    type Error = io::Error;

    const NAME: &'static str = "list of expelled hosts";
    const BASIS: Basis = Basis::Records;
    const TIME_MAX: Option<Duration> = Some(Duration::from_mins(10));

    fn is_active(cx: &Context) -> bool {
        cx.work.is_supervising && (known(cx).recovery.is_some() || !known(cx).hosts.is_empty())
    }

    fn due(cx: &Context) -> Vec<Due<String, Notice>> {
        let all = known(cx);
        let mut hosts = replaced::hosts(&cx.work.options);
        for Expulsion { provider, host, address, .. } in &all.hosts {
            if let Some(Ok(target)) = address.as_deref().map(str::parse) {
                hosts.entry(host.clone()).or_insert((provider.clone(), target));
            }
        }
        let list = all.notice();
        let mut due = Vec::new();
        for (host, (provider, target)) in hosts {
            let is_connected = is_connected(cx, &provider, &host);
            let is_due = match all.of(&host).map(|own| own.presence) {
                Some(Presence::Away) => true,
                // Hosts ban an address that keeps failing to log in.
                Some(Presence::LockedOut) => is_connected,
                // These only keep it for a replaced driver that asks.
                Some(Presence::Stopped) | None => {
                    is_connected
                        && all.recovery.is_some()
                        && cx.features.get::<Hosts>().told.get(&host) != Some(&list)
                }
            };
            let notice = Notice {
                host: host.clone(),
                jump_host: None,
                provider,
                target,
                list: list.clone(),
                is_connected,
            };
            if !is_connected && all.of(&host).is_some_and(|own| own.presence == Presence::Away) {
                due.extend(through_others(cx, &notice));
            }
            if is_due {
                due.push(Due::now(host, notice));
            }
        }
        due
    }

    fn start(
        cx: &mut Context,
        _: &String,
        notice: &Notice,
        permit: Permit,
    ) -> Option<Task<Presence, io::Error>> {
        let options = &cx.work.options;
        let target = notice.target.clone();
        let peer = match notice.jump_host.clone() {
            Some(jump_host) => replaced::peer(options, &notice.provider, jump_host)?.onward(target),
            None => replaced::peer(options, &notice.provider, target)?,
        };
        let list = notice.list.clone();
        Some(Box::pin(async move { peer.tell(&permit, &list).await }))
    }

    fn fold(
        cx: &mut Context,
        _: &String,
        notice: &Notice,
        result: Result<Presence, Failure<io::Error>>,
    ) -> Duration {
        let host = &notice.host;
        let mut all = known(cx).clone();
        let own = all.of(host).cloned();
        let Ok(presence) = result else {
            if own.is_none_or(|own| cx.now().since(own.since) >= DAY) {
                return LATE_RETRY;
            }
            return if notice.jump_host.is_some() { JUMP_RETRY } else { RETRY };
        };
        cx.features.get_mut::<Hosts>().told.insert(host.clone(), notice.list.clone());
        // Further nodes may have been given up meanwhile.
        let is_current =
            notice.list.of(host).is_some() && all.notice().of(host) == notice.list.of(host);
        if let Some(own) = own.filter(|own| is_current && own.presence != presence) {
            let state = if presence == Presence::Stopped {
                "runs no node that was given up"
            } else {
                "cannot be checked"
            };
            all.put(Expulsion { presence, since: cx.now(), ..own });
            store(cx, all, Some(format!("host {host} is back, and {state}")));
        }
        RETRY
    }
}
