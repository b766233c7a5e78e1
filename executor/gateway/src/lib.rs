//! Internal: the gateway.
