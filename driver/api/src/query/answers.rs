//! The answer to each query, whatever its source, and the list of their routes.

use std::sync::Arc;

use checkpoint::{
    etcd::{Cluster, Denials},
    local::paths::StatePaths,
};
use driver_controller::{explain_past, read_trace, snapshot::published::Snapshot};
use driver_mailbox::{drivers::read_etcd, handle::Handle};
use driver_planner::plan::written;
use driver_protocol::{
    BundleView, Refusal, RefusalKind, query,
    refusal::refuse,
    status::{Features, Report, Status},
};
use executor_proxy::gateway_status::GatewayStatus;
use reconciler_core::{problem, time::Timestamp};

use super::{
    access,
    answer::{Answer, Answered, blocking, from_snapshot},
    console, events,
    route::route,
    source::{Inspect, Source},
    traffic,
};
use crate::server::{metrics, routes::Route};

/// `Run` and `Metrics` are not listed, because their routes add to the answer.
pub(crate) fn routes() -> Vec<Route> {
    vec![
        route::<console::Domains>(),
        route::<console::Workloads>(),
        route::<query::AccessLog>(),
        route::<query::Bundles>(),
        route::<query::Cost>(),
        route::<query::Drivers>(),
        route::<query::Events>(),
        route::<query::Explain>(),
        route::<query::ExplainPast>(),
        route::<query::Features>(),
        route::<query::History>(),
        route::<query::Hosts>(),
        route::<query::ImageLeases>(),
        route::<query::Images>(),
        route::<query::Limits>(),
        route::<query::Maintenance>(),
        route::<query::Orphans>(),
        route::<query::Output>(),
        route::<query::Pulls>(),
        route::<query::Report>(),
        route::<query::Resources>(),
        route::<query::Status>(),
        route::<query::Supply>(),
        route::<query::Trace>(),
        route::<query::TraceExport>(),
        route::<query::Usage>(),
        route::<query::CheckDomains>(),
        route::<query::WrittenFiles>(),
    ]
}

impl Answer for query::Status {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        // This may wait for etcd, so the snapshot is taken afterwards.
        let drivers = source.drivers().await;
        let etcd_denies = match source.cluster().filter(|_| drivers.is_ok()) {
            Some(cluster) => read_etcd(cluster, Cluster::denials).await.unwrap_or_default(),
            None => Denials::default(),
        };
        let reading = source.read(Inspect::NodesAndResources).await?;
        let now = source.now();
        let report = report_of(source.paths(), source.driver());
        let status = blocking(move || {
            let Report { resources, features } = report(&reading.snapshot, now);
            let mut view = reading.view();
            view.state = features.run_state(view.state);
            let status = Status::new(view, resources);
            let cost = reading.snapshot.cost(now);
            Status { cost, features, etcd_denies, stale: reading.stale, ..status }
        });
        Ok(status.await?.with_drivers(drivers))
    }

    fn remove_visitors_paths(status: &mut Status) {
        query::Features::remove_visitors_paths(&mut status.features);
    }
}

impl Answer for query::Report {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Resources, report_of(source.paths(), source.driver())).await
    }

    fn remove_visitors_paths(report: &mut Report) {
        query::Features::remove_visitors_paths(&mut report.features);
    }
}

/// Like [`features_of`], with the resources.
fn report_of(
    paths: &StatePaths,
    driver: Option<&Handle>,
) -> impl FnOnce(&Snapshot, Timestamp) -> Report + use<> {
    let features = features_of(paths, driver);
    let services_dir = paths.services();
    move |snapshot, now| Report {
        resources: snapshot.resources_with_warnings(&services_dir),
        features: features(snapshot, now),
    }
}

impl Answer for query::Features {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, features_of(source.paths(), source.driver())).await
    }

    fn remove_visitors_paths(features: &mut Features) {
        for errors in &mut features.update_errors {
            errors.failing_paths.clear();
        }
    }
}

/// Returns the function that reads the features from a snapshot. That function reads files.
fn features_of(
    paths: &StatePaths,
    driver: Option<&Handle>,
) -> impl FnOnce(&Snapshot, Timestamp) -> Features + use<> {
    let (paths, has_driver) = (paths.clone(), driver.is_some());
    let traces = driver.and_then(Handle::trace_export);
    move |snapshot, now| Features {
        limits: snapshot.limits(now),
        image_leases: Features::kept_images(snapshot.image_leases()),
        maintenance: snapshot.maintenance(now),
        schedules: snapshot.schedules(),
        jobs: snapshot.jobs(),
        supply: snapshot.supply(),
        is_supply_unchecked: !has_driver && snapshot.shape().supply().is_on(),
        provider_tests: driver_doctor::open_tests(&driver_documents::of(&paths), paths.dir()),
        support_bundles: BundleView::all(&paths),
        deploying: snapshot.deploying(),
        after_success: snapshot.after_success(),
        undone_migrations: snapshot.undone_migrations(),
        abandoned_release: snapshot.abandoned_release(),
        outdated_gateways: snapshot.outdated_gateways(),
        update_errors: snapshot.update_errors(now),
        left_behind_bytes: snapshot.left_behind_bytes(),
        missing_files: snapshot.missing_files(),
        problems: problem::present(snapshot.cluster(), snapshot.shape(), now),
        is_site_down: problem::is_site_down(snapshot.cluster()),
        is_driver_temporary: snapshot.is_temporary,
        hosts: snapshot.hosts(),
        traffic: match &snapshot.gateways {
            Some(gateways) => traffic::read(gateways, snapshot.shape(), now),
            None => traffic::read(&GatewayStatus::read(&paths.services()), snapshot.shape(), now),
        },
        traces,
    }
}

impl Answer for query::Run {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let reading = source.read(Inspect::Nodes).await?;
        Ok(blocking(move || reading.view()).await?)
    }
}

impl Answer for query::Resources {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Resources, |snapshot, _| snapshot.resources()).await
    }
}

impl Answer for query::Cost {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, Snapshot::cost).await
    }
}

impl Answer for query::Limits {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, Snapshot::limits).await
    }
}

impl Answer for query::Maintenance {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, Snapshot::maintenance).await
    }
}

impl Answer for query::Supply {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, |snapshot, _| snapshot.supply()).await
    }
}

impl Answer for query::History {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, |snapshot, _| snapshot.releases()).await
    }
}

impl Answer for query::Bundles {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let paths = source.paths().clone();
        Ok(blocking(move || BundleView::all(&paths)).await?)
    }
}

impl Answer for query::Images {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let (snapshot, providers) = source.providers().await?;
        Ok(snapshot.images(&providers).await)
    }
}

impl Answer for query::ImageLeases {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Nothing, |snapshot, _| snapshot.image_leases()).await
    }
}

impl Answer for query::Pulls {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        Ok(source.driver().map(Handle::pulls).unwrap_or_default())
    }
}

impl Answer for query::Hosts {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        from_snapshot(source, Inspect::Hosts, |snapshot, _| snapshot.hosts()).await
    }
}

impl Answer for query::Orphans {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let snapshot = source.read(Inspect::Orphans).await?.snapshot;
        Ok(snapshot.orphan_details(source.now(), |orphan| source.first_reported(orphan)))
    }
}

impl Answer for query::Usage {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        source.usage().await
    }
}

impl Answer for query::Metrics {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let usage = source.usage().await?.groups;
        let (snapshot, now) = (source.read(Inspect::Nodes).await?.snapshot, source.now());
        let http = metrics::http::render(source.paths());
        Ok(blocking(move || metrics::render(snapshot, usage, Arc::default(), now) + &http).await?)
    }
}

impl Answer for query::AccessLog {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let (snapshot, providers) = source.providers().await?;
        let page = driver_gateway::access_log(snapshot.shape(), &providers, &self).await;
        let secrets = source.secrets().clone();
        Ok(blocking(move || access::redacted(page, snapshot.shape(), &secrets)).await?)
    }
}

impl Answer for query::CheckDomains {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let (snapshot, providers) = source.providers().await?;
        let (observed, shape) = (snapshot.cluster(), snapshot.shape());
        let ports = if self.ports {
            driver_gateway::guarded_ports(observed, shape, &providers)
        } else {
            Vec::new()
        };
        let (checks, open) = tokio::join!(
            driver_gateway::check_domains(observed, shape, &providers),
            driver_gateway::open_ports(ports, shape, &providers),
        );
        Ok(query::CheckedDomains {
            checks,
            problems: problem::exposures(shape, &open.unwrap_or_default()),
        })
    }
}

impl Answer for query::WrittenFiles {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let (snapshot, providers) = source.providers().await?;
        let (observed, shape) = (snapshot.cluster(), snapshot.shape());
        let nodes = written::nodes(observed, shape, |_, group| {
            self.groups.split(',').any(|name| name == group.group.as_str())
        });

        let reports = driver_controller::snapshot::written_files(nodes, &providers).await;
        Ok(written::after_first_deploy(&reports, observed, shape))
    }

    /// Visitors may choose the names of uploads.
    fn remove_visitors_paths(lines: &mut Vec<String>) {
        lines.clear();
    }
}

impl Answer for query::Drivers {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        Ok(source.drivers().await?)
    }
}

impl Answer for query::TraceExport {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        Ok(source.driver().and_then(Handle::trace_export))
    }
}

impl Answer for query::Trace {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let (paths, now) = (source.paths().clone(), source.now());
        let trace = blocking(move || read_trace(&paths, self.operation.as_deref(), now)).await?;
        Ok(trace.map_err(Refusal::from)?)
    }
}

impl Answer for query::Explain {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let reading = source.read(Inspect::Nodes).await?;
        let paths = source.paths().clone();
        let traces = source.driver().and_then(|driver| driver.reach().traces.clone());
        Ok(blocking(move || reading.explain(&self.subject, &paths, traces.as_ref())).await??)
    }
}

impl Answer for query::ExplainPast {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let unclear = || refuse(RefusalKind::Invalid, "give either `pass` or `time`");
        let (moment, paths) = (self.moment().ok_or_else(unclear)?, source.paths().clone());
        let views = blocking(move || explain_past(&paths, &self.subject, moment)).await?;
        Ok(views.map_err(Refusal::from)?)
    }
}

impl Answer for query::Output {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        let no_driver = || refuse(RefusalKind::Unavailable, "agents report only to a driver");
        Ok(source.driver().ok_or_else(no_driver)?.output(self.slot).await.map_err(Refusal::from)?)
    }
}

impl Answer for query::Events {
    async fn answer<S: Source>(self, source: &S) -> Answered<Self, S> {
        Ok(events::read(self, source).await?)
    }
}
