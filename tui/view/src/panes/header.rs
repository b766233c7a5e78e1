//! The header: one line with the state of the run, in the words of `status`.

use driver_protocol::{CostView, OutstandingView, RunView};
use reconciler_core::release::Outcome;
use tui_kit::style::{clock, palette::Role};
use tui_model::{
    connection::Lost,
    model::{Link, Model},
};
use tui_text::{
    headline::{Condition, Headline, site_url},
    report::error_share,
};

use crate::paint::Line;

const GAP: &str = "  ";

/// On a narrow screen, the parts that come last in this list are left out first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Always shown, and cut if it must be.
    State,
    Warning,
    Run,
    Counts,
    Url,
    Pass,
    Detail,
}

#[derive(Default)]
struct Parts(Vec<(Rank, Role, String)>);

impl Parts {
    fn add(&mut self, rank: Rank, role: Role, text: impl Into<String>) {
        self.0.push((rank, role, text.into()));
    }

    fn line(&self) -> Line {
        self.0.iter().fold(Line::default(), |line, (_, role, text)| {
            let gap = if line.0.is_empty() { " " } else { GAP };
            line.and(Role::Plain, gap).and(*role, text)
        })
    }
}

pub(crate) fn line(model: &Model, width: u16) -> Line {
    let mut parts = Parts::default();
    if let Some(view) = model.shown.as_deref() {
        parts.add(Rank::Run, Role::Strong, view.run.as_str());
    }
    if model.options.read_only {
        parts.add(Rank::Counts, Role::Strong, "[RO]");
    }

    match (&model.link, model.shown.as_deref()) {
        (Link::Lost(lost), _) => disconnected(&mut parts, model, lost),
        (Link::Connecting, _) | (_, None) => parts.add(Rank::State, Role::Draft, "CONNECTING"),
        (_, Some(view)) if model.paused => paused(&mut parts, model, view),
        (Link::Lagging(since), Some(view)) => {
            let age = clock::length(model.now.wall.since(*since));
            parts.add(Rank::State, Role::Draft, format!("LAGGING {age}"));
            present(&mut parts, model, view);
        }
        (Link::Live, Some(view)) => present(&mut parts, model, view),
    }

    while parts.line().width() > usize::from(width) {
        let ranks = parts.0.iter().map(|(rank, ..)| *rank).enumerate();
        let optional = ranks.filter(|(_, rank)| *rank != Rank::State);
        let Some((index, _)) = optional.max_by_key(|(_, rank)| *rank) else { break };
        parts.0.remove(index);
    }
    parts.line()
}

fn present(parts: &mut Parts, model: &Model, view: &RunView) {
    let headline = Headline::of(view, &model.facts.report.features);
    let role = match headline.condition {
        Condition::Converged => Role::Good,
        Condition::Converging => Role::Busy,
        Condition::Held => Role::Hold,
        Condition::RolledBack => Role::Bad,
        Condition::Unsupervised | Condition::Down => Role::Draft,
    };

    let mut state = headline.condition.word().to_uppercase();
    let mut causes = headline.causes.into_iter();
    if let Some(first) = causes.next() {
        state = format!("{state}: {first}");
    }
    parts.add(Rank::State, role, state);
    for cause in causes {
        parts.add(Rank::Warning, Role::Bad, cause);
    }

    // After a rollback the remedy needs a fix first, which the problem describes.
    if let Some(remedy) = headline.remedy.filter(|_| model.is_unsupervised()) {
        parts.add(Rank::Warning, Role::Strong, format!("run levelhead {remedy}"));
    }
    if headline.condition != Condition::Down {
        // A rollback says which release is serving, and its URL is then worth more than the counts.
        let is_rolled_back = headline.condition == Condition::RolledBack;
        let rank = if is_rolled_back { Rank::Detail } else { Rank::Counts };
        parts.add(rank, Role::Plain, headline.counts);
    }

    warnings(parts, model, view);
    if let Some(cost) = &model.cost {
        budget(parts, cost);
    }
    if let Some(url) = site_url(model.reported_resources()).or_else(|| address(model, view)) {
        parts.add(Rank::Url, Role::Plain, url);
    }

    // After a failure, the headline names the release that is serving.
    let has_rollback = view.outstanding.iter().any(OutstandingView::is_rollback);
    let releases = &model.facts.releases;
    let is_rolled_out = releases.first().is_some_and(|newest| newest.result == Outcome::Deployed);
    if !has_rollback
        && is_rolled_out
        && let Some(release) = driver_protocol::history::serving(releases)
    {
        parts.add(Rank::Detail, Role::Plain, format!("release {}", release.number));
    }
    parts.add(Rank::Pass, Role::Faint, format!("pass {}", view.pass));

    if let Some(drivers) = &model.drivers
        && let Some(leader) = &drivers.leader
        && view.driver.as_ref().is_some_and(|driver| driver.pid == leader.pid)
    {
        let standbys = drivers.standbys.len();
        let plural = if standbys == 1 { "" } else { "s" };
        let text = format!("leader {} pid {}, {standbys} standby{plural}", leader.host, leader.pid);
        parts.add(Rank::Detail, Role::Faint, text);
    }
}

/// The address of a service that no group waits for, which is the one that people use. It is not
/// known to speak HTTP.
fn address(model: &Model, view: &RunView) -> Option<String> {
    model.reported_resources().iter().find_map(|resource| {
        let service = resource.spec.as_service()?;
        if view.groups.iter().any(|group| group.after.contains_key(&service.group)) {
            return None;
        }
        Some(format!("{} at {}", resource.id.name, resource.location.as_ref()?))
    })
}

/// Adds the work and the troubles that leave the run's state as it is.
fn warnings(parts: &mut Parts, model: &Model, view: &RunView) {
    let features = &model.facts.report.features;
    if let Some(deploying) = &features.deploying {
        parts.add(Rank::Warning, Role::Busy, deploying.to_string());
    }

    if let Some(failing) = features.traffic.iter().find(|traffic| traffic.is_failing()) {
        let all = || model.traffic_of(&failing.service);
        let errors = all().map(|traffic| traffic.errors).fold(0, u64::saturating_add);
        let requests = all().map(|traffic| traffic.requests).fold(0, u64::saturating_add);
        let text = format!("{}: {} errors", failing.service, error_share(errors, requests));
        parts.add(Rank::Warning, Role::Bad, text);
    }

    for provider in view.providers.iter().filter(|provider| provider.trouble.is_some()) {
        let text = match provider.unreachable_hosts.as_slice() {
            [] => format!("{} unreachable", provider.name),
            [host] => host.headline(),
            hosts => format!("{} hosts of {} unreachable", hosts.len(), provider.name),
        };
        parts.add(Rank::Warning, Role::Bad, text);
    }

    if !view.orphans.is_empty() {
        parts.add(Rank::Warning, Role::Bad, format!("orphans {}", view.orphans.len()));
    }
}

/// Adds the hourly price, the spend, and the next or last expiry.
fn budget(parts: &mut Parts, cost: &CostView) {
    if cost.has_prices() {
        let limit = cost.max_total.map(|limit| format!(" of {limit}")).unwrap_or_default();
        let text = format!("{}/h, spent {}{limit}", cost.per_hour, cost.spent);
        parts.add(Rank::Counts, Role::Plain, text);
    }

    if cost.next.is_some() {
        parts.add(Rank::Warning, Role::Hold, "EXPIRED (budget clear)");
    } else if let Some(at) = cost.next_expiry() {
        let text = format!("expires in {}", clock::length(at.since(cost.at)));
        parts.add(Rank::Url, Role::Plain, text);
    }
}

fn paused(parts: &mut Parts, model: &Model, view: &RunView) {
    parts.add(Rank::State, Role::Hold, format!(" PAUSED at pass {} ", view.pass));

    let newest = model.live.as_ref().map_or(view.pass, |live| live.pass);
    if let behind @ 1.. = newest.get().saturating_sub(view.pass.get()) {
        parts.add(Rank::Warning, Role::Draft, format!("{behind} behind"));
    }

    let zone = model.zone();
    parts.add(Rank::Counts, Role::Plain, format!("{} {}", zone.of_day(view.at), zone.name()));
}

fn disconnected(parts: &mut Parts, model: &Model, lost: &Lost) {
    let word = if lost.incompatible { "INCOMPATIBLE" } else { "DISCONNECTED" };
    let age = clock::length(model.now.wall.since(lost.since));
    parts.add(Rank::State, Role::Bad, format!("{word} {age}"));

    if model.drivers.is_some() {
        parts.add(Rank::Warning, Role::Bad, "no leader reachable");
    }
    if let Some(retry) = lost.retry {
        let text = match clock::left(retry.at, model.now.wall) {
            Some(left) => format!("retry {} in {left} ({} now)", retry.nth, model.keys("R")),
            None => format!("retry {}", retry.nth),
        };
        parts.add(Rank::Warning, Role::Plain, text);
    }
}
