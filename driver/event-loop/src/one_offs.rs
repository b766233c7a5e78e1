//! Knows which one-off groups have a client, and has the others removed.
//!
//! A command ends with its driver, so a new driver starts with no clients and removes them all.

use std::{collections::BTreeMap, sync::Weak};

use driver_mailbox::message::Responder;
use reconciler_core::id::GroupId;

use crate::context::Context;

#[derive(Default)]
pub(crate) struct OneOffs {
    clients: BTreeMap<GroupId, Weak<()>>,
    /// True if no client has left since the shape was last searched.
    is_current: bool,
}

impl OneOffs {
    /// Adds a group for `client`, and answers once that is durable.
    pub(crate) fn begin(
        &mut self,
        cx: &mut Context,
        (of, who): (&GroupId, &str),
        client: Weak<()>,
        answer: Responder<GroupId>,
    ) {
        // A leftover must not keep a volume from this command.
        self.remove_unattended(cx);
        match cx.controller.begin_one_off(of, who, cx.now()) {
            Err(refusal) => drop(answer.send(Err(refusal))),
            Ok((name, commit)) => {
                self.clients.insert(name.clone(), client);
                let ticket = cx.submit(commit);
                cx.journal.defer(ticket, name, answer);
                cx.facts.set_trigger("shape");
            }
        }
        // The client may have left while its request waited.
        self.note_departure();
    }

    pub(crate) const fn note_departure(&mut self) {
        self.is_current = false;
    }

    /// Removes the groups without a client. Returns true if there were any.
    pub(crate) fn poll(&mut self, cx: &mut Context) -> bool {
        let may_act = cx.controller.is_driving() && !cx.journal.has_barrier();
        may_act && !std::mem::replace(&mut self.is_current, true) && self.remove_unattended(cx)
    }

    fn remove_unattended(&mut self, cx: &mut Context) -> bool {
        self.clients.retain(|_, client| client.strong_count() > 0);
        let is_attended = |name: &GroupId| self.clients.contains_key(name);
        let Some(commit) = cx.controller.end_one_offs(is_attended, cx.now()) else { return false };
        cx.submit(commit);
        cx.facts.set_trigger("shape");
        true
    }
}
