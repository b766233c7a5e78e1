//! Tracks the use of each provider's declared capacity, and decides whether one more node fits.

use alloc::{collections::BTreeMap, format, vec::Vec};
use core::fmt;

use reconciler_value::util::tree::CollectTree as _;

use crate::{
    desired::placement::capacity::{Capacity, Demand, Resource},
    effect::admission::Admission,
    id::{GroupId, IdempotencyKey, ProviderName},
    limits,
    time::Timestamp,
};

/// A provider does not have enough capacity for a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Shortage {
    /// The provider.
    pub provider: ProviderName,
    /// The resource that is short.
    pub resource: Resource,
    /// The amount requested.
    pub asked: u64,
    /// The provider's total amount.
    pub capacity: u64,
    /// The amount in use.
    pub used: u64,
    /// The groups that use it, largest first.
    pub holders: Vec<(GroupId, u64)>,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// The number of groups to name; the rest are only counted.
        const NAMED: usize = 4;
        let Self { provider, resource, asked, capacity, used, holders } = self;
        let free = capacity.saturating_sub(*used);
        write!(
            f,
            "provider {provider} has no capacity: {} {} requested, {} of {} free",
            resource.text(*asked),
            resource.as_str(),
            resource.text(free),
            resource.text(*capacity),
        )?;
        for (n, (group, amount)) in holders.iter().take(NAMED).enumerate() {
            let before = if n == 0 { "; used by" } else { "," };
            write!(f, "{before} {group} ({})", resource.text(*amount))?;
        }
        match holders.len().saturating_sub(NAMED) {
            0 => Ok(()),
            n => write!(f, " and {n} more"),
        }
    }
}

/// The resources in use at one provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    by: BTreeMap<GroupId, Demand>,
    all: Demand,
}

impl Usage {
    /// Adds `demand` to the usage of `group`.
    pub fn add(&mut self, group: &GroupId, demand: Demand) {
        let held = self.by.entry(group.clone()).or_default();
        *held = held.and(demand);
        self.all = self.all.and(demand);
    }

    /// The total usage.
    pub const fn all(&self) -> Demand {
        self.all
    }
}

/// The capacity and usage of each provider that declares a capacity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    of: BTreeMap<ProviderName, (Capacity, Usage)>,
}

impl Ledger {
    /// Creates a ledger in which nothing is in use.
    pub fn new(declared: impl IntoIterator<Item = (ProviderName, Capacity)>) -> Self {
        let of = declared.into_iter().map(|(name, has)| (name, (has, Usage::default())));
        Self { of: of.collect_tree() }
    }

    /// Whether no provider declares a capacity, so that everything fits.
    pub fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// Whether `provider` declares a capacity.
    pub fn covers(&self, provider: &ProviderName) -> bool {
        self.of.contains_key(provider)
    }

    /// Records that `group` uses `demand` at `provider`, whether or not it fits.
    pub fn hold(&mut self, provider: &ProviderName, group: &GroupId, demand: Demand) {
        if let Some((_, usage)) = self.of.get_mut(provider) {
            usage.add(group, demand);
        }
    }

    /// Reserves `demand` for `group` at `provider` and returns the evidence, or `None` if the
    /// provider declares no capacity.
    ///
    /// # Errors
    ///
    /// Fails, and reserves nothing, if the demand does not fit.
    pub fn admit(
        &mut self,
        provider: &ProviderName,
        group: &GroupId,
        demand: Demand,
        now: Timestamp,
    ) -> Result<Option<Admission>, Shortage> {
        self.fits(provider, demand)?;
        let Some((capacity, usage)) = self.of.get_mut(provider) else { return Ok(None) };
        usage.add(group, demand);
        let used = usage.all();
        let text =
            format!("levelhead/admission/1 {provider} {group} {demand:?} {used:?} {capacity:?}");
        Ok(Some(Admission {
            capacity: *capacity,
            used,
            digest: IdempotencyKey::of(text.as_bytes()),
            until: now.after(limits::ADMISSION_LENGTH),
        }))
    }

    /// Checks that `demand` fits into the free capacity of `provider`.
    ///
    /// # Errors
    ///
    /// Names the first resource that is short.
    pub fn fits(&self, provider: &ProviderName, demand: Demand) -> Result<(), Shortage> {
        let Some((capacity, usage)) = self.of.get(provider) else { return Ok(()) };
        let Some(resource) = capacity.lacks(&usage.all, &demand) else { return Ok(()) };
        let holds = usage.by.iter().map(|(group, held)| (group.clone(), held.get(resource)));
        let mut holders: Vec<_> = holds.filter(|(_, amount)| *amount > 0).collect();
        holders.sort_by(|(a, more), (b, less)| less.cmp(more).then_with(|| a.cmp(b)));
        Err(Shortage {
            provider: provider.clone(),
            resource,
            asked: demand.get(resource),
            capacity: capacity.get(resource),
            used: usage.all.get(resource),
            holders,
        })
    }
}
