//! The work that each driver really cannot do, and how that changes over time.

use reconciler_core::leadership::{Obstacle, Obstacles};

use crate::{
    scenario::rng::Rng,
    world::{config::RENTED, hosts::OWN},
};

/// The parts of a leader's work that a driver cannot do, one bit each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Fault(u8);

impl Fault {
    const HOST_A: Self = Self(0b00001);
    const HOST_B: Self = Self(0b00010);
    /// Both of those hosts, and the provider's other ones.
    const PROVIDER_OWN: Self = Self(0b00111);
    const PROVIDER_RENTED: Self = Self(0b01000);
    /// Both providers, and the journal.
    pub(super) const DISK: Self = Self(0b11111);

    const KINDS: [Self; 5] =
        [Self::HOST_A, Self::HOST_B, Self::PROVIDER_OWN, Self::PROVIDER_RENTED, Self::DISK];

    const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// True if a driver with this fault can do all that one with `other` can, and more.
    pub(super) const fn is_less_than(self, other: Self) -> bool {
        other.includes(self) && !self.includes(other)
    }

    /// The obstacles that a check finds.
    pub(super) fn obstacles(self) -> Obstacles {
        if self == Self::DISK {
            return [Obstacle::Disk].into();
        }
        let name = |text: &str| text.parse().expect("a valid provider name");
        let host = |host: &str| Obstacle::Host { provider: name(OWN), host: host.into() };
        let all = [
            (Self::HOST_A, host("a")),
            (Self::HOST_B, host("b")),
            (Self::PROVIDER_OWN, Obstacle::Provider { provider: name(OWN) }),
            (Self::PROVIDER_RENTED, Obstacle::Provider { provider: name(RENTED) }),
        ];
        all.into_iter().filter(|(fault, _)| self.includes(*fault)).map(|(_, it)| it).collect()
    }
}

/// Changes the faults of all drivers until the last change is due.
pub(super) struct Faults {
    rng: Rng,
    pub(super) of: Vec<Fault>,
    /// The mean time between changes, in seconds.
    interval: u64,
    pub(super) last_change_by: u64,
    /// True if the faults come with the lead, as an overload does. Such a run flaps most easily.
    follow_leader: bool,
}

impl Faults {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "faults of drivers");
        let of = (0..rng.between(2, 4)).map(|_| Fault::default()).collect();
        let (interval, follow_leader) = (*rng.pick(&[5, 40, 300, 2_000]), rng.one_in(3));
        let last_change_by = if interval > 300 { 9_000 } else { rng.between(60, 1_800) };
        Self { rng, of, interval, last_change_by, follow_leader }
    }

    /// Returns true if a fault has changed in this second.
    pub(super) fn step(&mut self, leader: usize, now: u64) -> bool {
        if now > self.last_change_by || !self.rng.one_in(self.interval) {
            return false;
        }
        let (before, kind) = (self.of.clone(), *self.rng.pick(&Fault::KINDS));
        let one = usize::try_from(self.rng.below(before.len() as u64)).unwrap_or(0);
        match self.rng.below(6) {
            _ if self.follow_leader => {
                self.of.fill(Fault::default());
                self.of[leader] = kind;
            }
            0 => self.of.iter_mut().for_each(|fault| *fault = fault.and(kind)),
            1 => self.of[leader] = before[leader].and(kind),
            2 => self.of[one] = kind,
            _ => self.of[one] = Fault::default(),
        }
        self.of != before
    }
}
