//! Internal: gateways.
