//! The state of a run in one line: the last line of `status` and of a change, and the console's header.

use std::{collections::BTreeSet, fmt};

use driver_protocol::{
    OutstandingKind, OutstandingView, ResourceView, RollbackReleases, RunState, RunView,
    history::Preparation, status::Features,
};
use reconciler_core::{id::GroupId, tree::CollectTree as _};

/// The overall state of a run, as shown to people. JSON has the coarser [`RunState`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Converged,
    Converging,
    /// The run needs an operator, for another reason than a rollback.
    Held,
    /// A deploy has failed, and the driver has undone it or is doing so.
    RolledBack,
    /// No driver is running, so nothing is restarted.
    Unsupervised,
    /// No driver is running, and the run neither has nor wants a node.
    Down,
}

impl Condition {
    pub const fn word(self) -> &'static str {
        match self {
            Self::Converged => "converged",
            Self::Converging => "converging",
            Self::Held => "held",
            Self::RolledBack => "rolled back",
            Self::Unsupervised => "unsupervised",
            Self::Down => "down",
        }
    }
}

/// The parts of the line. `Display` joins them as `status` prints it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Headline {
    pub condition: Condition,
    /// Everything that is wrong, most important first, such as `release 2 failed, 1 is serving`.
    pub causes: Vec<String>,
    /// Such as `5 of 7 nodes ready`.
    pub counts: String,
    /// The arguments of the command to run next, such as `up`.
    pub remedy: Option<&'static str>,
    /// The state of the nodes, which gives the line the prefix that scripts look for.
    state: RunState,
}

impl Headline {
    pub fn of(view: &RunView, features: &Features) -> Self {
        Self::in_state(view.state, view, features)
    }

    /// The headline of a run whose driver has gone since it sent `view`.
    pub fn without_driver(view: &RunView, features: &Features) -> Self {
        Self::in_state(RunState::Unattended, view, features)
    }

    fn in_state(state: RunState, view: &RunView, features: &Features) -> Self {
        let rollback = rollback(view);
        let is_empty = view.nodes.is_empty() && view.orphans.is_empty() && !view.has_work();
        let condition = match features.run_state(state) {
            RunState::Unattended if is_empty => Condition::Down,
            RunState::Unattended => Condition::Unsupervised,
            _ if rollback.is_some() => Condition::RolledBack,
            RunState::Held => Condition::Held,
            RunState::Converging => Condition::Converging,
            RunState::Converged => Condition::Converged,
        };

        // Starting a driver neither undoes `down` nor retries a rolled-back update.
        let remedy = match condition {
            Condition::Converged | Condition::Converging | Condition::Held => None,
            Condition::Unsupervised if !view.has_work() && !view.orphans.is_empty() => {
                Some("orphans list")
            }
            Condition::Unsupervised if rollback.is_none() => Some("driver -d"),
            Condition::Unsupervised | Condition::RolledBack | Condition::Down => Some("up"),
        };

        let mut causes = Vec::from_iter(rollback);
        if features.is_site_down {
            causes.push("the site is down".to_owned());
        }
        if state == RunState::Held {
            causes.extend(obstacles(view));
        }
        if let Some(release) = &features.abandoned_release
            && matches!(release.preparation, Some(Preparation::Failed { .. }))
        {
            causes.push(format!("release {} failed in its setup", release.number));
        }

        Self { condition, causes, counts: counts(view), remedy, state }
    }
}

impl fmt::Display for Headline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.condition == Condition::Down {
            return f.write_str(self.condition.word());
        }

        let prefix = match self.state {
            RunState::Converged => Condition::Converged,
            RunState::Converging => Condition::Converging,
            RunState::Held => Condition::Held,
            RunState::Unattended => Condition::Unsupervised,
        };
        write!(f, "{}: ", prefix.word())?;
        if self.condition == Condition::RolledBack {
            write!(f, "{}: ", self.condition.word())?;
        }
        for cause in &self.causes {
            write!(f, "{cause}; ")?;
        }
        f.write_str(&self.counts)
    }
}

/// The address that visitors open: the first domain, or else that of a service on a port named `http`.
pub fn site_url(resources: &[ResourceView]) -> Option<String> {
    let mut domains = resources.iter().flat_map(|resource| &resource.domains);
    if let Some(domain) = domains.find(|domain| domain.redirects_to.is_none()) {
        return Some(domain.url.clone());
    }

    // Any other service may be a database, whose address is no URL.
    resources.iter().find_map(|resource| {
        let service = resource.spec.as_service()?;
        let address = resource.location.as_ref()?;
        (service.port == "http").then(|| format!("http://{address}"))
    })
}

/// The jobs that are on hold after a deploy was rolled back, if other groups depend on them.
pub fn failed_migrations(view: &RunView) -> impl Iterator<Item = &GroupId> {
    let rolled_back = view.outstanding.iter().filter(|one| one.is_rollback());
    let rolled_back: Vec<_> = rolled_back.filter_map(OutstandingView::group).collect();
    let held = view.groups.iter().filter(|job| job.completed.is_some() && job.held > 0);
    held.map(|job| &job.group).filter(move |job| {
        let mut groups = view.groups.iter();
        groups.any(|group| group.after.contains_key(*job) && rolled_back.contains(&group.group))
    })
}

/// Describes the last deploy that was rolled back, if there is one.
fn rollback(view: &RunView) -> Option<String> {
    let items = view.outstanding.iter().filter(|one| one.is_rollback());
    let latest = items
        .clone()
        .filter_map(|one| Some((one, one.releases?)))
        .max_by_key(|(_, releases)| (releases.failed, releases.restored));
    let jobs = names(failed_migrations(view).map(ToString::to_string));
    let place = jobs.map(|jobs| format!(" in the job {jobs}")).unwrap_or_default();

    // An earlier driver sends no numbers.
    let Some((item, RollbackReleases { failed, restored, partial })) = latest else {
        let groups = names(items.map(|one| one.subject.clone()))?;
        return Some(format!("the update of {groups} failed{place}"));
    };

    let failure = format!("release {failed} failed{place}");
    let group = view.groups.iter().find(|group| group.group.as_str() == item.subject);
    Some(match restored.zip(group) {
        Some((restored, group)) if group.update.is_some() => {
            format!("{failure}, going back to {restored}")
        }
        Some((restored, group)) if partial => {
            format!("{failure}, {} is back at {restored}", group.group)
        }
        Some((restored, group)) if group.ready > 0 => format!("{failure}, {restored} is serving"),
        Some(_) | None => failure,
    })
}

/// The other things that keep a held run from converging.
fn obstacles(view: &RunView) -> impl Iterator<Item = String> {
    let of_kind = |kind| view.outstanding.iter().filter(move |one| one.kind == kind);
    let groups = |kind| names(of_kind(kind).filter_map(|one| Some(one.group()?.to_string())));

    // The rollback already names these jobs.
    let migrations: Vec<_> = failed_migrations(view).cloned().collect();
    let holds = view.holds.iter();
    let held = holds.filter(|hold| hold.group().is_none_or(|group| !migrations.contains(&group)));
    let held = names(held.map(|hold| hold.subject.clone()));

    let paused = groups(OutstandingKind::UpdatePaused);
    let expired = groups(OutstandingKind::Expired);
    let causes = [
        paused.map(|groups| format!("the update of {groups} is paused")),
        expired.map(|groups| format!("{groups} reached a time or cost limit")),
        held.map(|subjects| format!("{subjects} cannot go on")),
    ];
    causes.into_iter().flatten()
}

fn counts(view: &RunView) -> String {
    let counts = format!("{} of {} nodes ready", view.ready, view.want);
    let scheduled = view.groups.iter().filter(|job| view.want == 0 && view.awaits_schedule(job));
    match names(scheduled.map(|job| job.group.to_string())) {
        Some(jobs) => format!("{counts}; scheduled: {jobs}"),
        None => counts,
    }
}

/// The first few of `all`, and the number of the others.
fn names(all: impl Iterator<Item = String>) -> Option<String> {
    const SHOWN: usize = 4;
    let mut all = all.collect_tree::<BTreeSet<_>>().into_iter();
    let first = all.by_ref().take(SHOWN).reduce(|list, name| list + ", " + &name)?;
    Some(if all.len() == 0 { first } else { format!("{first} and {} more", all.len()) })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A run in `state` whose group `web` wants two nodes, and has `ready` of them.
    fn view(state: &str, ready: u32, outstanding: &Value) -> RunView {
        let web = json!({
            "group": "web", "role": "web", "provider": "local", "want": 2, "ready": ready,
            "held": 0, "deleting": 0, "failing": 0, "orphans": 0, "revision": "", "command": [],
            "stages": [],
        });
        let view = json!({
            "schema": 1, "run": "demo", "uuid": "00000000-0000-0000-0000-000000000001",
            "generation": 1, "pass": 1, "at": 0, "state": state, "want": 2, "ready": ready,
            "ribbon_len": 0, "groups": [web], "nodes": [], "holds": [], "passes": [], "events": [],
            "orphans": [], "providers": [], "outstanding": outstanding,
        });
        serde_json::from_value(view).unwrap()
    }

    fn rolled_back(releases: &Value) -> Value {
        json!([{
            "subject": "web", "count": 1, "kind": "rolled-back", "why": "", "waits_for": "person",
            "releases": releases,
        }])
    }

    #[test]
    fn a_rollback_names_its_releases_and_keeps_the_prefix() {
        let item = rolled_back(&json!({"failed": 2, "restored": 1}));
        let headline = Headline::of(&view("held", 2, &item), &Features::default());

        assert_eq!(headline.condition, Condition::RolledBack);
        assert_eq!(
            headline.to_string(),
            "held: rolled back: release 2 failed, 1 is serving; 2 of 2 nodes ready"
        );
    }

    #[test]
    fn a_release_that_only_one_group_runs_is_not_serving() {
        let item = rolled_back(&json!({"failed": 2, "restored": 1, "partial": true}));
        let headline = Headline::of(&view("held", 2, &item), &Features::default());
        assert_eq!(headline.causes, ["release 2 failed, web is back at 1"]);
    }

    #[test]
    fn a_release_without_a_ready_node_is_not_serving() {
        let item = rolled_back(&json!({"failed": 2, "restored": 1}));
        let headline = Headline::of(&view("converging", 0, &item), &Features::default());
        assert_eq!(headline.causes, ["release 2 failed"]);
    }

    #[test]
    fn the_rollback_of_an_earlier_driver_names_its_group() {
        let view = view("held", 2, &rolled_back(&Value::Null));
        assert_eq!(Headline::of(&view, &Features::default()).causes, ["the update of web failed"]);
    }

    #[test]
    fn a_run_without_a_driver_is_unsupervised_or_down() {
        let running = view("converged", 2, &json!([]));
        let lost = Headline::without_driver(&running, &Features::default());
        assert_eq!(lost.to_string(), "unsupervised: 2 of 2 nodes ready");
        assert_eq!(lost.remedy, Some("driver -d"));

        let empty = RunView { want: 0, ready: 0, groups: Vec::new(), ..running };
        let down = Headline::without_driver(&empty, &Features::default());
        assert_eq!((down.to_string().as_str(), down.remedy), ("down", Some("up")));
    }
}
