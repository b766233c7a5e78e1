//! Carries the calls of `doctor --provider` to the event loop.

use axum::{Extension, Json, extract::State};
use driver_mailbox::doctor::{Call, Progress, ROUTE};
use driver_protocol::{RefusalKind, refusal::refuse};

use crate::{
    Client, RequestError,
    security::auth::Caller,
    server::{
        response::{Body, Refused, body},
        serve::Api,
    },
};

impl Client {
    #[doc(hidden)]
    pub async fn doctor(&self, call: &Call) -> Result<Progress, RequestError> {
        self.change(ROUTE, call).await
    }
}

/// A call declares a provider, and so names programs to run. Only the run's owner may send one.
pub(crate) async fn serve(
    State(api): State<Api>,
    network_caller: Option<Extension<Caller>>,
    call: Body<Call>,
) -> Result<Json<Progress>, Refused> {
    if network_caller.is_some() {
        let text = "providers can be tested only on the driver's machine";
        return Err(refuse(RefusalKind::Forbidden, text).into());
    }
    Ok(Json(api.handle.doctor(body(call)?).await?))
}
