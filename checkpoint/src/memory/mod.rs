//! The in-memory store, for tests and the simulator.

mod operations;
mod ownership;
mod store;

pub use store::MemoryStore;
