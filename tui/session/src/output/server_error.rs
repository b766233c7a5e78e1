//! Converts the failures of the code for `[driver] host`, in both directions.

use driver_protocol::Refusal;
use driver_server::failure as server;

use super::exit::{Exit, Failure};

impl From<server::Failure> for Failure {
    fn from(failure: server::Failure) -> Self {
        let server::Failure { exit, message, details, hint, original } = failure;
        if let Some(refusal) = original.as_ref().and_then(|any| any.downcast_ref::<Refusal>()) {
            return refusal.clone().into();
        }
        if let Some(original) = original
            && let Ok(original) = original.downcast::<Self>()
        {
            return Self { message, details, hint, ..*original };
        }
        let exit = match exit {
            server::Exit::Usage => Exit::Usage,
            server::Exit::Invalid => Exit::Invalid,
            server::Exit::Journal => Exit::Journal,
            server::Exit::Unavailable => Exit::Unavailable,
            server::Exit::Refused => Exit::Refused,
            server::Exit::Partial => Exit::Partial,
            server::Exit::Other => Exit::Internal,
        };
        Self { details, hint, ..Self::new(exit, message) }
    }
}

impl From<Failure> for server::Failure {
    fn from(failure: Failure) -> Self {
        Self {
            exit: server::Exit::of_code(failure.exit as u8).unwrap_or(server::Exit::Other),
            message: failure.message.clone(),
            details: failure.details.clone(),
            hint: failure.hint.clone(),
            original: Some(Box::new(failure)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Exit, Failure, server};

    #[test]
    fn both_kinds_of_failure_agree_on_the_exit_codes() {
        for exit in server::Exit::KNOWN {
            assert_eq!(Failure::from(server::Failure::new(exit, "no")).exit as u8, exit as u8);
        }
    }

    #[test]
    fn a_failure_returns_whole_with_the_details_that_were_added() {
        let own = Failure { excerpt: Some("line 3".into()), ..Failure::new(Exit::TimedOut, "no") };
        let mut passed = server::Failure::from(own);
        passed.details.push("more".into());
        let back = Failure::from(passed);
        assert_eq!((back.exit, back.excerpt.as_deref()), (Exit::TimedOut, Some("line 3")));
        assert_eq!(back.details, ["more"]);
    }
}
