//! The in-memory store, for tests and the simulator.

mod backend;
mod operations;
mod ownership;
mod state;
mod store;

pub use backend::MemoryBackend;
pub use store::MemoryStore;
