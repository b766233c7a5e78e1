//! Answers the queries whose routes an older driver does not have.

use driver_protocol::{
    LimitsView,
    query::{self, Query},
    status::{Features, Report, Status},
};
use executor_plugin::BoxFuture;

use super::{
    error::{CallError, RequestError},
    http::Client,
};

/// The response that a current driver would give at `path`, or `None` if there is no substitute.
pub(super) fn response<'a>(
    client: &'a Client,
    path: &'a str,
) -> BoxFuture<'a, Result<Option<Vec<u8>>, RequestError>> {
    Box::pin(async move {
        let body = match path {
            // Release 0.1.3 has these only within a status.
            query::Report::PATH => {
                let Status { resources, features, .. } = client.query(query::Status).await?;
                query::Report::encode(&Report { resources, features })
            }
            // Release 0.1.1 has a route for each part.
            query::Status::PATH => query::Status::encode(&status(client).await?),
            query::Features::PATH => query::Features::encode(&features(client).await?),
            // Release 0.1.0 has neither these routes nor the features behind them.
            query::Bundles::PATH => query::Bundles::encode(&Vec::new()),
            query::Cost::PATH => query::Cost::encode(&None),
            query::Drivers::PATH => query::Drivers::encode(&None),
            query::ImageLeases::PATH => query::ImageLeases::encode(&Vec::new()),
            query::Limits::PATH => query::Limits::encode(&LimitsView::default()),
            query::Maintenance::PATH => query::Maintenance::encode(&None),
            query::Resources::PATH => query::Resources::encode(&Vec::new()),
            query::Supply::PATH => query::Supply::encode(&Vec::new()),
            query::TraceExport::PATH => query::TraceExport::encode(&None),
            _ => return Ok(None),
        };
        Ok(Some(body.map_err(CallError::Answer)?))
    })
}

async fn status(client: &Client) -> Result<Status, RequestError> {
    let drivers = client.query(query::Drivers).await;
    let status =
        Status::new(client.query(query::Run).await?, client.query(query::Resources).await?);
    let (cost, features) = (client.query(query::Cost).await?, features(client).await?);
    Ok(Status { cost, features, ..status }.with_drivers(drivers))
}

async fn features(client: &Client) -> Result<Features, RequestError> {
    Ok(Features {
        jobs: Vec::new(),
        limits: client.query(query::Limits).await?,
        image_leases: Features::kept_images(client.query(query::ImageLeases).await?),
        maintenance: client.query(query::Maintenance).await?,
        schedules: Vec::new(),
        supply: client.query(query::Supply).await?,
        is_supply_unchecked: false,
        support_bundles: client.query(query::Bundles).await?,
        traces: client.query(query::TraceExport).await?,
        ..Features::default()
    })
}
