//! A server that is a Pod. The API server's `exec` takes the place of SSH, and all else is the same.

use std::{ffi::OsString, fmt::Display};

use driver_config::delivered::Delivered;
use executor_plugin::{
    ProviderOptions,
    platform::{Platform, PodUse},
};
use executor_remote::link::{Link, Target};
use reconciler_core::{
    desired::ClusterShape,
    gateways::{has_gateway, is_on_cluster, tied_to_driver},
    id::{Fence, Uuid},
};
use tokio::sync::mpsc::unbounded_channel;

use super::{Checkout, Deploy, Kind, server::Server};
use crate::{
    error::Outcome,
    failure::{Exit, Failure},
    front_end::Context,
    hosts::{self, CLUSTER, Providers},
    journal::Standing,
};

/// A Pod that this command has found running, or has started.
pub(super) struct StartedPod {
    options: ProviderOptions,
    platform: Box<dyn Platform>,
}

/// The Pods of a run for which the driver's claim has no journal.
pub(super) enum FoundPods {
    None,
    /// A new journal takes them over. It must begin above this fence.
    OfLostClaim(Fence),
    /// The run's driver has never been in this cluster.
    OfOtherDriver,
}

/// A cluster that does not answer may still run the driver, so it must not count as a lost server.
pub(super) fn unusable(error: impl Display) -> Failure {
    Failure::new(Exit::Refused, format!("cannot use the driver's cluster: {error}"))
        .hint("correct that, and repeat the command")
}

/// The options of the provider, without those that a place adds.
fn of_provider(options: &ProviderOptions) -> ProviderOptions {
    let mut own = options.clone();
    own.remove("kind");
    own.remove("remote_dir");
    own
}

/// Makes the provider that is the server use the Pod's own account. Returns its kubeconfig, which stays here.
pub(super) fn use_own_account(file: &mut Delivered, server: &Server) -> Option<String> {
    if !hosts::is_cluster(server.options()) {
        return None;
    }
    let providers = &mut file.startup.providers;
    let (_, own) = providers.iter_mut().find(|(name, _)| name.as_str() == server.target.host())?;
    own.options.remove("context");
    let path = own.options.remove("kubeconfig")?;
    let is_shared = providers.values().any(|other| other.options.get("kubeconfig") == Some(&path));
    if is_shared { None } else { path.as_str().map(str::to_owned) }
}

/// Refuses the settings that need a real machine for the driver.
pub(super) fn check_file(shape: &ClusterShape, providers: &Providers) -> Outcome {
    let settings = shape.run_settings();
    let backups =
        settings.backups.values().filter(|backup| backup.host.is_none()).map(|backup| &backup.to);
    let outputs = shape
        .groups()
        .filter_map(|group| Some(&shape.settings(&group.group)?.job.outputs.as_ref()?.to));
    if let Some(path) = backups.chain(outputs).find(|path| path.starts_with('/')) {
        let message = format!("the driver's Pod cannot keep files in {path}");
        return Err(Failure::new(Exit::Invalid, message)
            .hint("set `to` to a relative path, which is on the driver's claim"));
    }
    let is_cluster = |name: &_| providers.get(name).is_some_and(|decl| decl.kind == CLUSTER);
    if settings.ingress.as_ref().is_some_and(|ingress| ingress.hosts.is_empty())
        && let Some((name, _)) =
            shape.services().find(|(name, _)| has_gateway(shape, name, &is_cluster))
    {
        let message = format!("no visitor could reach the gateway of `{name}` in the driver's Pod");
        return Err(Failure::new(Exit::Invalid, message)
            .hint("run its group on the cluster, or name SSH hosts in `ingress.hosts`"));
    }
    Ok(())
}

/// Refuses to take the driver into a cluster while its old machine carries traffic.
pub(super) fn check_gateways(context: &Context) -> Outcome {
    let loaded = context.loaded();
    let Some(live) = context.applied().filter(|live| !live.origin().down) else { return Ok(()) };
    let is_cluster = |name: &_| loaded.providers.get(name).is_some_and(|decl| decl.kind == CLUSTER);
    if let Some((group, service)) = tied_to_driver(live, &is_cluster).pop_first() {
        let message = format!(
            "the Pods of `{group}` reach service `{service}` through the driver's machine; nothing was changed"
        );
        let step = if is_on_cluster(live, &service, &is_cluster) {
            format!("run `levelhead restart --rolling {group}`")
        } else {
            "move that service to the cluster".to_owned()
        };
        return Err(Failure::new(Exit::Refused, message)
            .hint(format!("undo the change of `[driver] host`, and {step} first")));
    }
    let has_hosts = [live, &loaded.shape].iter().all(|shape| {
        shape.run_settings().ingress.as_ref().is_some_and(|ingress| !ingress.hosts.is_empty())
    });
    match live.services().find(|(name, _)| has_gateway(live, name, &is_cluster)) {
        Some((name, _)) if !has_hosts => {
            let message = format!(
                "the gateway of `{name}` would close when the driver leaves its machine; nothing was changed"
            );
            Err(Failure::new(Exit::Refused, message).hint("undo the change of `[driver] host`, move the site to the cluster, and deploy `ingress.gateway = false` first"))
        }
        Some(_) | None => Ok(()),
    }
}

impl Checkout {
    /// Returns false if the cluster has no installation, and `purpose` makes none.
    fn start_pod(&self, options: &ProviderOptions, purpose: PodUse) -> Outcome<bool> {
        let options = of_provider(options);
        if purpose == PodUse::Start && self.pods.borrow().iter().any(|pod| pod.options == options) {
            return Ok(true);
        }
        let factory =
            self.catalogue.get(CLUSTER).ok_or_else(|| unusable("this build lacks Kubernetes"))?;
        let platform = factory.platform(&options, &self.env()).map_err(unusable)?;
        let (notes, mut lines) = unbounded_channel::<String>();
        let print = async {
            while let Some(line) = lines.recv().await {
                self.front_end.note(&line);
            }
        };
        let runs = self
            .block_on(async {
                tokio::join!(platform.start_pod(&self.run, purpose, notes), print).0
            })?
            .map_err(unusable)?;
        if runs {
            let mut pods = self.pods.borrow_mut();
            pods.retain(|pod| pod.options != options);
            pods.push(StartedPod { options, platform });
        }
        Ok(runs)
    }

    /// Readies the cluster that `host` may name. Returns false if it has no driver, and this command installs none.
    pub(super) fn has_server(&self, providers: &Providers, host: &str) -> Outcome<bool> {
        let target = hosts::named(providers, host)?;
        let Some(options) = hosts::options_for(providers, &target).filter(hosts::is_cluster) else {
            return Ok(true);
        };
        if self.pod_of(&options).is_some() {
            return Ok(true);
        }
        let deploys = matches!(
            self.line.kind,
            Kind::Deploy { how: Deploy::Ask { .. } | Deploy::Reviewed, .. }
        );
        // If the run was there and is not now, the kubeconfig probably leads to another cluster.
        let was_there =
            Standing::of(&self.paths)?.moved_to.is_some_and(|place| place.is_server(&target));
        let installs = matches!(self.line.kind, Kind::Restore)
            || (!was_there && (deploys || self.line.uses_volumes));
        let purpose = if installs {
            PodUse::Install
        } else if deploys {
            PodUse::Update
        } else {
            PodUse::Start
        };
        self.start_pod(&options, purpose)
    }

    pub(super) fn link_to_pod(&self, target: &Target, options: &ProviderOptions) -> Outcome<Link> {
        if !self.start_pod(options, PodUse::Start)? {
            let mark = self.front_end.quoted(&crate::remote_command::moved_path(&self.paths));
            let message = format!(
                "the namespace of provider `{target}` has no driver of `{}`; nothing was changed",
                self.run
            );
            return Err(Failure::new(Exit::Journal, message).hint(format!("check the kubeconfig's context; if the driver's claim is gone, run `levelhead journal restore BACKUP`, or begin a new run after `rm {mark}`")));
        }
        let env = self.env();
        let options = serde_json::json!(of_provider(options)).to_string();
        let mut arguments =
            ["in-driver-pod", CLUSTER, self.run.as_str(), &options].map(OsString::from).to_vec();
        arguments.push(env.base_dir.clone().into());
        Ok(Link::carried(target.clone(), &env, arguments))
    }

    /// The UUID that the run has had in the cluster that `options` may describe.
    pub(super) fn known_uuid(&self, options: &ProviderOptions) -> Outcome<Option<Uuid>> {
        let Some(pod) = self.pod_of(options) else { return Ok(None) };
        self.block_on(pod.platform.known_uuid(&self.run))?.map_err(unusable)
    }

    pub(super) fn remember_uuid(&self, server: &Server, uuid: Uuid) -> Outcome {
        let Some(pod) = self.pod_of(server.options()) else { return Ok(()) };
        self.block_on(pod.platform.remember_uuid(&self.run, uuid))?.map_err(unusable)
    }

    pub(super) fn pods_without_journal(&self, server: &Server, uuid: Uuid) -> Outcome<FoundPods> {
        if server.greeting.standing.has_run {
            return Ok(FoundPods::None);
        }
        let Some(pod) = self.pod_of(server.options()) else { return Ok(FoundPods::None) };
        let fence = self.block_on(pod.platform.highest_fence(uuid))?.map_err(unusable)?;
        let Some(fence) = fence else { return Ok(FoundPods::None) };
        let was_here = self.known_uuid(server.options())? == Some(uuid);
        Ok(if was_here { FoundPods::OfLostClaim(fence) } else { FoundPods::OfOtherDriver })
    }

    /// A new claim has no journal, so the run would look as if it were down.
    pub(super) fn refuse_if_unsupervised(&self, server: &Server, uuid: Uuid) -> Outcome {
        if matches!(self.line.kind, Kind::Journal | Kind::Restore)
            || !matches!(self.pods_without_journal(server, uuid)?, FoundPods::OfLostClaim(_))
        {
            return Ok(());
        }
        let message = "the driver has no journal, and nothing supervises the run's Pods";
        Err(Failure::new(Exit::Refused, message)
            .hint("`levelhead journal restore BACKUP` or `levelhead up` takes them over"))
    }

    /// True if `host` is a cluster in which this command has found the driver's Pod.
    pub(super) fn has_pod(&self, host: &str) -> Outcome<bool> {
        let options = hosts::options_for(&self.providers, &hosts::named(&self.providers, host)?);
        Ok(options.is_some_and(|options| self.pod_of(&options).is_some()))
    }

    fn pod_of(&self, options: &ProviderOptions) -> Option<std::cell::Ref<'_, StartedPod>> {
        let is_it =
            |pod: &&StartedPod| hosts::is_cluster(options) && pod.options == of_provider(options);
        std::cell::Ref::filter_map(self.pods.borrow(), |pods| pods.iter().find(is_it)).ok()
    }

    /// Call it after the last remote command. A run that is down, or has left, needs no Pod.
    pub(super) fn remove_idle_pods(&self) -> Outcome {
        for pod in self.pods.take() {
            match self.block_on(pod.platform.remove_idle_pod(&self.run))? {
                Ok(Some(left))
                    if matches!(
                        self.line.kind,
                        Kind::Deploy { how: Deploy::Ask { .. }, .. } | Kind::Other
                    ) =>
                {
                    self.front_end.note(&format!("note: {left}"));
                }
                Ok(_) => {}
                Err(error) => self.front_end.note(&format!(
                    "warning: cannot check whether the driver's Pod is still needed: {error}"
                )),
            }
        }
        Ok(())
    }
}
