//! The idempotency key, which keeps a retried creation from creating two objects.
//!
//! The node that the client asks chooses the key and sends it to every leader that it tries. The key is the id of the new object, so the
//! replicated store itself tells the next leader what the previous leader created.

use axum::http::{HeaderMap, HeaderValue};
use model::{ServiceId, is_id};

const ID: &str = "bramble-new-id";
const ATTEMPTS: &str = "bramble-attempts";

/// Identifies a request to the leader across its retries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyKey {
    /// The id of the object that the request creates.
    pub id: String,
    /// The attempts that may have had an effect, including a running one.
    pub(super) attempts: u32,
}

impl IdempotencyKey {
    /// A request fails after this many attempts: the request itself may be what brings the leaders down.
    pub(super) const MAX_ATTEMPTS: u32 = 5;

    /// The key of a request that has not been sent yet.
    pub(super) fn generate() -> Self {
        Self {
            // Ids of all kinds have the same form.
            id: ServiceId::generate(&mut rand::rng()).to_string(),
            attempts: 0,
        }
    }

    /// The key of a received request; a new key if it has none.
    pub fn of(headers: &HeaderMap) -> Self {
        let text = |name: &str| headers.get(name)?.to_str().ok();
        let id = text(ID).filter(|id| is_id(id));
        let attempts = text(ATTEMPTS).and_then(|attempts| attempts.parse().ok());
        Self {
            id: id.map_or_else(|| Self::generate().id, str::to_owned),
            attempts: attempts.unwrap_or(1).clamp(1, Self::MAX_ATTEMPTS),
        }
    }

    /// Removes a key from a client's request: only nodes choose keys.
    pub(crate) fn remove_from(headers: &mut HeaderMap) {
        headers.remove(ID);
        headers.remove(ATTEMPTS);
    }

    pub(super) fn write(&self, headers: &mut HeaderMap) {
        if let Ok(id) = HeaderValue::try_from(&self.id) {
            headers.insert(ID, id);
            headers.insert(ATTEMPTS, self.attempts.into());
        }
    }

    /// One id for each attempt so far, the current one last.
    ///
    /// Containers need this. A leader removes an unfinished container when its caller disconnects, and that removal can race with the
    /// retry. So a retry discards the containers of earlier attempts instead of reusing them.
    pub fn attempt_ids(&self) -> Vec<ServiceId> {
        let mut prefix = self.id.clone();
        prefix.pop();
        let ids = (0..self.attempts).map(|attempt| format!("{prefix}{attempt}").into());
        ids.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_derives_the_ids_of_all_earlier_attempts() {
        let (mut key, mut headers, mut earlier) = (IdempotencyKey::generate(), HeaderMap::new(), Vec::new());
        for _ in 0..IdempotencyKey::MAX_ATTEMPTS {
            key.attempts += 1;
            key.write(&mut headers);
            let ids = IdempotencyKey::of(&headers).attempt_ids();
            let (current, others) = ids.split_last().unwrap();
            assert_eq!(others, earlier);
            assert!(is_id(current.as_str()) && !others.contains(current));
            earlier = ids;
        }
    }

    #[test]
    fn malformed_keys_are_replaced_and_attempts_are_bounded() {
        let mut headers = HeaderMap::new();
        headers.insert(ID, HeaderValue::from_static("../other"));
        headers.insert(ATTEMPTS, u32::MAX.into());
        let key = IdempotencyKey::of(&headers);
        assert!(is_id(&key.id));
        assert_eq!(key.attempts, IdempotencyKey::MAX_ATTEMPTS);
    }
}
