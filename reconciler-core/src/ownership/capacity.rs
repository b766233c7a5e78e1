//! Capacity: what nodes ask of a provider, what it has, and whether one more fits (D16, R92).
//!
//! A provider whose capacity is declared gives nothing that is not declared: what nobody vouches for is not there.

use alloc::{collections::BTreeMap, format, vec::Vec};
use core::fmt;

use crate::{
    effect::admission::{Admission, Capacity, Demand, Resource},
    id::{GroupId, IdempotencyKey, ProviderName},
    limits,
    time::Timestamp,
};

/// Why one more does not fit: what is asked, what is free, and who holds the rest.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Shortage {
    /// Where.
    pub provider: ProviderName,
    /// Of what.
    pub resource: Resource,
    /// How much is asked for.
    pub asked: u64,
    /// How much is there in all.
    pub capacity: u64,
    /// How much of it is taken.
    pub used: u64,
    /// By which groups, the largest first.
    pub holders: Vec<(GroupId, u64)>,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// Holders that are named; the number says the rest.
        const NAMED: usize = 4;
        let Self { provider, resource, asked, capacity, used, holders } = self;
        let free = capacity.saturating_sub(*used);
        write!(
            f,
            "provider {provider} has no capacity: {} {} asked for, {} of {} free",
            resource.text(*asked),
            resource.as_str(),
            resource.text(free),
            resource.text(*capacity),
        )?;
        for (n, (group, amount)) in holders.iter().take(NAMED).enumerate() {
            let before = if n == 0 { "; held by" } else { "," };
            write!(f, "{before} {group} ({})", resource.text(*amount))?;
        }
        match holders.len().saturating_sub(NAMED) {
            0 => Ok(()),
            n => write!(f, " and {n} more"),
        }
    }
}

/// Everything that is taken of one provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    by: BTreeMap<GroupId, Demand>,
    all: Demand,
}

impl Usage {
    /// Takes `demand` for `group`.
    pub fn add(&mut self, group: &GroupId, demand: Demand) {
        let held = self.by.entry(group.clone()).or_default();
        *held = held.and(demand);
        self.all = self.all.and(demand);
    }

    /// Everything together.
    pub const fn all(&self) -> Demand {
        self.all
    }
}

/// What is declared and what is taken, by provider. Only providers whose capacity is declared are in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    of: BTreeMap<ProviderName, (Capacity, Usage)>,
}

impl Ledger {
    /// A ledger of providers of which nothing is taken.
    pub fn new(declared: impl IntoIterator<Item = (ProviderName, Capacity)>) -> Self {
        let of = declared.into_iter().map(|(name, has)| (name, (has, Usage::default())));
        Self { of: of.collect() }
    }

    /// True if no provider's capacity is declared: then everything fits, and nothing need be counted.
    pub fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// True if the capacity of `provider` is declared.
    pub fn covers(&self, provider: &ProviderName) -> bool {
        self.of.contains_key(provider)
    }

    /// Notes that `group` holds `demand` at `provider`, whether or not it fits.
    pub fn hold(&mut self, provider: &ProviderName, group: &GroupId, demand: Demand) {
        if let Some((_, usage)) = self.of.get_mut(provider) {
            usage.add(group, demand);
        }
    }

    /// Takes `demand` for `group` at `provider`, and gives the evidence; none where no capacity is declared.
    ///
    /// # Errors
    /// Says what lacks, and takes nothing.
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

    /// Whether `demand` fits at `provider` beside what is taken.
    ///
    /// # Errors
    /// Says what lacks.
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
