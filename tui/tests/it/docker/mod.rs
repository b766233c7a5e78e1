//! The real program on a real Docker Engine.

mod agent;
mod agent_joins;
mod agent_static;
mod back;
mod by_hand;
mod connection;
mod data;
#[path = "../../../../executor/tests/it/docker/engine.rs"]
mod engine;
mod engines;
mod fleet;
mod foreign;
mod guide;
mod images;
mod interval;
mod left;
mod life;
mod moved;
mod output;
mod own;
mod preflight;
mod restart;
mod rivals;
mod settings;
mod tls_door;
mod update;
mod update_probes;
