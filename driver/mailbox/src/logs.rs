//! Reads the output of a running driver's nodes. The event loop takes no part in that, except to
//! hand over what agents have reported.

use std::{collections::BTreeSet, sync::Arc};

use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{OutputView, Refusal, RefusalKind, refusal::refuse};
use executor_logs::{LogQuery, LogReader, LogSlot, LogSource, from_tail};
use executor_plugin::{AccessError, BoxFuture, LogRequest, LogSender, NodeRef};
use executor_secret::Secrets;
use reconciler_core::{
    id::{LogicalNodeId, ProviderName, Uuid},
    tree::CollectTree as _,
};
use tokio::sync::watch;

use super::handle::Handle;

struct Live {
    handle: Handle,
    published: watch::Receiver<Arc<Snapshot>>,
    subjects: Vec<String>,
}

impl Handle {
    #[doc(hidden)]
    pub fn logs(&self, query: LogQuery) -> Result<LogReader, Refusal> {
        let (mut published, subjects) = (self.published(), query.subjects.clone());
        published.mark_changed();
        let latest = published.borrow().clone();
        start(&latest, Live { handle: self.clone(), published, subjects }, query)
    }
}

/// Checks the subjects of `query` against `snapshot`, and starts reading.
pub fn start(
    snapshot: &Snapshot,
    source: impl LogSource,
    query: LogQuery,
) -> Result<LogReader, Refusal> {
    let invalid = |message, hint: &str| Refusal {
        hint: Some(hint.to_owned()),
        ..refuse(RefusalKind::Invalid, message)
    };
    for subject in &query.subjects {
        let is_group = subject.parse().is_ok_and(|group| snapshot.shape.group(&group).is_some());
        // A slot may appear while it is followed.
        let is_awaited = query.follow && subject.parse::<LogicalNodeId>().is_ok();
        if !is_group && !is_awaited && slots(snapshot, std::slice::from_ref(subject)).is_empty() {
            return Err(invalid(
                format!("there is no node or group `{subject}`"),
                "levelhead status",
            ));
        }
    }
    LogReader::start(source, query).map_err(|why| invalid(why, "see `levelhead logs --help`"))
}

/// The slots that `subjects` name, once for each provider that they have an attempt at.
pub fn slots(snapshot: &Snapshot, subjects: &[String]) -> Vec<LogSlot> {
    let named: Vec<LogicalNodeId> = subjects.iter().filter_map(|it| it.parse().ok()).collect();
    let mut slots: Vec<LogSlot> = Vec::new();
    for (name, group) in snapshot.cluster.groups() {
        let is_named = subjects.is_empty() || subjects.iter().any(|it| it == name.as_str());
        let records = group.records().filter(|it| is_named || named.contains(&it.slot));
        for one in records.flat_map(|record| record.attempts()) {
            if slots.last().is_none_or(|it| it.slot != one.slot || it.provider != one.spec.provider)
            {
                slots.push(LogSlot::new(one.slot.clone(), one.spec.provider.clone()));
            }
            if let Some(slot) = slots.last_mut() {
                slot.attempts.extend(NodeRef::of(one, snapshot.shape.uuid));
            }
        }
    }
    // A provider may have output of a slot that the journal does not know.
    let kept = snapshot.shape.origin().slots_with_kept_logs();
    let kept = kept.filter(|slot| {
        subjects.is_empty() || subjects.iter().any(|name| name == slot.group.as_str())
    });
    let unknown: BTreeSet<_> = kept.chain(named).collect_tree();
    for slot in unknown.into_iter().filter(|slot| snapshot.cluster.record(slot).is_none()) {
        let declared = snapshot.shape.group(&slot.group).map(|group| &group.spec.provider);
        let last = snapshot.shape.origin().releases.list.last();
        let provider = declared.or_else(|| last?.removed.get(&slot.group)).cloned();
        slots.extend(provider.map(|provider| LogSlot::new(slot, provider)));
    }
    // The setup of a new group has output before the group has a slot.
    let unapplied = snapshot.shape.origin().releases.unapplied();
    for (group, provider) in unapplied.iter().flat_map(|release| &release.setups) {
        let is_named = subjects.is_empty() || subjects.iter().any(|name| name == group.as_str());
        if is_named && slots.iter().all(|known| known.slot.group != *group) {
            slots.push(LogSlot::new(LogicalNodeId::new(group.clone(), 0), provider.clone()));
        }
    }
    slots
}

/// An agent's output, as [`from_tail`] takes it.
pub fn tail(output: OutputView) -> (u32, Vec<String>) {
    (output.attempt.get().try_into().unwrap_or(u32::MAX), output.lines)
}

impl LogSource for Live {
    fn run(&self) -> Uuid {
        self.published.borrow().shape.uuid
    }

    fn secrets(&self) -> &Secrets {
        &self.handle.reach().secrets
    }

    fn slots(&mut self) -> Option<Vec<LogSlot>> {
        self.published.has_changed().ok().filter(|changed| *changed)?;
        let latest = self.published.borrow_and_update().clone();
        Some(slots(&latest, &self.subjects))
    }

    fn is_closed(&self) -> bool {
        self.published.has_changed().is_err()
    }

    fn read(
        &self,
        provider: &ProviderName,
        request: LogRequest,
        sink: LogSender,
    ) -> BoxFuture<'static, Result<(), AccessError>> {
        let (provider, handle) =
            (self.handle.reach().access.provider(provider), self.handle.clone());
        Box::pin(async move {
            let result = provider?.logs(&request, sink.clone()).await;
            if result != Err(AccessError::Unsupported) {
                return result;
            }
            let fetch = || async { handle.output(request.slot.clone()).await.ok().map(tail) };
            from_tail(fetch, &request, &sink).await;
            Ok(())
        })
    }
}
