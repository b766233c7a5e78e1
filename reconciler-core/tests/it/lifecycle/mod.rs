//! Stopping, starting and restarting nodes, and the order that gates impose.

mod gates;
mod gates_completed_job;
mod gates_update;
mod node_manager;
mod restart_order;
mod run_state;
mod shutdown;
mod stop_order;
