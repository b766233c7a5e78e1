//! Computes the keys by which a provider recognises a repeated request.

use alloc::{format, string::String};

use sha2::block_api::compress256;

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

/// The initial hash value of SHA-256 (FIPS 180-4, 5.3.3).
const INITIAL: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

/// Fast path for an empty `detail`, which nearly every step has: hashes two blocks on the stack.
fn plain_key(attempt: Uuid, kind: ActionKind) -> IdempotencyKey {
    let mut text = [0; 128];
    let mut rest = text.as_mut_slice();
    let mut put = |part: &[u8]| {
        if let Some(place) = rest.split_off_mut(..part.len()) {
            place.copy_from_slice(part);
        }
    };
    put(br#"{"attempt":""#);
    put(&uuid_digits(attempt.as_bytes()));
    put(br#"","command":""#);
    put(kind.as_str().as_bytes());
    put(br#"","detail":""}"#);
    // The padding: a one bit, zeros, and the length in bits (FIPS 180-4, 5.1.1).
    put(&[0x80]);
    let bits = 127_u64.saturating_sub(rest.len() as u64).saturating_mul(8);
    text[120..].copy_from_slice(&bits.to_be_bytes());
    let (mut words, mut key) = (INITIAL, [0; 32]);
    compress256(&mut words, text.as_chunks().0);
    key.copy_from_slice(words.map(u32::to_be_bytes).as_flattened());
    IdempotencyKey::from_bytes(key)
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
