//! Encrypts a private key with `store.encryption_key`.
//!
//! The stored form is a random salt, and then the content under ChaCha20-Poly1305. The key is
//! derived from the salt and the file's name, so it is used only once.

use checkpoint::etcd::{EncryptionKey, EtcdError};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
    rand::{SecureRandom as _, SystemRandom},
};

const SALT_LEN: usize = 32;
/// The derivation is fast, so a short secret could be guessed.
const SECRET_MIN: usize = 16;

pub(crate) fn secret(key: Option<&EncryptionKey>) -> Result<Option<String>, EtcdError> {
    key.map(EncryptionKey::read).transpose().map_err(EtcdError::Settings)
}

pub(crate) fn seal(secret: Option<&str>, name: &str, plain: &[u8]) -> Result<Vec<u8>, EtcdError> {
    let (secret, mut salt) = (required(secret, name)?, [0; SALT_LEN]);
    if secret.len() < SECRET_MIN {
        return Err(EtcdError::Settings(format!(
            "`store.encryption_key` has fewer than {SECRET_MIN} characters; make one with \
             `openssl rand -hex 32`"
        )));
    }
    let mut text = plain.to_vec();
    let sealed = SystemRandom::new().fill(&mut salt).ok().and_then(|()| {
        key(secret, &salt, name)?.seal_in_place_append_tag(nonce(), Aad::empty(), &mut text).ok()
    });
    sealed.ok_or_else(|| EtcdError::Settings(format!("cannot encrypt {name}")))?;
    Ok([&salt[..], &text].concat())
}

pub(crate) fn open(secret: Option<&str>, name: &str, stored: &[u8]) -> Result<Vec<u8>, EtcdError> {
    let secret = required(secret, name)?;
    let opened = stored.split_at_checked(SALT_LEN).and_then(|(salt, text)| {
        let (key, mut text) = (key(secret, salt, name)?, text.to_vec());
        Some(key.open_in_place(nonce(), Aad::empty(), &mut text).ok()?.to_vec())
    });
    opened.ok_or_else(|| {
        EtcdError::Settings(format!(
            "`store.encryption_key` does not decrypt {name}; use the same key on every machine"
        ))
    })
}

fn required<'a>(secret: Option<&'a str>, name: &str) -> Result<&'a str, EtcdError> {
    secret.ok_or_else(|| {
        EtcdError::Settings(format!(
            "{name} holds a private key, so its copy in the journal needs `encryption_key` in [store]"
        ))
    })
}

fn key(secret: &str, salt: &[u8], name: &str) -> Option<LessSafeKey> {
    let (base, info) = (Salt::new(HKDF_SHA256, salt).extract(secret.as_bytes()), [name.as_bytes()]);
    Some(LessSafeKey::new(UnboundKey::from(base.expand(&info, &CHACHA20_POLY1305).ok()?)))
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

#[cfg(test)]
mod tests {
    use super::{open, seal};

    const KEY: &str = "0123456789abcdef";

    #[test]
    fn a_file_opens_only_with_its_key_and_name() {
        let stored = seal(Some(KEY), "a", b"content").unwrap();
        assert_eq!(open(Some(KEY), "a", &stored).unwrap(), b"content");
        assert_ne!(seal(Some(KEY), "a", b"content").unwrap(), stored);
        for (key, name) in [(Some("two"), "a"), (Some(KEY), "b"), (None, "a")] {
            assert!(open(key, name, &stored).unwrap_err().to_string().contains("encryption_key"));
        }
        assert!(seal(Some("short"), "a", b"content").is_err());
        assert!(open(Some(KEY), "a", &stored[..9]).is_err());
    }
}
