//! Finds and measures the GPUs of this machine with `nvidia-smi`.

use std::{collections::BTreeMap, env, io, path::Path, time::Duration};

use executor_util::{
    task::spawn_blocking,
    user_command::{CommandError, UserCommand},
};
use reconciler_model::observed::{DeviceMemory, GpuSurvey};

use crate::traits::{NodeRef, UsageSample};

/// The variable with which a batch system or a lab's rule gives a user some of the devices.
pub const VISIBLE_DEVICES: &str = "CUDA_VISIBLE_DEVICES";

const QUERY: [&str; 3] = [
    "nvidia-smi",
    "--query-gpu=index,utilization.gpu,memory.used,memory.total,uuid",
    "--format=csv,noheader,nounits",
];
const UUID_PREFIX: &str = "GPU-";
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
    total_mib: Option<u64>,
    uuid: String,
}

/// Lists the GPUs of this machine.
pub async fn survey() -> GpuSurvey {
    match query(SURVEY_TIMEOUT).await {
        Ok(devices) => GpuSurvey::Found(devices.iter().map(|device| device.index).collect()),
        Err(CommandError::NotStarted(_, error)) if error.kind() == io::ErrorKind::NotFound => {
            GpuSurvey::Unsupported
        }
        Err(error) => failed(&error),
    }
}

/// The GPUs of this machine, or the `listed` ones, that [`VISIBLE_DEVICES`] leaves to this process.
pub async fn survey_visible(listed: Option<&[u32]>) -> GpuSurvey {
    let Some(variable) = env::var_os(VISIBLE_DEVICES) else {
        return match listed {
            Some(listed) => GpuSurvey::Found(listed.to_vec()),
            None => survey().await,
        };
    };
    let variable = variable.to_string_lossy();

    // The variable alone says which devices there are, unless it names them by UUID.
    let devices = match query(SURVEY_TIMEOUT).await {
        Ok(devices) => Some(devices),
        Err(error) if variable.contains(UUID_PREFIX) => return failed(&error),
        Err(_unavailable) => None,
    };
    let mut found = visible(&variable, devices.as_deref().unwrap_or_default());

    if let Some(listed) = listed {
        found = listed.iter().copied().filter(|index| found.contains(index)).collect();
    } else if let Some(devices) = devices {
        found.retain(|index| devices.iter().any(|device| device.index == *index));
    }
    GpuSurvey::Found(found)
}

/// The indices that `variable` names. As in CUDA, the list ends at its first invalid entry.
fn visible(variable: &str, devices: &[Device]) -> Vec<u32> {
    let mut indices = Vec::new();
    for index in variable.split(',').map_while(|entry| index_of(entry.trim(), devices)) {
        // A device that a survey has twice would be shared.
        if !indices.contains(&index) {
            indices.push(index);
        }
    }
    indices
}

/// `entry` is an index, or the beginning of exactly one UUID.
fn index_of(entry: &str, devices: &[Device]) -> Option<u32> {
    if !entry.starts_with(UUID_PREFIX) {
        return entry.parse().ok();
    }
    let mut matching = devices.iter().filter(|device| device.uuid.starts_with(entry));
    let first = matching.next()?;
    matching.next().is_none().then_some(first.index)
}

fn failed(error: &CommandError) -> GpuSurvey {
    GpuSurvey::Failed(format!("nvidia-smi: {}", error.describe(str::to_owned)).into())
}

/// The memory of each GPU of this machine, whose devices the file may have `listed`.
pub async fn memory(listed: Option<&[u32]>) -> BTreeMap<u32, DeviceMemory> {
    let mut found = BTreeMap::new();
    for Device { index, memory_mib, total_mib, .. } in
        query(SURVEY_TIMEOUT).await.unwrap_or_default()
    {
        if let Some(used_mib) = memory_mib {
            found.insert(index, DeviceMemory { used_mib, total_mib, is_listed: listed.is_some() });
        }
    }
    found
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
        total_mib: fields.next().and_then(|field| field.parse().ok()),
        uuid: fields.next().unwrap_or_default().to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visible_devices_are_read_as_cuda_reads_them() {
        let output = "0, 0, 3, 9, GPU-aa11\n1, 0, 3, 9, GPU-aa22\n2, 0, 3, 9, GPU-bb33\n";
        let devices: Vec<_> = output.lines().filter_map(parse).collect();
        for (variable, expected) in [
            ("2,1", &[2, 1][..]),
            ("1, 1", &[1]),
            ("GPU-aa22,GPU-b", &[1, 2]),
            ("0,-1,2", &[0]),
            ("GPU-aa", &[]),
            ("MIG-aa11", &[]),
            ("NoDevFiles", &[]),
            ("", &[]),
        ] {
            assert_eq!(visible(variable, &devices), expected, "{variable}");
        }
    }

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
