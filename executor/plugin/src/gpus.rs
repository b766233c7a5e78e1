//! Finds and measures the GPUs of this machine with `nvidia-smi`.

use std::{collections::BTreeMap, io, path::Path, time::Duration};

use executor_util::{
    task::spawn_blocking,
    user_command::{CommandError, UserCommand},
};
use reconciler_model::observed::GpuSurvey;

use crate::traits::{NodeRef, UsageSample};

const QUERY: [&str; 3] = [
    "nvidia-smi",
    "--query-gpu=index,utilization.gpu,memory.used",
    "--format=csv,noheader,nounits",
];
/// The first call after a boot initializes every device, which takes seconds for each.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(20);
/// Leaves the caller time to report CPU and memory without the GPUs.
const USAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// One GPU. Some models do not report their use.
#[derive(Debug, PartialEq, Eq)]
struct Device {
    index: u32,
    percent: Option<u32>,
    memory_mib: Option<u64>,
}

/// Lists the GPUs of this machine.
pub async fn survey() -> GpuSurvey {
    match query(SURVEY_TIMEOUT).await {
        Ok(devices) => GpuSurvey::Found(devices.iter().map(|device| device.index).collect()),
        Err(CommandError::NotStarted(_, error)) if error.kind() == io::ErrorKind::NotFound => {
            GpuSurvey::Unsupported
        }
        Err(error) => {
            GpuSurvey::Failed(format!("nvidia-smi: {}", error.describe(str::to_owned)).into())
        }
    }
}

/// The MiB in use on each GPU of this machine.
pub async fn memory() -> BTreeMap<u32, u64> {
    let devices = query(SURVEY_TIMEOUT).await.unwrap_or_default();
    devices.iter().filter_map(|device| Some((device.index, device.memory_mib?))).collect()
}

/// Adds the use of each node's own GPUs to its sample.
pub async fn measure(nodes: &[NodeRef], samples: &mut [Option<UsageSample>]) {
    let assigned: Vec<_> = nodes.iter().map(|node| node.request.spec.assigned_gpus()).collect();
    if assigned.iter().all(Vec::is_empty) {
        return;
    }
    let devices = query(USAGE_TIMEOUT).await.unwrap_or_default();
    for (own, sample) in assigned.iter().zip(samples) {
        if let Some(sample) = sample {
            add(sample, devices.iter().filter(|device| own.contains(&device.index)));
        }
    }
}

/// Adds the use of all GPUs to the sample of a node that has this machine to itself.
pub async fn measure_machine(sample: &mut UsageSample) {
    add(sample, query(USAGE_TIMEOUT).await.unwrap_or_default().iter());
}

fn add<'a>(sample: &mut UsageSample, devices: impl Iterator<Item = &'a Device> + Clone) {
    sample.gpu_percent =
        devices.clone().filter_map(|device| device.percent).reduce(u32::saturating_add);
    let mib = devices.filter_map(|device| device.memory_mib).reduce(u64::saturating_add);
    sample.gpu_memory = mib.map(|mib| mib.saturating_mul(1 << 20));
}

async fn query(timeout: Duration) -> Result<Vec<Device>, CommandError> {
    let run = spawn_blocking(move || {
        let (argv, dir) = (&QUERY.map(String::from), Path::new("/"));
        UserCommand { argv, dir, env: &[], input: &[], keeps_output: true, timeout }.run()
    });
    // A process that hangs in a broken GPU's kernel driver cannot be killed.
    let ended =
        tokio::time::timeout(timeout, run).await.or(Err(CommandError::TimedOut(timeout)))?;
    let output = ended.map_err(io::Error::from)??;
    Ok(String::from_utf8_lossy(&output).lines().filter_map(parse).collect())
}

fn parse(line: &str) -> Option<Device> {
    let mut fields = line.split(',').map(str::trim);
    Some(Device {
        index: fields.next()?.parse().ok()?,
        percent: fields.next().and_then(|field| field.parse().ok()),
        memory_mib: fields.next().and_then(|field| field.parse().ok()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_and_missing_figures_are_left_out() {
        let output = "WARNING: infoROM is corrupted\n0, 80, 1024\n1, [N/A], 512\n3, 45, [N/A]\n";
        let devices: Vec<_> = output.lines().filter_map(parse).collect();
        assert!(devices.iter().map(|device| device.index).eq([0, 1, 3]));
        let mut sample = UsageSample::new(Duration::ZERO, 0);
        add(&mut sample, devices.iter());
        assert_eq!((sample.gpu_percent, sample.gpu_memory), (Some(125), Some(1_536 << 20)));
    }
}
