//! Explanations of decisions, holds and convergence.

mod decisions;
mod hold_pages;
mod outlook;
mod reason_facts;
mod reasons;
