//! Keeps track of the backend that one provider points to, and asks it for its id when that is
//! needed.

use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use driver_protocol::{Refusal, RefusalCode, RefusalKind, refusal::refuse};
use executor_plugin::Provider;
use executor_util::documents::Documents;
use reconciler_core::{
    effect::{Inspection, Listing},
    id::{ProviderName, Uuid},
    observed::{LeaseFacts, ProviderMetadata},
    redact::Redacted,
    resource::ResourceRecord,
    tree::CollectTree as _,
};

use super::{
    binding::{Binding, Held, Mismatch},
    machine::Tie,
    record::{Identity, Record, unstamped},
};

/// Leases that are inspected one by one when the listing is incomplete.
const INSPECTED_MAX: usize = 8;

/// One provider and the backend of its leases.
pub(super) struct Guard {
    pub(super) name: ProviderName,
    pub(super) provider: Arc<dyn Provider>,
    /// Set if the leases were on another machine when the driver started.
    pub(super) tie: Option<Tie>,
    /// True if the last check found them there.
    is_elsewhere: AtomicBool,
    pub(super) run: Uuid,
    pub(super) documents: Documents,
    /// False for a command that only plans.
    pub(super) may_write: bool,
    binding: Mutex<Binding>,
    /// The start and the result of the last query for the id. Callers that wait together share one
    /// query.
    last_query: tokio::sync::Mutex<Option<(Instant, Result<(), Redacted>)>>,
    /// The last time that a backend which is recorded as gone did not answer.
    pub(super) last_silence: tokio::sync::Mutex<Option<Instant>>,
}

impl Guard {
    pub(super) fn new(
        (name, provider): (ProviderName, Arc<dyn Provider>),
        run: Uuid,
        documents: Documents,
        (held, resources): (Vec<Held>, &[&ResourceRecord]),
        may_write: bool,
    ) -> Self {
        let record = Record::read(&documents, &name);
        let mut binding = Binding::new(Identity::declared(provider.as_ref()), record);
        if provider.backend().is_none() {
            let mut leases = held.iter().filter_map(|one| one.lease.as_ref());
            binding.has_leases = Some(leases.all(|lease| provider.recognizes(lease)));
        }
        binding.set_held(held, resources);
        let (binding, last_query) = (Mutex::new(binding), tokio::sync::Mutex::default());
        Self {
            name,
            provider,
            tie: None,
            is_elsewhere: AtomicBool::new(false),
            run,
            documents,
            may_write,
            binding,
            last_query,
            last_silence: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn binding(&self) -> MutexGuard<'_, Binding> {
        self.binding.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that the leases are not on another driver's machine.
    pub(super) fn check_machine(&self) -> Result<(), Mismatch> {
        let place = self.tie.as_ref().and_then(Tie::elsewhere);
        self.is_elsewhere.store(place.is_some(), Ordering::Relaxed);
        place.map_or(Ok(()), |place| Err(Mismatch::Elsewhere(place)))
    }

    /// The result of the last such check. It reads no document.
    pub(super) fn is_elsewhere(&self) -> bool {
        self.is_elsewhere.load(Ordering::Relaxed)
    }

    /// Checks the backend as it was last seen.
    pub(super) fn check(&self) -> Result<(), Mismatch> {
        self.check_machine()?;
        if self.was_gone() {
            return Ok(());
        }
        let mut binding = self.binding();
        binding.check().or_else(|mismatch| {
            // `levelhead provider confirm` may have replaced the document.
            let newer = |record: &Record| record.backend.is_same(&binding.current);
            let Some(record) = Record::read(&self.documents, &self.name).filter(newer) else {
                return Err(mismatch);
            };
            binding.record = Some(record);
            binding.check()
        })
    }

    /// True if the backend has an id to ask for.
    pub(super) fn has_id(&self) -> bool {
        let backend = self.provider.backend();
        backend.is_some_and(|backend| backend.always_has_id() || self.binding().has_id())
    }

    /// Takes the ids from the provider's responses since `since`. Returns false if they had none.
    pub(super) fn note_reported(&self, since: Instant) -> bool {
        let backend = self.provider.backend();
        let ids = backend.map(|backend| backend.reported_ids(since)).unwrap_or_default();
        let mut binding = self.binding();
        for id in &ids {
            (binding.current.id, binding.identified) = (Some(id.clone()), true);
            // With several ids, any of them may have given the response.
            if binding.check().is_err() {
                break;
            }
        }
        !ids.is_empty()
    }

    /// Asks the backend for its id, unless a query began at `since` or later.
    pub(super) async fn identify(&self, since: Instant) -> Result<(), Redacted> {
        let Some(backend) = self.provider.backend().filter(|_| self.has_id()) else {
            return Ok(());
        };
        let mut last = self.last_query.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(began, _)| *began >= since) {
            return result.clone();
        }
        let began = Instant::now();
        let result = backend.id(self.run).await.map_err(|failure| failure.message).map(|id| {
            let mut binding = self.binding();
            binding.identified = true;
            binding.current.id = id.or_else(|| binding.current.id.take());
        });
        *last = Some((began, result.clone()));
        result
    }

    /// Checks that the response to a call that began at `began` came from the backend of the
    /// leases.
    pub(super) async fn vouch(&self, began: Instant) -> Result<(), Redacted> {
        let asked =
            if self.note_reported(began) { Ok(()) } else { self.identify(Instant::now()).await };
        self.check().map_err(|mismatch| self.reason(&mismatch))?;
        // A backend that never gave an id is known by its address.
        asked.or_else(|why| if self.binding().has_id() { Err(why) } else { Ok(()) })
    }

    /// Finds out where the provider points now. An unreachable backend leaves the last state as it
    /// is.
    pub(super) async fn refresh(&self, since: Instant) {
        if self.is_gone().await {
            return;
        }
        if !self.note_reported(since) {
            let _unreachable = self.identify(since).await;
        }
        if self.needs_proof() {
            self.seek_proof(&self.provider.list_owned(self.run).await).await;
        }
    }

    fn needs_proof(&self) -> bool {
        let binding = self.binding();
        binding.is_unrecorded() && binding.has_leases != Some(true)
    }

    /// Accepts the backend for leases without a recorded one as soon as it shows one of them.
    pub(super) async fn seek_proof(&self, listing: &Listing) {
        if self.needs_proof() && self.provider.backend().is_some() {
            let found = self.count_leases(listing).await.ok().map(|count| count > 0);
            let mut binding = self.binding();
            binding.has_leases = binding.has_leases.max(found);
        }
    }

    /// Counts the leases that the present backend has. Without a complete listing, only a sample is
    /// inspected.
    pub(super) async fn count_leases(&self, listing: &Listing) -> Result<usize, Redacted> {
        let held = self.binding().held().to_vec();
        if let Listing::Complete(owned) | Listing::Partial(owned, _) = listing {
            let owned = owned.iter().filter(|lease| !lease.site.unproven);
            let listed: BTreeSet<Uuid> = owned.map(|lease| lease.attempt).collect_tree();
            let count = held.iter().filter(|one| listed.contains(&one.attempt.uuid)).count();
            if count > 0 || matches!(listing, Listing::Complete(_)) {
                return Ok(count);
            }
        }
        for one in held.iter().take(INSPECTED_MAX) {
            let lease = one.lease.as_ref().map(unstamped);
            match self.provider.inspect(self.run, &one.slot, one.attempt, lease.as_ref()).await {
                Inspection::Present { .. } => return Ok(1),
                Inspection::Absent => {}
                Inspection::Unknown { why } => return Err(why),
            }
        }
        Ok(0)
    }

    /// Records the present backend as the one of new leases. Call it only after a successful check.
    pub(super) async fn bind_async(&self) -> io::Result<Record> {
        let wanted = self.binding().wanted_record();
        if self.binding().record.as_ref() != Some(&wanted) {
            self.save(wanted.clone()).await?;
        }
        self.binding().gained = true;
        Ok(wanted)
    }

    /// Makes `record` the present one, once it is durable.
    pub(super) async fn save(&self, record: Record) -> io::Result<()> {
        if self.may_write {
            let name = self.name.clone();
            let new = record.clone();
            let saved = self.documents.submit(move |documents| {
                // The first creates of a run all arrive here at once.
                if Record::read(documents, &name).as_ref() == Some(&new) {
                    return Ok(());
                }
                new.write(documents, &name)
            });
            saved.await?;
        }
        self.binding().record = Some(record);
        Ok(())
    }

    /// Like [`Self::bind_async`], before the event loop runs. This blocks.
    pub(super) fn bind(&self) -> io::Result<Record> {
        let mut binding = self.binding();
        let wanted = binding.wanted_record();
        if binding.record.as_ref() != Some(&wanted) {
            if self.may_write {
                wanted.write(&self.documents, &self.name)?;
            }
            binding.record = Some(wanted.clone());
        }
        binding.gained = true;
        Ok(wanted)
    }

    /// Records that the present backend is the one of all leases. Returns the new generation.
    pub(super) fn confirm(&self) -> io::Result<u64> {
        self.tie.as_ref().map_or(Ok(()), Tie::claim)?;
        let record = self.binding().confirmed_record();
        record.write(&self.documents, &self.name).map(|()| record.generation)
    }

    /// Checks that `lease` was made on the present backend, if it says where.
    pub(super) fn check_lease(&self, lease: Option<&LeaseFacts>) -> Result<(), Redacted> {
        self.check_handle(lease.map(|lease| &lease.handle))
    }

    /// Checks that the lease or resource with `handle` was made on the present backend.
    pub(super) fn check_handle(&self, handle: Option<&ProviderMetadata>) -> Result<(), Redacted> {
        self.check().map_err(|mismatch| self.reason(&mismatch))?;
        let home = handle.and_then(Identity::of_handle).map(|(home, _)| home);
        let foreign = home.filter(|home| !self.binding().accepts(home));
        foreign.map_or(Ok(()), |home| Err(self.reason(&Mismatch::Moved(home))))
    }

    /// The refusal for `mismatch`. There is none while the backend is only unverified, or on
    /// another machine.
    pub(super) fn refusal(&self, mismatch: &Mismatch) -> Option<Refusal> {
        let (name, binding) = (&self.name, self.binding());
        let (current, leases) = (&binding.current, binding.holdings());
        let (message, hint, code) = match mismatch {
            Mismatch::Unverified | Mismatch::Elsewhere(_) => return None,
            Mismatch::Moved(home) => (
                format!(
                    "provider `{name}` now points to {current}, but it still has {leases} on \
                     {home}. \
                     Point it back, or confirm that both are the same backend"
                ),
                format!("levelhead provider confirm {name}"),
                RefusalCode::BackendMoved { provider: name.clone() },
            ),
            Mismatch::NoneFound => (
                format!(
                    "provider `{name}` has {leases} from a release that recorded no backend, and \
                     {current} has none \
                     of them"
                ),
                force_hint(name),
                RefusalCode::Other,
            ),
        };
        Some(refuse(RefusalKind::Forbidden, message).with_hint(hint).with_code(code))
    }

    /// `mismatch` in one line, for the status of the provider.
    pub(super) fn reason(&self, mismatch: &Mismatch) -> Redacted {
        if let Mismatch::Elsewhere(place) = mismatch {
            let name = &self.name;
            return format!(
                "provider `{name}` runs its nodes on {place}; they are not supervised until the \
                 driver there leads again"
            )
            .into();
        }
        Redacted::from(match self.refusal(mismatch) {
            Some(refusal) => one_line(&refusal),
            None => format!("cannot verify that provider `{}` reaches its leases", self.name),
        })
    }
}

/// The hint for a backend that has none of the leases. It is not a bare command, because pasting it
/// may leak machines.
pub(super) fn force_hint(provider: &ProviderName) -> String {
    format!(
        "point the provider back; only if its nodes are gone for good, forget them with \
         `levelhead provider confirm {provider} --force`"
    )
}

/// The message and the hint of `refusal` in one line.
pub(super) fn one_line(refusal: &Refusal) -> String {
    let (message, hint) = (&refusal.message, refusal.hint.as_deref().unwrap_or_default());
    // Only this hint is a bare command.
    if matches!(refusal.code, RefusalCode::BackendMoved { .. }) {
        format!("{message} with `{hint}`")
    } else {
        format!("{message}; {hint}")
    }
}
