//! Sites: HTTP routing, certificates, and traffic between hosts that needs no driver.

mod certificates;
mod peers;
mod routing;
mod support;
