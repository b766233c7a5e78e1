//! Fetches the driver's explanation for the detail popup, and refreshes it when the node changes.

use driver_protocol::{ExplainView, NodeView, Refusal};
use tui_model::{
    message::Cmd,
    model::{Model, popup::Popup},
};

/// Returns a request if the explanation is out of date. At most one is in flight, so that a slow
/// driver is not flooded.
pub(super) fn due(model: &mut Model) -> Option<Cmd> {
    if !model.is_connected() {
        return None;
    }
    let Some(Popup::Detail { slot, explanation, .. }) = &model.popup else { return None };
    let node = model.node(slot).map(without_ribbon)?;
    if explanation.request.is_some() || explanation.node.as_ref() == Some(&node) {
        return None;
    }
    let subject = slot.clone();
    let id = model.take_id();
    let Some(Popup::Detail { explanation, .. }) = &mut model.popup else { return None };
    (explanation.request, explanation.node) = (Some(id), Some(node));
    Some(Cmd::Explain { id, subject })
}

/// The ribbon changes with every pass, so it is ignored when comparing nodes.
fn without_ribbon(node: &NodeView) -> NodeView {
    NodeView { ribbon: String::new(), ..node.clone() }
}

/// Stores the driver's reply.
pub(super) fn reply(model: &mut Model, id: u64, answer: Result<Box<ExplainView>, Refusal>) {
    if let Some(Popup::Detail { explanation, .. }) = &mut model.popup
        && explanation.request == Some(id)
    {
        explanation.request = None;
        explanation.answer = Some(answer);
    }
}

/// Forgets the request in flight after the connection is lost. The last reply stays visible.
pub(super) fn interrupt(model: &mut Model) {
    if let Some(Popup::Detail { explanation, .. }) = &mut model.popup {
        (explanation.request, explanation.node) = (None, None);
    }
}
