//! The rows of the in-memory store.

use std::{collections::BTreeMap, sync::Arc};

use reconciler_model::{
    checkpoint::Direction,
    cost::Ledger,
    hold::Hold,
    id::{
        Fence, GroupId, LogicalNodeId, OperationId, PassNumber, PlanHash, PlanSerial, ResourceId,
        StepId, Uuid,
    },
    observed::{NodeRecord, Rollout, Shared},
    ownership::{ControllerId, OperationLease, Ownership},
    resource::ResourceRecord,
    time::Timestamp,
};

use crate::{
    model::{
        event::{EventDetails, EventRow, EventWrite, PassRow},
        operation::{OpenOperation, OperationRow, OperationStatus},
        operation_lease::LeaseRow,
        record::{GroupWrite, RecordWrite, RolloutWrite, ShapeRow, UsedPlan},
        recovered::{EVENTS_TAIL, Recovered},
        step::StepRow,
    },
    store::{Commit, ResourceWrite, StoreError, event_data, rules, rules::commit::CommitRows},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    pub(crate) shape: Option<ShapeRow>,
    pub(crate) used: BTreeMap<PlanHash, PlanSerial>,
    pub(crate) operations: BTreeMap<OperationId, OperationRow>,
    pub(crate) steps: BTreeMap<StepId, Arc<StepRow>>,
    pub(crate) records: BTreeMap<LogicalNodeId, Shared<NodeRecord>>,
    pub(crate) holds: BTreeMap<GroupId, Hold>,
    pub(crate) rollouts: BTreeMap<GroupId, Rollout>,
    pub(crate) resources: BTreeMap<ResourceId, Arc<ResourceRecord>>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) leases: BTreeMap<OperationId, OperationLease>,
    /// By attempt.
    pub(crate) ownership: BTreeMap<Uuid, Ownership>,
    pub(crate) events: Vec<Arc<EventRow>>,
    pub(crate) event_details: Arc<EventDetails>,
    /// The new row of each event of the commit being applied, or `None` for a repeat.
    event_rows: Vec<Option<u64>>,
    pub(crate) passes: BTreeMap<PassNumber, PassRow>,
}

impl State {
    pub(super) fn apply(
        &mut self,
        commit: &Commit,
        writes: &[ResourceWrite],
        fence: Fence,
    ) -> Result<(), StoreError> {
        rules::commit::apply(self, commit, &ControllerId::of_process(0, "memory"), fence)?;
        let rows = std::mem::take(&mut self.event_rows);
        for (index, data) in event_data(writes) {
            if let (Some(Some(seq)), Some(event)) = (rows.get(*index), commit.events.get(*index)) {
                Arc::make_mut(&mut self.event_details).0.insert((*seq, event.at), data.clone());
            }
        }
        for write in &commit.records {
            match write {
                RecordWrite::Put(record) => {
                    self.records.insert(record.slot.clone(), Shared::clone(record));
                }
                RecordWrite::Remove(slot) => drop(self.records.remove(slot)),
            }
        }
        Ok(())
    }

    /// The ownership rows, ordered by slot and attempt.
    pub(super) fn owned(&self) -> Vec<Ownership> {
        let mut rows: Vec<_> = self.ownership.values().cloned().collect();
        rows.sort_by_key(|row| (row.identity.slot.clone(), row.identity.attempt.ordinal));
        rows
    }

    fn lease_row(&self, operation: OperationId, lease: &OperationLease) -> Option<LeaseRow> {
        let row = self.operations.get(&operation)?;
        Some(LeaseRow {
            operation,
            group: row.group.clone(),
            plan: row.plan,
            lease: lease.clone(),
            machine: String::new(),
            target: None,
            way_back: row.compensation.is_some() || row.direction == Direction::Rollback,
        })
    }

    pub(super) fn recovered(&self, fence: Fence) -> Recovered {
        let open = self.operations.values().filter(|row| row.status == OperationStatus::Active);
        let steps = || self.steps.values().map(AsRef::as_ref);
        let steps_of = |id| steps().filter(move |step| step.operation == id).cloned();
        let last_operation = self.operations.keys().next_back().copied().unwrap_or_default();
        let last_step = self.steps.keys().next_back().copied().unwrap_or_default();
        let tail = self.events.len().saturating_sub(EVENTS_TAIL as usize);
        Recovered {
            fence,
            previous_owner: None,
            shape: self.shape.clone(),
            file_digest: self.shape.as_ref().and_then(|row| row.file_digest.clone()),
            serial: self.used.values().max().map_or(PlanSerial::default(), |top| top.next()),
            last_pass: self.passes.keys().next_back().copied().unwrap_or_default(),
            next_operation: last_operation.next(),
            next_step: last_step.next(),
            records: self.records.values().map(|record| NodeRecord::clone(record)).collect(),
            group_holds: self.holds.iter().map(|(g, hold)| (g.clone(), hold.clone())).collect(),
            rollouts: self.rollouts.iter().map(|(g, r)| (g.clone(), r.clone())).collect(),
            open_operations: open
                .map(|row| OpenOperation { row: row.clone(), steps: steps_of(row.id).collect() })
                .collect(),
            events: self.events.iter().skip(tail).map(|event| EventRow::clone(event)).collect(),
            leases: self
                .leases
                .iter()
                .filter_map(|(id, lease)| self.lease_row(*id, lease))
                .collect(),
            unreadable: Vec::new(),
        }
    }
}

impl CommitRows for State {
    fn put_pass(&mut self, row: &PassRow) -> Result<(), StoreError> {
        self.passes.insert(row.pass, row.clone());
        Ok(())
    }

    fn current_shape(&mut self) -> Result<Option<ShapeRow>, StoreError> {
        Ok(self.shape.clone())
    }

    fn put_shape(&mut self, row: &ShapeRow) -> Result<(), StoreError> {
        self.shape = Some(row.clone());
        Ok(())
    }

    fn insert_plan(&mut self, plan: &UsedPlan, _at: Timestamp) -> Result<bool, StoreError> {
        Ok(self.used.insert(plan.hash, plan.serial).is_none())
    }

    fn put_group(&mut self, write: &GroupWrite) -> Result<(), StoreError> {
        match &write.hold {
            Some(hold) => self.holds.insert(write.group.clone(), hold.clone()),
            None => self.holds.remove(&write.group),
        };
        Ok(())
    }

    fn put_rollout(&mut self, write: &RolloutWrite) -> Result<(), StoreError> {
        match &write.rollout {
            Some(rollout) => self.rollouts.insert(write.group.clone(), rollout.clone()),
            None => self.rollouts.remove(&write.group),
        };
        Ok(())
    }

    fn put_event(&mut self, event: &EventWrite) -> Result<(), StoreError> {
        let subject = event.subject.to_string();
        let newest = self.events.iter_mut().rev().find(|row| row.subject == subject);
        if let Some(row) = newest.filter(|row| row.kind == event.kind && row.text == event.text) {
            let row = Arc::make_mut(row);
            row.count = row.count.saturating_add(1);
            row.at = event.at;
            row.pass = event.pass;
            self.event_rows.push(None);
            return Ok(());
        }
        let seq = self.events.last().map_or(1, |row| row.seq.saturating_add(1));
        self.event_rows.push(Some(seq));
        self.events.push(Arc::new(EventRow {
            seq,
            first_at: event.at,
            at: event.at,
            pass: event.pass,
            subject,
            kind: event.kind.to_string(),
            text: event.text.clone(),
            count: 1,
        }));
        Ok(())
    }
}
