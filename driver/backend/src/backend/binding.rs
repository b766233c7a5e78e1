//! Decides whether a provider still points to the backend of its leases. No I/O happens here.

use reconciler_core::{
    id::{AttemptId, LogicalNodeId},
    observed::LeaseFacts,
    resource::ResourceRecord,
};

use super::record::{Identity, Record};

/// An attempt that has a lease, or may have one.
#[derive(Clone)]
pub(super) struct Held {
    pub(super) slot: LogicalNodeId,
    pub(super) attempt: AttemptId,
    pub(super) lease: Option<LeaseFacts>,
}

/// The reason that a provider's responses are no evidence about its leases.
pub(super) enum Mismatch {
    /// The leases were made on this other backend.
    Moved(Identity),
    /// The leases have no recorded backend, and the present one has none of them.
    NoneFound,
    /// The leases are on this other machine, and only a driver there reaches them.
    Elsewhere(String),
    /// It may be the right backend, but it has not shown that yet.
    Unverified,
}

/// The backend that a provider points to, and the backends of its leases.
pub(super) struct Binding {
    pub(super) current: Identity,
    /// True once the backend has reported its id, or that it has none.
    pub(super) identified: bool,
    pub(super) record: Option<Record>,
    /// Whether the backend has any of the leases. Needed only if nothing is recorded.
    pub(super) has_leases: Option<bool>,
    /// True if a lease may have been made or adopted since `held` was set.
    pub(super) gained: bool,
    held: Vec<Held>,
    /// The ids of the volumes and networks that the backend may have.
    resources: Vec<String>,
    /// The distinct backends that are stored with the leases.
    stamps: Vec<Identity>,
    /// True if an attempt has no backend stored with it. The record then applies to it.
    unstamped: bool,
    /// The highest generation that is stored with a lease.
    generation: u64,
}

impl Binding {
    pub(super) const fn new(current: Identity, record: Option<Record>) -> Self {
        Self {
            current,
            identified: false,
            record,
            has_leases: None,
            gained: false,
            held: Vec::new(),
            resources: Vec::new(),
            stamps: Vec::new(),
            unstamped: false,
            generation: 0,
        }
    }

    pub(super) fn held(&self) -> &[Held] {
        &self.held
    }

    /// True if the backend may have a lease, a volume or a network.
    pub(super) const fn is_in_use(&self) -> bool {
        !self.held.is_empty() || !self.resources.is_empty()
    }

    /// The leases and resources, for a message.
    pub(super) fn holdings(&self) -> String {
        holdings(self.held.len(), self.resources.iter().cloned())
    }

    pub(super) fn set_held(&mut self, held: Vec<Held>, resources: &[&ResourceRecord]) {
        (self.gained, self.unstamped) = (false, false);
        self.stamps.clear();
        self.resources = resources.iter().map(|record| record.id.to_string()).collect();
        let leases = held.iter().map(|one| one.lease.as_ref().map(|lease| &lease.handle));
        for handle in leases.chain(resources.iter().map(|record| Some(&record.handle))) {
            match handle.and_then(Identity::of_handle) {
                Some((backend, generation)) => {
                    self.generation = self.generation.max(generation);
                    if !self.stamps.contains(&backend) {
                        self.stamps.push(backend);
                    }
                }
                None => self.unstamped = true,
            }
        }
        self.held = held;
    }

    /// The backends on which the leases were made, as far as they are recorded.
    fn homes(&self) -> impl Iterator<Item = &Identity> {
        let recorded = self.record.as_ref().map(|record| &record.backend);
        // The record has the better description.
        let described = move |stamp| recorded.filter(|it| it.is_same(stamp)).unwrap_or(stamp);
        let for_the_rest = recorded.filter(|_| self.unstamped || self.gained);
        for_the_rest.into_iter().chain(self.stamps.iter().map(described))
    }

    /// True if the backend has reported an id, now or earlier.
    pub(super) fn has_id(&self) -> bool {
        let recorded = self.record.iter().map(|record| &record.backend);
        recorded.chain(&self.stamps).chain([&self.current]).any(|backend| backend.id.is_some())
    }

    /// True if there are only leases of release 0.1, which recorded no backend.
    pub(super) fn is_unrecorded(&self) -> bool {
        self.record.is_none()
            && self.stamps.is_empty()
            && self.held.iter().any(|one| one.lease.is_some())
    }

    /// True if a lease made on `home` belongs to the present backend.
    pub(super) fn accepts(&self, home: &Identity) -> bool {
        let confirmed = |record: &Record| {
            record.backend.is_same(&self.current)
                && record.confirmed.iter().any(|earlier| earlier.is_same(home))
        };
        home.is_same(&self.current) || self.record.as_ref().is_some_and(confirmed)
    }

    pub(super) fn check(&self) -> Result<(), Mismatch> {
        if let Some(home) = self.homes().find(|home| !self.accepts(home)) {
            // The same backend may answer at a new address.
            let may_match = home.kind == self.current.kind && home.id.is_some() && !self.identified;
            return Err(if may_match {
                Mismatch::Unverified
            } else {
                Mismatch::Moved(home.clone())
            });
        }
        match (self.is_unrecorded(), self.has_leases) {
            (false, _) | (true, Some(true)) => Ok(()),
            (true, Some(false)) => Err(Mismatch::NoneFound),
            (true, None) => Err(Mismatch::Unverified),
        }
    }

    /// The record for the present backend. Another backend than the recorded one starts a new
    /// generation.
    pub(super) fn wanted_record(&self) -> Record {
        let mut backend = self.current.clone();
        let (generation, confirmed) = match &self.record {
            Some(record) if record.backend.is_same(&backend) => {
                backend.id = backend.id.or_else(|| record.backend.id.clone());
                (record.generation, record.confirmed.clone())
            }
            Some(record) => (record.generation.max(self.generation) + 1, Vec::new()),
            None => {
                backend.id = backend.id.or_else(|| self.stamps.first()?.id.clone());
                (self.generation.max(1), Vec::new())
            }
        };
        Record { generation, backend, confirmed, is_gone: false }
    }

    /// The record after an operator confirmed that the present backend is the one of all leases.
    pub(super) fn confirmed_record(&self) -> Record {
        let earlier = self.record.iter().flat_map(|it| it.confirmed.iter().chain([&it.backend]));
        let mut confirmed: Vec<Identity> = Vec::new();
        for home in earlier.chain(&self.stamps) {
            if !confirmed.contains(home) {
                confirmed.push(home.clone());
            }
        }
        let last = self.record.as_ref().map_or(0, |record| record.generation).max(self.generation);
        Record { generation: last + 1, backend: self.current.clone(), confirmed, is_gone: false }
    }
}

/// Lists a number of leases and some resources, as in "2 leases and volume.data".
pub(super) fn holdings(leases: usize, resources: impl Iterator<Item = String>) -> String {
    let leases = match leases {
        0 => None,
        1 => Some("1 lease".to_owned()),
        count => Some(format!("{count} leases")),
    };
    let all: Vec<String> = leases.into_iter().chain(resources).collect();
    match all.as_slice() {
        // The first lease is being created.
        [] => "1 lease".to_owned(),
        [one] => one.clone(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    }
}
