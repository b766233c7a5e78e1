//! The event loop, run against a fake provider and a real journal.

mod agents;
mod ambiguity;
mod clock_jump;
mod differential;
mod drift;
mod failures;
mod fresh_plans;
mod guardrails;
mod maintenance;
mod passes;
mod permits;
mod plans;
mod preflights;
mod reload;
mod run_rules;
mod start_stop;
mod updates;
