//! The data of the writer's volume on each host, and its copying between them.

use std::{collections::BTreeMap, io, sync::Arc};

use driver_data::{
    DataError,
    seals::{Sealer, Sealing},
    volume_moves::{Copier, VolumeCopy},
};
use executor_plugin::permit::Permit;
use executor_volume::{NotKept, VolumeError};
use reconciler_core::resource::ResourceRecord;

use super::work::{Effect, Worker};
use crate::{Defect, scenario::rng::Rng};

/// The host that the file names for the volume.
pub(crate) const FIRST_HOST: &str = "a";

/// The hosts that have a whole copy, each with the time at which that was made.
pub(crate) struct WholeCopies(pub(crate) BTreeMap<String, u64>);

impl Default for WholeCopies {
    fn default() -> Self {
        Self([(FIRST_HOST.to_owned(), 0)].into())
    }
}

/// The host of `record`, if it is a copy that a move has left.
pub(crate) fn host_of_copy(record: &ResourceRecord) -> Option<&str> {
    record.spec.as_volume().filter(|volume| volume.copy_of.is_some())?.site.as_deref()
}

impl Worker {
    pub(crate) fn copier(self) -> Copier {
        Arc::new(move |permit, copy| Box::pin(self.clone().copy(permit, copy)))
    }

    pub(crate) fn sealer(self) -> Sealer {
        Arc::new(move |permit, sealing| Box::pin(self.clone().seal(permit, sealing)))
    }

    async fn seal(self, permit: Permit, Sealing { seal, .. }: Sealing) -> Result<(), DataError> {
        self.enter(&permit, Effect::Seal(&seal)).await;
        let host = seal.copy.site.unwrap_or_default();
        self.shared.with(|sim| {
            if sim.resources.down.contains(&host) {
                return Err(VolumeError::Io(io::Error::other("injected by the scenario")).into());
            }
            sim.log(&format!("driver {} seals the copy on {host}", self.process));
            Ok(())
        })
    }

    async fn copy(self, permit: Permit, copy: VolumeCopy) -> Result<Vec<NotKept>, DataError> {
        self.enter(&permit, Effect::Copy(&copy)).await;
        let from = copy.volume.spec.site.unwrap_or_default();
        let began = self.shared.with(|sim| {
            sim.log(&format!(
                "driver {} copies the volume from {from} to {}",
                self.process, copy.to
            ));
            sim.attachments.whole.0.remove(&copy.to);
            sim.now()
        });
        self.delay("copy", 20_000).await;
        self.shared.with(|sim| {
            sim.record_activity();
            let is_cut_off =
                [&from, &copy.to].iter().any(|host| sim.resources.down.contains(*host));
            let is_full = !sim.settles && Rng::new(sim.seed, ("full host", began)).one_in(5);
            if is_cut_off || is_full {
                return Err(VolumeError::Io(io::Error::other("injected by the scenario")).into());
            }
            if sim.defect != Some(Defect::CopyFaked) && sim.attachments.whole.0.contains_key(&from)
            {
                sim.attachments.whole.0.insert(copy.to, began);
            }
            Ok(Vec::new())
        })
    }
}
