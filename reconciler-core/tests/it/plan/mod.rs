//! Plans: their steps, order, hash and refusals.

mod changes;
mod graph;
mod guardrails;
mod hash;
mod images;
mod operations;
mod refusal;
mod saves;
pub(crate) mod steps;
