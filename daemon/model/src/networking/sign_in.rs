//! The cluster's records for the sign-in before routes: tokens for programs, and the sessions that have signed out.

use crate::errdefs::Error;
use crate::{Hidden, Timestamp, password};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Explains to a token's new owner how to send it.
pub const TOKEN_USAGE: &str = "The token is shown only now. Send it in the header X-Bramble-Token, or as the password of Basic \
     authentication with any user name.";
/// Tells a token from an app's own credentials.
const TOKEN_PREFIX: &str = "bramble_";
const TOKEN_BYTES: usize = 24;
const MAX_TOKENS: usize = 100;
const MAX_NAME: usize = 64;
const MAX_SIGNED_OUT: usize = 128;

/// The record of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The owner's name for the token.
    pub name: String,
    /// The only app that accepts the token. None for all apps.
    pub app: Option<String>,
    /// The time of its creation.
    pub created: Timestamp,
    /// See [`Token::hash_of`].
    pub hash: String,
}

impl Token {
    /// A new record, and its secret.
    ///
    /// # Errors
    /// If the name is invalid, or the system cannot provide random numbers.
    pub fn generate(
        name: &str,
        app: Option<String>,
        now: Timestamp,
    ) -> Result<(Self, Hidden<String>), Error> {
        let name = name.trim();
        if !(1..=MAX_NAME).contains(&name.chars().count()) || name.contains(char::is_control) {
            return Err(Error::Invalid(format!(
                "a token's name must have 1 to {MAX_NAME} printable characters"
            )));
        }
        let random = password::random_bytes::<TOKEN_BYTES>().map_err(Error::Internal)?;
        let secret = format!("{TOKEN_PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(random));
        let token = Self {
            name: name.to_owned(),
            app,
            created: now,
            hash: Self::hash_of(secret.as_bytes()),
        };
        Ok((token, Hidden::new(secret)))
    }

    /// The hash of a secret. Secrets are random, so a fast hash without a salt is enough.
    pub fn hash_of(secret: &[u8]) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(digest(&SHA256, secret))
    }

    /// True if a text has the form of a token's secret.
    pub fn is_secret(text: &[u8]) -> bool {
        text.strip_prefix(TOKEN_PREFIX.as_bytes())
            .is_some_and(|rest| rest.len() == TOKEN_BYTES / 3 * 4)
    }

    /// True if the token is valid at a route of this app. A name that several apps share has no app.
    pub fn opens(&self, app: Option<&str>) -> bool {
        self.app.is_none() || self.app.as_deref() == app
    }
}

/// A cluster's tokens, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Tokens(pub Vec<Token>);

impl Tokens {
    pub(crate) fn from_label(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text)
            .ok()
            .filter(|tokens| tokens.0.len() <= MAX_TOKENS)
    }

    /// True without tokens.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a token.
    ///
    /// # Errors
    /// If its name is taken, or the list is full.
    pub fn add(&mut self, token: Token) -> Result<(), Error> {
        if self.0.iter().any(|known| known.name == token.name) {
            return Err(Error::Conflict(format!(
                "the token {:?} exists already: revoke it, or choose another name",
                token.name
            )));
        }
        if self.0.len() >= MAX_TOKENS {
            return Err(Error::Conflict(format!(
                "the cluster has {MAX_TOKENS} tokens already: revoke an unused token first"
            )));
        }
        self.0.push(token);
        Ok(())
    }

    /// Removes a token.
    ///
    /// # Errors
    /// If no token has this name.
    pub fn revoke(&mut self, name: &str) -> Result<(), Error> {
        let position = self.0.iter().position(|token| token.name == name);
        let missing = || {
            Error::NotFound(format!(
                "there is no token {name:?}: bramble token lists the tokens"
            ))
        };
        self.0.remove(position.ok_or_else(missing)?);
        Ok(())
    }

    /// The tokens that `other` lacks.
    pub fn missing_in<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Token> {
        self.0.iter().filter(move |token| !other.0.contains(token))
    }
}

impl fmt::Display for Tokens {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

/// Identifies a browser's session, at all names of an app. No secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionId {
    /// Its expiry, in seconds since 1970.
    pub end: i64,
    /// Random. 0 in a session that a board of protocol 3 began.
    pub nonce: u32,
}

/// The newest sessions that have signed out. Once the list is full, all older sessions count as signed out, so none ever returns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SignedOut(BTreeSet<SessionId>);

impl SignedOut {
    pub(crate) fn from_label(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text)
            .ok()
            .filter(|all| all.0.len() <= MAX_SIGNED_OUT)
    }

    /// True if no session has signed out.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if a session must be refused.
    pub fn contains(&self, id: SessionId) -> bool {
        self.0.contains(&id)
            || self.0.len() >= MAX_SIGNED_OUT && self.0.first().is_some_and(|oldest| id < *oldest)
    }

    /// Ends a session.
    pub fn insert(&mut self, id: SessionId) {
        self.0.insert(id);
        if self.0.len() > MAX_SIGNED_OUT {
            self.0.pop_first();
        }
    }

    /// Adds another list. The order of merges does not matter.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|id| self.insert(*id));
    }
}

impl fmt::Display for SignedOut {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_stored_without_its_secret() {
        let (token, secret) = Token::generate("Ann's phone", None, Timestamp::UNIX_EPOCH).unwrap();
        assert!(Token::is_secret(secret.reveal().as_bytes()) && !Token::is_secret(b"bramble_is_my_password"));
        let mut tokens = Tokens::default();
        tokens.add(token.clone()).unwrap();
        assert!(tokens.add(token).is_err() && tokens.revoke("tablet").is_err());
        let label = tokens.to_string();
        assert!(!label.contains(secret.reveal().as_str()));
        assert_eq!(Tokens::from_label(&label), Some(tokens));
    }

    #[test]
    fn a_full_list_lets_no_session_return() {
        let (mut all, id) = (SignedOut::default(), |end| SessionId { end, nonce: 1 });
        all.insert(id(2));
        assert!(!all.contains(id(1)));
        (1..500).for_each(|end| all.insert(id(2 * end)));
        assert!((1..500).all(|end| all.contains(id(2 * end))) && !all.contains(id(997)));
        assert_eq!(SignedOut::from_label(&all.to_string()), Some(all));
    }
}
