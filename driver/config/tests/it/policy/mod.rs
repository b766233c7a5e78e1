//! Dependencies, guardrails, hooks, probes and updates.

mod gates;
mod guardrails;
mod hooks;
mod probes;
mod supply;
mod update;
