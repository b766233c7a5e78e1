//! The calls with which a client starts a backup, a restore or a deletion of slot data, and follows it.

use reconciler_core::{
    data_task::Restart,
    run_record::{DataAction, DataTask},
};
use serde::{Deserialize, Serialize};

use crate::requester::Requester;

/// The route. It is internal, because an action names files on the driver's machine.
pub const PATH: &str = "/v1/internal/data";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DataCall {
    pub source: Requester,
    #[serde(deserialize_with = "executor_util::json::via_bytes")]
    pub order: DataOrder,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataOrder {
    Begin(DataRequest),
    /// Asks for the progress of the task with this number.
    Follow(u64),
    Cancel(u64),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DataRequest {
    pub action: DataAction,
    /// The reason to stop nodes although no maintenance window allows that.
    pub override_maintenance: Option<String>,
}

/// The response to every call. A new task and an outcome are durable when they arrive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DataProgress {
    pub task: DataTask,
    pub restart: Restart,
    /// True if an earlier driver accepted the task.
    pub is_inherited: bool,
    /// True while any task keeps nodes from running, so that a command's own driver should stay.
    pub keeps_nodes_down: bool,
    /// The bytes that a restore has written so far.
    #[serde(default)]
    pub written: u64,
}
