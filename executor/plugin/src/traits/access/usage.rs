//! The CPU and memory that a node uses.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// One reading of a workload and all its descendants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UsageSample {
    /// The CPU time used since the workload started. The caller derives a rate from two readings.
    pub cpu_time: Duration,
    /// The memory in use, in bytes, without file cache that the kernel can drop.
    pub memory: u64,
    /// The time from the start of the workload to this reading, if the provider knows it.
    pub uptime: Option<Duration>,
    /// The utilization of its GPUs, where 100 is one device.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_percent: Option<u32>,
    /// The memory in use on its GPUs, in bytes.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpu_memory: Option<u64>,
}

impl UsageSample {
    /// Creates a reading.
    pub const fn new(cpu_time: Duration, memory: u64) -> Self {
        Self { cpu_time, memory, uptime: None, gpu_percent: None, gpu_memory: None }
    }

    /// Adds the workload's uptime.
    #[must_use]
    pub const fn with_uptime(self, uptime: Duration) -> Self {
        Self { uptime: Some(uptime), ..self }
    }
}
