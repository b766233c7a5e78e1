//! Declared networks: their handler, and how containers join them.

mod handler;
mod membership;

pub(super) use self::membership::{Membership, connect_rest};
