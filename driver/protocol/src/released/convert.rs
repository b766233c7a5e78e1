//! Converts the state of a run to and from its released shape.
//!
//! The released shape is also what an earlier driver sends. In that direction, the fields that it
//! lacks are read from its text.

use serde::{Deserialize, Deserializer};

use reconciler_core::{effect::ExitStatus, hold::HoldCode, reconcile::WaitCode, time::Timestamp};

use crate::{
    FileProblemKind, OutstandingKind, RollbackReleases, UnreachableHost, legacy::run as legacy,
    released,
};

fn each<A, B: From<A>>(items: Vec<A>) -> Vec<B> {
    items.into_iter().map(B::from).collect()
}

/// Reads a field that may be `null`, as `Some` whenever it is present.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    field: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

impl From<crate::FileView> for released::FileView {
    fn from(view: crate::FileView) -> Self {
        Self {
            path: view.path,
            problem: view.problem,
            differs: view.differs,
            off_differs: view.off_differs,
            revised: view.revised,
        }
    }
}

impl From<released::FileView> for crate::FileView {
    fn from(view: released::FileView) -> Self {
        Self {
            problem_kind: view.problem.as_deref().map(legacy::file_problem_kind),
            path: view.path,
            problem: view.problem,
            differs: view.differs,
            off_differs: view.off_differs,
            revised: view.revised,
        }
    }
}

impl From<crate::NodeView> for released::NodeView {
    fn from(view: crate::NodeView) -> Self {
        Self {
            slot: view.slot,
            stage: view.stage,
            reached: view.reached,
            ready: view.ready,
            deleting: view.deleting,
            off: view.off,
            completed: view.completed,
            hold: view.hold,
            attempt: view.attempt,
            since: view.since,
            pending: view.pending,
            failures: view.failures,
            due: view.due,
            reason: view.reason,
            last_error: view.last_error,
            endpoint: view.endpoint,
            lease: view.lease,
            second: view.second,
            ribbon: view.ribbon,
        }
    }
}

impl From<released::NodeView> for crate::NodeView {
    fn from(view: released::NodeView) -> Self {
        Self {
            location: legacy::location_and_reason(&view.reason).0.map(str::to_owned),
            wait: legacy::wait(&view.reason),
            blocked_by: legacy::blocked_by(&view.reason),
            unsupervised: false,
            running_since: None,
            published: None,
            exit: None,
            pid: None,
            slot: view.slot,
            stage: view.stage,
            reached: view.reached,
            ready: view.ready,
            deleting: view.deleting,
            off: view.off,
            completed: view.completed,
            hold: view.hold,
            attempt: view.attempt,
            since: view.since,
            pending: view.pending,
            failures: view.failures,
            due: view.due,
            reason: view.reason,
            last_error: view.last_error,
            endpoint: view.endpoint,
            lease: view.lease,
            second: view.second,
            ribbon: view.ribbon,
        }
    }
}

impl From<crate::OutstandingView> for released::OutstandingView {
    fn from(view: crate::OutstandingView) -> Self {
        Self {
            subject: view.subject,
            count: view.count,
            why: view.why,
            waits_for: view.waits_for,
            way_out: view.way_out,
        }
    }
}

impl From<released::OutstandingView> for crate::OutstandingView {
    fn from(view: released::OutstandingView) -> Self {
        Self {
            kind: legacy::outstanding_kind(&view.why),
            wait: legacy::wait(&view.why),
            releases: None,
            subject: view.subject,
            count: view.count,
            why: view.why,
            waits_for: view.waits_for,
            way_out: view.way_out,
        }
    }
}

impl From<crate::ProviderView> for released::ProviderView {
    fn from(view: crate::ProviderView) -> Self {
        Self {
            name: view.name,
            listed_at: view.listed_at,
            trouble: view.trouble,
            paused_until: view.paused_until,
        }
    }
}

impl From<released::ProviderView> for crate::ProviderView {
    fn from(view: released::ProviderView) -> Self {
        Self {
            unreachable_hosts: view
                .trouble
                .iter()
                .flat_map(|trouble| legacy::unreachable_hosts(trouble))
                .collect(),
            name: view.name,
            listed_at: view.listed_at,
            trouble: view.trouble,
            paused_until: view.paused_until,
        }
    }
}

impl From<crate::RunView> for released::RunView {
    fn from(view: crate::RunView) -> Self {
        Self {
            schema: view.schema,
            run: view.run,
            uuid: view.uuid,
            driver: view.driver,
            generation: view.generation,
            changed_by: view.changed_by,
            changed_who: view.changed_who,
            pass: view.pass,
            at: view.at,
            state: view.state,
            want: view.want,
            ready: view.ready,
            due: view.due,
            ribbon_len: view.ribbon_len,
            file: view.file.map(Into::into),
            groups: view.groups,
            nodes: each(view.nodes),
            holds: view.holds,
            outstanding: each(view.outstanding),
            passes: view.passes,
            events: view.events,
            orphans: view.orphans,
            providers: each(view.providers),
            drift: view.drift,
        }
    }
}

impl From<released::RunView> for crate::RunView {
    fn from(view: released::RunView) -> Self {
        Self {
            schema: view.schema,
            run: view.run,
            uuid: view.uuid,
            driver: view.driver,
            generation: view.generation,
            requested: None,
            autoscales: false,
            changed_by: view.changed_by,
            changed_who: view.changed_who,
            pass: view.pass,
            at: view.at,
            state: view.state,
            want: view.want,
            ready: view.ready,
            due: view.due,
            ribbon_len: view.ribbon_len,
            file: view.file.map(Into::into),
            groups: view.groups,
            nodes: each(view.nodes),
            holds: view.holds,
            outstanding: each(view.outstanding),
            passes: view.passes,
            events: view.events,
            orphans: view.orphans,
            providers: each(view.providers),
            drift: view.drift,
        }
    }
}

impl From<crate::ExplainView> for released::ExplainView {
    fn from(view: crate::ExplainView) -> Self {
        Self {
            node: view.node.into(),
            rung: view.rung,
            facts: view.facts,
            blockers: view.blockers,
            drift: view.drift,
            text: view.text,
            driven: view.driven,
        }
    }
}

impl From<released::ExplainView> for crate::ExplainView {
    fn from(view: released::ExplainView) -> Self {
        Self {
            node: view.node.into(),
            rung: view.rung,
            facts: view.facts,
            blockers: view.blockers,
            drift: view.drift,
            text: view.text,
            driven: view.driven,
        }
    }
}

impl From<crate::RunDelta> for released::RunDelta {
    fn from(view: crate::RunDelta) -> Self {
        Self {
            at: view.at,
            pass: view.pass,
            generation: view.generation,
            changed_by: view.changed_by,
            changed_who: view.changed_who,
            state: view.state,
            want: view.want,
            ready: view.ready,
            due: view.due,
            ribbon_len: view.ribbon_len,
            ribbon_shift: view.ribbon_shift,
            file: view.file.map(Into::into),
            groups: view.groups,
            groups_gone: view.groups_gone,
            nodes: each(view.nodes),
            nodes_gone: view.nodes_gone,
            passes: view.passes,
            passes_kept: view.passes_kept,
            events: view.events,
            events_kept: view.events_kept,
            holds: view.holds,
            outstanding: view.outstanding.map(each),
            orphans: view.orphans,
            providers: view.providers.map(each),
            drift: view.drift,
        }
    }
}

impl From<released::RunDelta> for crate::RunDelta {
    fn from(view: released::RunDelta) -> Self {
        Self {
            at: view.at,
            pass: view.pass,
            generation: view.generation,
            requested: None,
            changed_by: view.changed_by,
            changed_who: view.changed_who,
            state: view.state,
            want: view.want,
            ready: view.ready,
            due: view.due,
            ribbon_len: view.ribbon_len,
            ribbon_shift: view.ribbon_shift,
            file: view.file.map(Into::into),
            groups: view.groups,
            groups_gone: view.groups_gone,
            nodes: each(view.nodes),
            nodes_gone: view.nodes_gone,
            passes: view.passes,
            passes_kept: view.passes_kept,
            events: view.events,
            events_kept: view.events_kept,
            holds: view.holds,
            outstanding: view.outstanding.map(each),
            orphans: view.orphans,
            providers: view.providers.map(each),
            drift: view.drift,
        }
    }
}

// The JSON of any driver. A driver that knows the added fields always sends the first of them, and
// then all of them override what the text says.

#[derive(Deserialize)]
struct AnyNode {
    #[serde(default, deserialize_with = "present")]
    #[expect(clippy::option_option, reason = "`null` differs from a missing field")]
    wait: Option<Option<WaitCode>>,
    blocked_by: Option<HoldCode>,
    #[serde(default)]
    unsupervised: bool,
    published: Option<String>,
    running_since: Option<Timestamp>,
    exit: Option<ExitStatus>,
    pid: Option<u32>,
    location: Option<String>,
    #[serde(flatten)]
    released: released::NodeView,
}

impl<'de> Deserialize<'de> for crate::NodeView {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let AnyNode {
            wait,
            blocked_by,
            unsupervised,
            published,
            running_since,
            exit,
            pid,
            location,
            released,
        } = AnyNode::deserialize(json)?;
        Ok(match wait {
            Some(wait) => Self {
                running_since,
                wait,
                blocked_by,
                unsupervised,
                location,
                exit,
                pid,
                published,
                ..released.into()
            },
            None => released.into(),
        })
    }
}

#[derive(Deserialize)]
struct AnyOutstanding {
    kind: Option<OutstandingKind>,
    wait: Option<WaitCode>,
    releases: Option<RollbackReleases>,
    #[serde(flatten)]
    released: released::OutstandingView,
}

impl<'de> Deserialize<'de> for crate::OutstandingView {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let AnyOutstanding { kind, wait, releases, released } = AnyOutstanding::deserialize(json)?;
        Ok(match kind {
            Some(kind) => Self { kind, wait, releases, ..released.into() },
            None => released.into(),
        })
    }
}

#[derive(Deserialize)]
struct AnyProvider {
    unreachable_hosts: Option<Vec<UnreachableHost>>,
    #[serde(flatten)]
    released: released::ProviderView,
}

impl<'de> Deserialize<'de> for crate::ProviderView {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let AnyProvider { unreachable_hosts, released } = AnyProvider::deserialize(json)?;
        Ok(match unreachable_hosts {
            Some(unreachable_hosts) => Self { unreachable_hosts, ..released.into() },
            None => released.into(),
        })
    }
}

#[derive(Deserialize)]
struct AnyFile {
    problem_kind: Option<FileProblemKind>,
    #[serde(flatten)]
    released: released::FileView,
}

impl<'de> Deserialize<'de> for crate::FileView {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let AnyFile { problem_kind, released } = AnyFile::deserialize(json)?;
        let file = Self::from(released);
        Ok(Self { problem_kind: problem_kind.or(file.problem_kind), ..file })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn node(fields: &Value) -> crate::NodeView {
        let mut node = json!({
            "slot": "web-0", "stage": "failed", "reached": "new", "ready": false, "deleting": false,
            "attempt": 1, "since": 0, "failures": 0, "ribbon": "",
        });
        node.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(node).unwrap()
    }

    #[test]
    fn the_fields_of_a_node_win_over_its_text() {
        let reason = "on a/b: waiting for unreachable host b";
        let typed = node(&json!({"reason": reason, "wait": null}));
        assert_eq!((typed.wait, typed.location.as_deref()), (None, None));
        assert_eq!(serde_json::from_value::<crate::NodeView>(json!(typed)).unwrap(), typed);
        let later = node(&json!({"reason": reason, "wait": "a-later-code"}));
        assert_eq!(later.wait, Some(WaitCode::Unknown));
    }

    #[test]
    fn the_node_of_an_earlier_driver_is_read_from_the_start_of_its_text() {
        let looping = Some(HoldCode::CrashLoop);
        for (reason, location, wait, blocked_by) in [
            ("on a/b: waiting for unreachable host b", Some("a/b"), Some(WaitCode::Host), None),
            (
                "waiting for the restart budget of 1 per 1m",
                None,
                Some(WaitCode::RestartBudget),
                None,
            ),
            ("waiting for port 80, which web-1 has", None, Some(WaitCode::Port), None),
            ("waiting for its endpoint", None, None, None),
            ("held, restart.crash-loop: waiting for unreachable host db1", None, None, looping),
            ("its group is held: restart.crash-loop", None, None, looping),
            ("retrying after try 1: held, restart.crash-loop", None, None, None),
        ] {
            let node = node(&json!({"reason": reason}));
            let found = (node.location.as_deref(), node.wait, node.blocked_by);
            assert_eq!(found, (location, wait, blocked_by), "{reason}");
        }
    }

    #[test]
    fn an_unreachable_host_of_an_earlier_driver_reads_as_it_did() {
        let line = "host b is unreachable since 2026-01-02T03:04:05Z: ssh: no route";
        let provider = json!({"name": "own", "trouble": line});
        let provider: crate::ProviderView = serde_json::from_value(provider).unwrap();
        let [host] = provider.unreachable_hosts.as_slice() else { panic!("{provider:?}") };
        assert_eq!((host.host.as_str(), host.to_string().as_str()), ("b", line));
    }

    #[test]
    fn the_kind_of_an_outstanding_item_wins_over_its_text() {
        let kind = |kind: Value| {
            let item = json!({
                "subject": "web", "count": 1, "why": "expired: x", "waits_for": "person", "kind": kind,
            });
            serde_json::from_value::<crate::OutstandingView>(item).unwrap().kind
        };
        assert_eq!(kind(Value::Null), OutstandingKind::Expired);
        assert_eq!(kind(json!("nodes")), OutstandingKind::Nodes);
    }
}
