//! Lists and deletes the data of slots.

use std::{collections::BTreeSet, fs, io};

use driver_controller::options::Options;
use executor_plugin::{ReleaseContent, SlotData};
use reconciler_core::{id::ProviderName, run_record::SlotDataSet, tree::CollectTree as _};

use crate::{error::DataError, store::open_slot_store};

/// The slot data at each provider that the run has or had.
pub async fn list_slot_data(options: &Options) -> Vec<(ProviderName, io::Result<Vec<SlotData>>)> {
    let dirs = fs::read_dir(options.paths.providers()).into_iter().flatten().flatten();
    let names = dirs.filter_map(|dir| dir.file_name().to_str()?.parse().ok());
    let former: BTreeSet<ProviderName> =
        names.filter(|name| !options.providers.contains_key(name)).collect_tree();
    let providers: Vec<_> = options.providers.keys().cloned().chain(former).collect();
    let mut all = Vec::new();
    for provider in providers {
        match open_slot_store(options, &provider) {
            Ok(Some(store)) => all.push((provider, store.list().await)),
            Ok(None) => {}
            Err(error) => all.push((provider, Err(error))),
        }
    }
    all
}

/// Deletes as much of `sets` as it can.
pub(crate) async fn delete(options: &Options, sets: &[SlotDataSet]) -> Result<(), DataError> {
    let providers: BTreeSet<_> = sets.iter().map(|set| &set.provider).collect_tree();
    let mut errors = Vec::new();
    for provider in providers {
        if let Err(error) = delete_at(options, provider, sets).await {
            errors.push(error.to_string());
        }
    }
    if errors.is_empty() { Ok(()) } else { Err(DataError::SlotData(errors)) }
}

async fn delete_at(
    options: &Options,
    provider: &ProviderName,
    sets: &[SlotDataSet],
) -> io::Result<()> {
    let Some(store) = open_slot_store(options, provider)? else { return Ok(()) };
    let own = sets.iter().filter(|set| set.provider == *provider);
    store.delete(&own.map(as_listed).collect::<Vec<_>>()).await
}

fn as_listed(set: &SlotDataSet) -> SlotData {
    let data = SlotData::new(set.slot.clone(), set.id.clone(), set.location.clone());
    SlotData { releases: set.is_shared.then_some(ReleaseContent::Code), ..data }
}
