//! The end of a loop: what may still come in, and that nobody who asked is left without an answer.

use super::{event_loop::EventLoop, pending_replies::journal_refusal, run::DriveError};
use crate::{
    mailbox::message::{DeferredApply, Message, Request},
    view::{RefusalKind, refusal::refuse},
};

impl EventLoop {
    /// True while something that was begun may still change what is known, without anybody acting.
    pub(crate) fn is_under_way(&self) -> bool {
        !self.listings.first_round_over()
            || !self.facts.is_empty()
            || !self.looking.is_empty()
            || self.state.file_checks > 0
            || self.reread_at().is_some()
            || self.barrier.is_some()
            || self.news.next_step
            || self.state.cluster.has_dirty()
    }

    /// Answers whoever still waits: with what the journal said if it failed.
    pub(crate) fn refuse_all(&mut self, error: Option<&DriveError>) {
        let refusal = match error {
            Some(DriveError::Journal(error)) => journal_refusal(error),
            None => refuse(RefusalKind::Unavailable, "the driver has stopped"),
        };
        self.answers.refuse_all(&refusal);
        self.inbox.close();
        let mut asks = std::mem::take(&mut self.early);
        while let Ok(wake) = self.inbox.try_recv() {
            if let Message::Request(ask) | Message::Refreshed(ask) = wake {
                asks.push(ask);
            }
        }
        for ask in asks {
            ask.refuse(&refusal);
        }
    }

    /// Takes what comes in while the driver stops: reports still count, and who asks is told.
    pub(crate) fn take_last(&mut self, wake: Message) {
        match wake {
            Message::Report(report) => self.take_report(report),
            Message::Request(ask) | Message::Refreshed(ask) => self.early.push(ask),
            // Whoever waits for an answer is told with the others.
            Message::Checked(checked) => {
                if let DeferredApply::Apply { edit, consent, source, answer } = checked.then {
                    self.early.push(Request::Apply { edit, consent, source, answer });
                }
            }
            // An agent says anew to the next driver what this one has no time to write down.
            Message::Agent(_)
            | Message::Committed
            | Message::FileChanged
            | Message::Warnings(..)
            | Message::Stop(_) => {}
        }
    }
}
