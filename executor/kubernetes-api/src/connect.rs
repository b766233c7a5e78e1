//! Chooses the cluster: a context of a kubeconfig, or else the one that this program runs in.

use std::{env, path::Path, time::Duration};

use executor_util::task::spawn_blocking;
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig, KubeconfigError},
};

use crate::error::ApiError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The options that choose a cluster and a namespace.
#[derive(Clone, Debug)]
pub struct Choice {
    pub kubeconfig: Option<String>,
    pub context: Option<String>,
    pub namespace: Option<String>,
}

/// A cluster and a namespace. They are chosen once, so `kubectl config use-context` does not move a
/// running driver.
#[derive(Clone, Debug)]
pub struct Target {
    pub server: String,
    pub namespace: String,
    /// The context of the kubeconfig, or `None` inside the cluster.
    pub context: Option<String>,
    file: Option<std::path::PathBuf>,
}

impl Target {
    /// Reads local files only.
    pub fn choose(options: &Choice, base_dir: &Path) -> Result<Self, String> {
        let file = options.kubeconfig.as_deref().map(|path| match path.strip_prefix("~/") {
            Some(rest) => env::home_dir().unwrap_or_default().join(rest),
            None => base_dir.join(path),
        });
        let is_asked_for =
            file.is_some() || options.context.is_some() || env::var_os("KUBECONFIG").is_some();
        let (server, namespace, context) = match read(file.as_deref()) {
            Ok(kubeconfig) => in_context(&kubeconfig, options.context.as_deref())?,
            Err(why) => {
                let own = Config::incluster().ok().filter(|_| !is_asked_for).ok_or(why)?;
                (own.cluster_url.to_string(), own.default_namespace, None)
            }
        };
        let namespace = options.namespace.clone().unwrap_or(namespace);
        Ok(Self { server: server.trim_end_matches('/').to_owned(), namespace, context, file })
    }

    /// Builds a client with the credentials as they are now.
    pub(crate) async fn client(&self) -> Result<Client, ApiError> {
        let config = if self.context.is_some() {
            let kubeconfig = read(self.file.as_deref()).map_err(ApiError::Unreachable)?;
            let options = KubeConfigOptions { context: self.context.clone(), ..Default::default() };
            let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
            config.map_err(|error| error.to_string())
        } else {
            Config::incluster().map_err(|error| error.to_string())
        };
        let mut config = config.map_err(ApiError::Unreachable)?;
        // The driver retries, after it has inspected what a failure left behind.
        config.default_retry = false;
        config.connect_timeout = Some(CONNECT_TIMEOUT);
        // This runs the kubeconfig's credential plugin, if it has one.
        let built = spawn_blocking(|| Client::try_from(config).map_err(|error| error.to_string()));
        built.await.unwrap_or_else(|panic| Err(panic.to_string())).map_err(ApiError::Unreachable)
    }
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "namespace {} of the cluster at {}", self.namespace, self.server)
    }
}

fn read(file: Option<&Path>) -> Result<Kubeconfig, String> {
    file.map_or_else(Kubeconfig::read, Kubeconfig::read_from).map_err(|error| {
        // A parse error quotes the file, which has credentials.
        let text = if let KubeconfigError::ReadConfig(cause, path) = &error {
            format!("cannot read {}: {cause}", path.display())
        } else {
            error.to_string()
        };
        let first = text.lines().next().unwrap_or_default();
        format!("cannot use the kubeconfig: {first}; set KUBECONFIG or the option `kubeconfig`")
    })
}

/// The server, the namespace and the name of a context.
fn in_context(
    kubeconfig: &Kubeconfig,
    wanted: Option<&str>,
) -> Result<(String, String, Option<String>), String> {
    let name = wanted.or(kubeconfig.current_context.as_deref()).unwrap_or_default();
    let context = kubeconfig.contexts.iter().find(|it| it.name == name);
    let context = context.and_then(|it| it.context.as_ref()).ok_or_else(|| {
        let known: Vec<_> = kubeconfig.contexts.iter().map(|it| it.name.as_str()).collect();
        let known = known.join(", ");
        format!(
            "the kubeconfig has no context `{name}`; set the option `context` to one of: {known}"
        )
    })?;
    let cluster = kubeconfig.clusters.iter().find(|it| it.name == context.cluster);
    let server = cluster.and_then(|it| it.cluster.as_ref()?.server.clone());
    let server =
        server.ok_or_else(|| format!("context `{name}` of the kubeconfig has no server"))?;
    let namespace = context.namespace.clone().unwrap_or_else(|| "default".to_owned());
    Ok((server, namespace, Some(name.to_owned())))
}
