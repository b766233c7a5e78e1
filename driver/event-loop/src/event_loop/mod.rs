//! The [`EventLoop`]. Only these files can reach its fields, and they only call its components.
//!
//! ```text
//! inbox ─▶ drain ─▶ pass (synchronous) ─▶ submit ─┬─ no intents: continue
//!   ▲                                             └─ intents: barrier until the journal has synced
//!   └── reports ◀── dispatcher ◀── durable intents ◀──────────┘
//! ```
//!
//! While a barrier is open, facts queue up and no pass runs. Triggers coalesce: everything that
//! arrived since the last pass is handled by one pass.

mod pass;
mod route;
mod run;
#[cfg(feature = "sim")]
mod sim;
mod state;
mod step;

pub use run::{DriveError, Ended};
pub use state::EventLoop;
