//! Long JSON lists, written and read incrementally, so that the list of a cluster with thousands of tasks is not held in memory twice.

use crate::body::stream;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use exec::local::Stream;
use futures::StreamExt as _;
use model::ListReader;
use model::errdefs::Error;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// In bytes; larger only with an item that is.
const CHUNK_SIZE: usize = 256 << 10;

/// A list, as JSON.
pub struct JsonList<T>(pub Vec<T>);

impl<T: Serialize + Send + 'static> IntoResponse for JsonList<T> {
    fn into_response(self) -> Response {
        let mut pieces = Pieces {
            items: self.0.into_iter(),
            begun: false,
            ended: false,
        };
        let first = pieces.next();
        let body = match first {
            // A short one has a length.
            Some(Ok(first)) if pieces.ended => Body::from(first),
            first => stream(Box::pin(futures::stream::iter(first.into_iter().chain(pieces)))),
        };
        ([(header::CONTENT_TYPE, "application/json")], body).into_response()
    }
}

struct Pieces<T> {
    items: std::vec::IntoIter<T>,
    begun: bool,
    ended: bool,
}

impl<T: Serialize> Iterator for Pieces<T> {
    type Item = Result<Bytes, String>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let mut piece = Vec::new();
        while piece.len() < CHUNK_SIZE {
            let Some(item) = self.items.next() else {
                piece.extend_from_slice(if self.begun { b"]" } else { b"[]" });
                self.ended = true;
                break;
            };
            piece.push(if self.begun { b',' } else { b'[' });
            self.begun = true;
            if let Err(error) = serde_json::to_writer(&mut piece, &item) {
                self.ended = true;
                return Some(Err(error.to_string()));
            }
        }
        Some(Ok(piece.into()))
    }
}

/// Reads a list in another server's answer, each item as soon as it has come.
///
/// # Errors
/// 503 if it breaks off, or is longer than `most` bytes; 500 if it is something else.
pub async fn read_list<T: DeserializeOwned>(mut body: Stream<Bytes>, most: usize) -> Result<Vec<T>, Error> {
    let mut list = ListReader::new(most);
    while let Some(piece) = body.next().await {
        list.push(&piece.map_err(Error::Unavailable)?)?;
    }
    list.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    async fn answered(list: Vec<String>) -> (bool, Value) {
        let answer = JsonList(list).into_response();
        let whole = axum::body::HttpBody::size_hint(answer.body()).exact().is_some();
        let text = axum::body::to_bytes(answer.into_body(), usize::MAX)
            .await
            .unwrap();
        (whole, serde_json::from_slice(&text).unwrap())
    }

    #[tokio::test]
    async fn lists_of_any_length_come_out_as_they_are() {
        let long = || (0..5).map(|item| item.to_string().repeat(200 << 10));
        for list in [
            Vec::new(),
            vec!["a".to_owned()],
            long().take(1).collect(),
            long().collect(),
        ] {
            let (whole, said) = answered(list.clone()).await;
            assert_eq!(whole, list.len() < 2);
            assert_eq!(said, Value::from(list));
        }
    }

    async fn read(text: &str, piece: usize, most: usize) -> Result<Vec<Value>, Error> {
        let pieces = text.as_bytes().chunks(piece).map(Bytes::copy_from_slice);
        let pieces: Vec<Result<Bytes, String>> = pieces.map(Ok).collect();
        read_list(Box::pin(futures::stream::iter(pieces)), most).await
    }

    #[tokio::test]
    async fn lists_are_read_however_they_are_cut() {
        let text = r#" [{"a":"],\"[\\","b":[1,{}]} , "ü,", 7, [] ] "#;
        let all: Vec<Value> = serde_json::from_str(text).unwrap();
        assert_eq!(all.len(), 4);
        for piece in [1, 2, 5, 100] {
            assert_eq!(read(text, piece, 100).await, Ok(all.clone()));
        }
        assert_eq!(read("[]\n", 2, 100).await, Ok(Vec::new()));
        assert!(matches!(read(text, 5, 20).await, Err(Error::Unavailable(_))));
        for broken in ["", "[1,2", "null"] {
            assert!(read(broken, 5, 100).await.is_err(), "{broken}");
        }
        assert!(matches!(read("{\"a\":1}", 5, 100).await, Err(Error::Internal(_))));
    }
}
