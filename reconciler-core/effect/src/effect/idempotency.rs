//! Computes the keys by which a provider recognises a repeated request.

use alloc::{format, string::String};

use sha2::{Digest as _, Sha256};

use super::kind::ActionKind;
use crate::{
    canonical::write_object,
    id::{IdempotencyKey, SessionId, Uuid},
    util::hex::uuid_digits,
};

/// The idempotency key of a command or hook for one attempt. A repeated request has the same key.
///
/// It is the SHA-256 of the canonical object of `attempt`, `command` and `detail`.
pub fn idempotency_key(attempt: Uuid, kind: impl Into<ActionKind>, detail: &str) -> IdempotencyKey {
    if detail.is_empty() {
        return plain_key(attempt, kind.into());
    }
    let mut text = String::new();
    write_object(&mut text, |members| {
        members.plain("attempt", |out| attempt.push(out));
        members.text("command", kind.into().as_str());
        members.text("detail", detail);
    });
    IdempotencyKey::of(text.as_bytes())
}

/// The key for an empty `detail`, which nearly every step has. Nothing needs escaping then, so the
/// text is hashed in pieces, without an allocation.
fn plain_key(attempt: Uuid, kind: ActionKind) -> IdempotencyKey {
    let mut hasher = Sha256::new();
    hasher.update(br#"{"attempt":""#);
    hasher.update(uuid_digits(attempt.as_bytes()));
    hasher.update(br#"","command":""#);
    hasher.update(kind.as_str());
    hasher.update(br#"","detail":""}"#);
    IdempotencyKey::from_bytes(hasher.finalize().into())
}

/// The key of a step in one session. Each start of an attempt is a different request.
#[doc(hidden)]
pub fn session_key(attempt: Uuid, kind: ActionKind, session: Option<SessionId>) -> IdempotencyKey {
    match session.filter(|session| session.get() > 1) {
        Some(later) => idempotency_key(attempt, kind, &format!("session {later}")),
        None => plain_key(attempt, kind),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{desired::HookPoint, effect::manager_command::CommandKind};

    /// Providers keep keys across upgrades, so the hashed text must never change.
    #[test]
    fn a_key_is_the_digest_of_its_canonical_object() {
        let attempt = "00112233-4455-6677-8899-aabbccddeeff";
        let commands = CommandKind::ALL.map(ActionKind::Command);
        for kind in commands.into_iter().chain(HookPoint::ALL.map(ActionKind::Hook)) {
            for (session, detail) in [(None, ""), (Some(1), ""), (Some(2), "session 2")] {
                let name = kind.as_str();
                let text =
                    format!(r#"{{"attempt":"{attempt}","command":"{name}","detail":"{detail}"}}"#);
                let (attempt, key) =
                    (attempt.parse().unwrap(), IdempotencyKey::of(text.as_bytes()));
                assert_eq!(session_key(attempt, kind, session.map(SessionId::new)), key);
                assert_eq!(idempotency_key(attempt, kind, detail), key);
            }
        }
    }
}
