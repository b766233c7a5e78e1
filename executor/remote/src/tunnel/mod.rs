//! Carries the traffic between nodes on a host and the driver's machine through SSH.
//!
//! ```text
//! probe or proxy ─▶ 127.0.0.1:LOCAL ═ ssh -L ═▶ the node's port                       (to a node)
//! node ─▶ relay on the host ─▶ Unix socket ═ ssh -R ═▶ service, driver or LOCAL     (from a node)
//! ```
//!
//! A node's endpoint names the local ports, so the rest of Levelhead treats it as a local node.

mod calls;
mod gateway;
mod host;
mod provider;
mod record;
mod standby;
mod store;

pub use host::leave_tunnels_alone;
pub(crate) use provider::CLOSE_DELAY;
pub use provider::Tunnelled;
