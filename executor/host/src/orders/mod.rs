//! Standing orders: the host restarts crashed services and its gateway, and stops overdue jobs, while no
//! driver supervises them.
//!
//! ```text
//! driver ═ SSH ═▶ server ─ socket ─▶ keeper ─▶ the same providers, under the same fence and locks
//! ```
//!
//! - `keeper` is a detached process. It has the orders and their secrets in memory only.
//! - `relay` passes them from the driver to the keeper, and starts that.
//! - `stop` ends nodes at a shutdown, at their `time_limit`, and on a host that was expelled.
//! - `files` is how the two tell each other of stops and restarts.

pub(crate) mod files;
pub(crate) mod keeper;
pub(crate) mod relay;
pub(crate) mod stop;
