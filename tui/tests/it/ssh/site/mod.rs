//! Sites: HTTP routing, certificates, and traffic between hosts that needs no driver.

mod autoscale;
mod certificates;
mod guide;
mod peers;
mod routing;
mod support;
