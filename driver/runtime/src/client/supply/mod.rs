//! Supply-chain checks on request.

mod live;
mod offline;
