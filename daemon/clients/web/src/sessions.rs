//! Sessions: signed tokens with a role and an expiry time. The board stores nothing about them.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use model::{AccessRole, Hidden, Timestamp};
use ring::hmac::{self, HMAC_SHA256, Key};
use ring::rand::SystemRandom;
use tokio::sync::watch;

/// A session's lifetime, in seconds.
const LIFE: i64 = 7 * 24 * 3600;

/// Signs and verifies sessions.
pub(crate) struct Sessions {
    join_key: watch::Receiver<Option<Hidden<String>>>,
    /// The key of a board without a join key.
    random: Key,
}

impl Sessions {
    /// With a join key, all boards accept each other's sessions until that key is rotated. Without one, sessions end when this daemon
    /// exits.
    ///
    /// # Errors
    /// If the system cannot provide random numbers.
    pub fn new(join_key: watch::Receiver<Option<Hidden<String>>>) -> Result<Self, String> {
        let random = Key::generate(HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| "the system cannot provide random numbers".to_owned())?;
        Ok(Self { join_key, random })
    }

    fn key(&self) -> Key {
        match &*self.join_key.borrow() {
            Some(key) => Key::new(
                HMAC_SHA256,
                format!("bramble web session {}", key.reveal()).as_bytes(),
            ),
            None => self.random.clone(),
        }
    }

    /// A new session. It becomes invalid when the `credential` changes.
    pub fn begin(&self, credential: &str, role: AccessRole, now: Timestamp) -> String {
        let claim = format!("{}.{role}", now.as_second() + LIFE);
        let signature = hmac::sign(&self.key(), signed(&claim, credential).as_bytes());
        format!("{claim}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature.as_ref()))
    }

    /// The role of a valid session. `credential`: the credential of a role's password, if the role has one.
    pub fn role<'a>(
        &self,
        token: &str,
        credential: impl Fn(AccessRole) -> Option<&'a str>,
        now: Timestamp,
    ) -> Option<AccessRole> {
        let (claim, signature) = token.rsplit_once('.')?;
        let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).ok()?;
        let (end, role) = claim.split_once('.')?;
        let role = AccessRole::parse(role)?;
        hmac::verify(
            &self.key(),
            signed(claim, credential(role)?).as_bytes(),
            &signature,
        )
        .ok()?;
        let end: i64 = end.parse().ok()?;
        (now.as_second() < end).then_some(role)
    }
}

fn signed(claim: &str, credential: &str) -> String {
    format!("{claim} {credential}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_with_its_time_and_with_its_password() {
        let key = watch::channel(Some(Hidden::new("key".to_owned()))).1;
        let sessions = Sessions::new(key.clone()).unwrap();
        let now = Timestamp::UNIX_EPOCH;
        let token = sessions.begin("one", AccessRole::Deploy, now);
        assert_eq!(
            sessions.role(&token, |_| Some("one"), now),
            Some(AccessRole::Deploy)
        );
        assert_eq!(sessions.role(&token, |_| Some("two"), now), None);
        let later = Timestamp::from_second(LIFE).unwrap();
        assert_eq!(sessions.role(&token, |_| Some("one"), later), None);
        // Another board of the cluster accepts the session; a board without the key does not.
        let another = Sessions::new(key.clone()).unwrap();
        assert_eq!(
            another.role(&token, |_| Some("one"), now),
            Some(AccessRole::Deploy)
        );
        assert_eq!(
            Sessions::new(watch::channel(None).1)
                .unwrap()
                .role(&token, |_| Some("one"), now),
            None
        );
    }

    #[test]
    fn a_token_that_was_changed_is_none() {
        let sessions = Sessions::new(watch::channel(None).1).unwrap();
        let now = Timestamp::UNIX_EPOCH;
        let token = sessions.begin("one", AccessRole::View, now);
        for wrong in [
            token.replace("view", "admin"),
            token.replacen('6', "7", 1),
            token[..token.len() - 2].to_owned(),
            String::new(),
            "..".to_owned(),
        ] {
            assert_eq!(sessions.role(&wrong, |_| Some("one"), now), None, "{wrong}");
        }
    }
}
