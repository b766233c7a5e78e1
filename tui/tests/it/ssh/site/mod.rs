//! Sites: HTTP routing, certificates, and traffic between hosts that needs no driver.

mod autoscale;
mod backups;
mod certificates;
mod guide;
mod outages;
mod peers;
mod routing;
mod support;
mod visitors;
