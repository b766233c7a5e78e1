//! `ClusterManager`, against a cloud in memory. `driver/tests/it/supervision/differential.rs` compares it
//! with the driver.

mod cloud;
mod life;
mod responses;
mod saved;
mod spelling;
