//! The keys by which a provider recognises a repeat of a request (D7).

use alloc::{format, string::String};

use sha2::{Digest, Sha256};

use crate::{
    canonical::push_escaped,
    hex::uuid_digits,
    id::{IdempotencyKey, SessionId, Uuid},
    kind::ActionKind,
};

/// The key of one command or hook for one attempt: a repeat of the same request has the same key (D7).
///
/// It is the SHA-256 of the canonical object of `attempt`, `command` and `detail`, whose text is never put together.
pub fn idempotency_key(attempt: Uuid, kind: impl Into<ActionKind>, detail: &str) -> IdempotencyKey {
    let mut hash = Sha256::new();
    hash.update(br#"{"attempt":""#);
    hash.update(uuid_digits(attempt.as_bytes()));
    hash.update(br#"","command":""#);
    hash.update(kind.into().as_str());
    hash.update(br#"","detail":""#);
    if !detail.is_empty() {
        let mut escaped = String::new();
        push_escaped(&mut escaped, detail);
        hash.update(escaped);
    }
    hash.update(br#""}"#);
    IdempotencyKey::from_bytes(hash.finalize().into())
}

/// The key of one step about one session: the first start of an attempt is another request than its second.
pub(crate) fn session_key(
    attempt: Uuid,
    kind: ActionKind,
    session: Option<SessionId>,
) -> IdempotencyKey {
    let later = session.filter(|session| session.get() > 1);
    idempotency_key(
        attempt,
        kind,
        &later.map(|session| format!("session {session}")).unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{canonical::write_object, command::CommandKind};

    /// D7: providers keep keys over an upgrade, so what is hashed never changes.
    #[test]
    fn a_key_is_the_digest_of_its_canonical_object() {
        let attempt = "00112233-4455-6677-8899-aabbccddeeff";
        for detail in ["", "session 2", "a \"b\"\n"] {
            let mut text = String::new();
            write_object(&mut text, |members| {
                members.text("attempt", attempt);
                members.text("command", "CreateLease");
                members.text("detail", detail);
            });
            let key = idempotency_key(attempt.parse().unwrap(), CommandKind::CreateLease, detail);
            assert_eq!(key, IdempotencyKey::of(text.as_bytes()));
        }
    }
}
