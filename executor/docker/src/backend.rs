//! Identifies a Docker Engine, so that another engine's "no such container" is not believed.

use executor_docker_engine::{
    Engine,
    error::{EngineError, Problem},
};
use executor_plugin::{Backend, BoxFuture};
use executor_util::mutex::locked;
use reconciler_model::{effect::EffectFailure, id::Uuid};

use super::context::DockerContext;

impl Backend for DockerContext {
    fn address(&self) -> String {
        self.options.host.clone().unwrap_or_default()
    }

    fn description(&self) -> String {
        format!("the Docker Engine at {}", self.engine.host)
    }

    fn always_has_id(&self) -> bool {
        true
    }

    fn id(&self, _run: Uuid) -> BoxFuture<'_, Result<Option<String>, EffectFailure>> {
        Box::pin(async move {
            match self.engine_id().await {
                Ok(id) => Ok(Some(id)),
                // A socket proxy may hide `/info`. The address is then all that identifies the
                // engine.
                Err(EngineError::Refused { status: 401..=405, .. }) => {
                    Ok(Some(self.engine.host.to_string()))
                }
                Err(error) => Err(Problem::from(error).failure()),
            }
        })
    }
}

impl DockerContext {
    /// The engine's id with its data directory: before Docker 23, all daemons of one machine share
    /// an id.
    async fn engine_id(&self) -> Result<String, EngineError> {
        let info = self.engine.get("/info".to_owned(), Engine::inspect_deadline()).await?;
        let field = |name: &str| info[name].as_str().unwrap_or_default();
        let (id, root) = (field("ID"), field("DockerRootDir"));
        let is_known = *locked(&self.last_engine_id) == id;
        // Podman makes up a new id for every response.
        // Its `/version` is slow, so ask only if this response leaves the matter open.
        if id.is_empty()
            || info.get("BuildahVersion").is_some()
            || (!is_known && self.engine.is_podman().await?)
        {
            return Ok(format!("{} {root}", field("Name")));
        }
        id.clone_into(&mut locked(&self.last_engine_id));
        Ok(format!("{id} {root}"))
    }
}
