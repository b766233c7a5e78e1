//! The routes under `/v1/images`.

use axum::{
    Extension, Json,
    extract::State,
    response::{IntoResponse, Response},
};
use driver_protocol::images::LeasesBody;

use super::{
    response::{Body, Refused, body},
    state::Api,
};
use crate::{security::auth::Caller, wire::PruneCall};

pub(super) async fn list(State(api): State<Api>) -> Result<Response, Refused> {
    Ok(Json(api.handle.images().await?).into_response())
}

pub(super) async fn leases(State(api): State<Api>) -> Response {
    let latest = api.handle.published().borrow().clone();
    Json(LeasesBody { leases: latest.image_leases() }).into_response()
}

pub(super) async fn prune(
    State(api): State<Api>,
    caller: Option<Extension<Caller>>,
    call: Body<PruneCall>,
) -> Result<Response, Refused> {
    let PruneCall { hash, mut who } = body(call)?;
    if let Some(Extension(Caller(caller))) = caller {
        who = format!("{caller}: {who}");
    }
    Ok(Json(api.handle.prune_images(hash, &who).await?).into_response())
}
