//! The calls for traces.

use driver_protocol::{
    RefusalKind, TraceExportView, TraceView, refusal::refuse, trace::TraceExportBody,
};

use super::{error::CallError, http::Client};

impl Client {
    /// Like [`read_trace`](driver_controller::read_trace), from the driver's journal.
    ///
    /// # Errors
    /// Fails if there is no such operation, or if the driver does not respond.
    pub async fn trace(&self, which: Option<&str>) -> Result<TraceView, CallError> {
        let Some(which) = which else { return self.get("/v1/trace").await };
        if !which.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
            // Such a name cannot exist, and would need escaping in the URL.
            let text = format!("`{which}` is neither an operation's number nor a group");
            return Err(refuse(RefusalKind::Invalid, text).into());
        }
        self.get(&format!("/v1/trace?operation={which}")).await
    }

    #[doc(hidden)]
    pub async fn trace_export(&self) -> Result<Option<TraceExportView>, CallError> {
        match self.get::<TraceExportBody>("/v1/trace/export").await {
            // A driver of release 0.1 has neither the route nor traces.
            Err(CallError::Refused(refusal)) if refusal.kind == RefusalKind::Invalid => Ok(None),
            body => Ok(body?.traces),
        }
    }
}
