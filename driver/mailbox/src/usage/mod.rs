//! Measures the CPU and memory of nodes, only while a client asks.

mod report;
pub mod sampler;
