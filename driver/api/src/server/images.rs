//! `POST /v1/images/prune`.

use axum::{
    Extension, Json,
    extract::State,
    response::{IntoResponse, Response},
};

use super::{
    response::{Body, Refused, body},
    serve::Api,
};
use crate::{security::auth::Caller, wire::PruneCall};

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
