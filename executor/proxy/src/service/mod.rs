//! Runs the services of a run: one proxy process for each, fed with the nodes that get traffic.
//!
//! - `routes` keeps each proxy's table current, and drains a node before it is stopped.
//! - `handler` starts, inspects and stops the proxies, through `control`.
//! - `dns` does the same for the run's DNS server.
//! - `strays` stops the proxies that a replaced journal does not know.
//! - `native` also creates a service at a provider that has its own, such as Kubernetes.
//! - `names` tells providers which nodes the name of a group should give.
//! - `load` counts the connections of a group for `autoscale`.
//! - `others` shares the tables with the gateways.
//! - `standby` runs the same proxies beside a standby driver, for the nodes that `reach` finds.
//! - `addresses` fills the `{service:…}` and `{nodes:…}` placeholders, and `fill` applies them to
//!   the calls of a provider.

mod addresses;
mod control;
mod dns;
mod fill;
mod handler;
mod load;
mod names;
mod native;
mod others;
mod reach;
mod routes;
mod standby;
mod strays;
mod together;
mod tunnels;

pub use fill::has_addresses;
pub use others::{OtherProxies, listed_groups};
pub use routes::{CutOff, RemoteDrain, Services, View, port_of};
pub use standby::StandbyServices;
