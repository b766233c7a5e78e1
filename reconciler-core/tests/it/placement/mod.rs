//! Placement of nodes on providers and sites.

mod choices;
mod fleet;
mod moves;
mod properties;
