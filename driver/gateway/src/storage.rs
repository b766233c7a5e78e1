//! The place of the state that outlives a driver.

use std::{collections::BTreeMap, io, path::PathBuf};

use driver_work::Task;
use executor_gateway::protocol::Pem;
use executor_plugin::permit::Permit;
use executor_proxy::gateway_status::GatewayStatus;
use executor_secret::Secrets;
use executor_util::{documents::Documents, task::spawn_blocking};
use reconciler_core::{desired::SecretRef, id::Uuid, tree::CollectTree as _};

use crate::{
    certificates,
    logins::{LoginError, read_login},
    machine::Machine,
};

/// The folder of the gateways' documents and keys.
pub(crate) const FOLDER: &str = "gateways";
/// The document that has the [`Addresses`].
const MACHINES: &str = "machines.json";

/// The machines that may have an entry of the run, each with its `HOST:PORT` for the others.
pub type Addresses = BTreeMap<Machine, Option<String>>;

/// The simulator has its own, because threads would change the order of its events.
pub trait Storage: Send + Sync {
    fn read_machines(&self) -> Task<Addresses, io::Error>;
    fn write_machines(&self, permit: &Permit, machines: Addresses) -> Task<(), io::Error>;
    fn read_status(&self) -> Task<GatewayStatus, io::Error>;
    fn write_status(&self, permit: &Permit, status: GatewayStatus) -> Task<(), io::Error>;
    /// Reads or makes the certificate that the run's gateways show each other.
    fn identity(&self, permit: &Permit, run: Uuid) -> Task<Pem, io::Error>;

    /// Reads the `USER:PASSWORD` that `reference` stands for.
    fn login(&self, secrets: Secrets, reference: SecretRef) -> Task<String, LoginError> {
        blocking(move || read_login(&secrets, &reference))
    }
}

/// The journal and the state directory.
pub(crate) struct Disk {
    pub(crate) state_dir: PathBuf,
    pub(crate) services_dir: PathBuf,
}

/// Runs `job` on a thread that may block, once the result is awaited.
pub(crate) fn blocking<T, E>(job: impl FnOnce() -> Result<T, E> + Send + 'static) -> Task<T, E>
where
    T: Send + 'static,
    E: From<io::Error> + Send + 'static,
{
    Box::pin(async move { spawn_blocking(job).await.map_err(io::Error::from)? })
}

impl Storage for Disk {
    fn read_machines(&self) -> Task<Addresses, io::Error> {
        let documents = Documents::of(&self.state_dir).folder(FOLDER);
        blocking(move || {
            let Some(bytes) = documents.get(MACHINES)? else { return Ok(Addresses::new()) };
            match serde_json::from_slice::<Vec<_>>(&bytes) {
                Ok(list) => Ok(list.into_iter().collect_tree()),
                Err(error) => {
                    let advice = documents.how_to_remove(MACHINES);
                    let text = format!("{error}; to start with an empty list, {advice}");
                    Err(io::Error::new(io::ErrorKind::InvalidData, text))
                }
            }
        })
    }

    fn write_machines(&self, _permit: &Permit, machines: Addresses) -> Task<(), io::Error> {
        let documents = Documents::of(&self.state_dir).folder(FOLDER);
        Box::pin(async move {
            if machines.is_empty() {
                documents.remove_async(MACHINES).await
            } else {
                documents.put_json_async(MACHINES, &Vec::from_iter(machines)).await
            }
        })
    }

    fn read_status(&self) -> Task<GatewayStatus, io::Error> {
        let dir = self.services_dir.clone();
        blocking(move || Ok(GatewayStatus::read(&dir)))
    }

    fn write_status(&self, _permit: &Permit, status: GatewayStatus) -> Task<(), io::Error> {
        let dir = self.services_dir.clone();
        blocking(move || status.write(&dir))
    }

    fn identity(&self, _permit: &Permit, run: Uuid) -> Task<Pem, io::Error> {
        let dir = self.state_dir.clone();
        blocking(move || certificates::identity(&dir, run).map_err(io::Error::other))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn damaged_list_of_machines_is_an_error_and_not_an_empty_list() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk { state_dir: dir.path().into(), services_dir: dir.path().into() };
        assert_eq!(disk.read_machines().await.unwrap(), Addresses::new());
        let path = dir.path().join(FOLDER).join(MACHINES);
        fs::create_dir(dir.path().join(FOLDER)).unwrap();
        fs::write(&path, r#"[["driver",null],[{"host":["own","a"]},"a:7437"]]"#).unwrap();
        assert_eq!(disk.read_machines().await.unwrap().len(), 2);
        fs::write(&path, "[[").unwrap();
        let error = disk.read_machines().await.unwrap_err().to_string();
        assert!(error.ends_with(&format!("remove {}", path.display())), "{error}");
    }
}
