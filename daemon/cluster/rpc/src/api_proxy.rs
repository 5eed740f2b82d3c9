//! An HTTP request or answer as pieces: how a follower passes a request to the leader.

use crate::proto::{Piece, piece};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use serde::{Deserialize, Serialize};

/// A request's or an answer's head.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Head {
    /// Of a request.
    pub method: Option<String>,
    /// Of a request: path and query.
    pub uri: Option<String>,
    /// Of an answer.
    pub status: Option<u16>,
    /// Both; values that are not text are left out.
    pub headers: Vec<(String, String)>,
    /// Of a worker's request: the node that is to answer, by its id, if it is not the manager that is asked.
    pub to: Option<String>,
    /// Of a request: it is not for the Engine API, but one of those that every member may make.
    pub for_members: bool,
}

/// Pieces that make no request or answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a request or answer that can be passed on: {0}")]
pub struct Malformed(String);

impl Head {
    /// The head of a request.
    pub fn request(method: &Method, uri: &Uri, headers: &HeaderMap) -> Self {
        let uri = uri.path_and_query().map_or("/", |path| path.as_str()).to_owned();
        Self {
            method: Some(method.to_string()),
            uri: Some(uri),
            headers: texts(headers),
            ..Self::default()
        }
    }

    /// The head of an answer.
    pub fn answer(status: StatusCode, headers: &HeaderMap) -> Self {
        Self {
            status: Some(status.as_u16()),
            headers: texts(headers),
            ..Self::default()
        }
    }

    /// As a piece.
    pub fn into_piece(self) -> Piece {
        Piece {
            piece: Some(piece::Piece::Head(crate::encode(&self))),
        }
    }

    /// From the first piece.
    ///
    /// # Errors
    /// [`Malformed`] if it is not a head.
    pub fn from_piece(piece: Option<Piece>) -> Result<Self, Malformed> {
        match piece.and_then(|piece| piece.piece) {
            Some(piece::Piece::Head(head)) => serde_json::from_slice(&head).map_err(malformed),
            _ => Err(Malformed("no head".to_owned())),
        }
    }

    /// Method, path and headers of a request.
    ///
    /// # Errors
    /// [`Malformed`] if they aren't.
    pub fn into_request(self) -> Result<http::request::Builder, Malformed> {
        let method: Method = self
            .method
            .as_deref()
            .unwrap_or_default()
            .parse()
            .map_err(malformed)?;
        let uri: Uri = self
            .uri
            .as_deref()
            .unwrap_or_default()
            .parse()
            .map_err(malformed)?;
        let mut builder = http::Request::builder().method(method).uri(uri);
        if let Some(into) = builder.headers_mut() {
            fill(into, self.headers);
        }
        Ok(builder)
    }

    /// Status and headers of an answer.
    ///
    /// # Errors
    /// [`Malformed`] if they aren't.
    pub fn into_answer(self) -> Result<http::response::Builder, Malformed> {
        let status = StatusCode::from_u16(self.status.unwrap_or_default()).map_err(malformed)?;
        let mut builder = http::Response::builder().status(status);
        if let Some(into) = builder.headers_mut() {
            fill(into, self.headers);
        }
        Ok(builder)
    }
}

/// Largest piece of a body, in bytes.
const CHUNK_SIZE: usize = 256 << 10;

/// A part of a body as pieces, of which each can be sent.
pub fn data(mut data: Bytes) -> impl Iterator<Item = Piece> {
    std::iter::from_fn(move || {
        let piece = data.split_to(data.len().min(CHUNK_SIZE));
        (!piece.is_empty()).then_some(Piece {
            piece: Some(piece::Piece::Data(piece)),
        })
    })
}

/// The part of a body in a piece; nothing for a head.
pub fn into_data(piece: Piece) -> Bytes {
    match piece.piece {
        Some(piece::Piece::Data(data)) => data,
        _ => Bytes::new(),
    }
}

fn malformed(error: impl std::fmt::Display) -> Malformed {
    Malformed(error.to_string())
}

/// Headers that concern one connection only stay behind (RFC 9110, 7.6.1).
fn texts(headers: &HeaderMap) -> Vec<(String, String)> {
    let hop = [
        "connection",
        "keep-alive",
        "transfer-encoding",
        "te",
        "trailer",
        "upgrade",
        "host",
    ];
    headers
        .iter()
        .filter(|(name, _)| !hop.contains(&name.as_str()))
        .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())))
        .collect()
}

fn fill(into: &mut HeaderMap, headers: Vec<(String, String)>) {
    for (name, value) in headers {
        if let (Ok(name), Ok(value)) = (name.parse::<HeaderName>(), HeaderValue::from_str(&value)) {
            into.append(name, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_comes_out_as_it_went_in() {
        let request = http::Request::builder()
            .method("POST")
            .uri("/v1.41/services/create?x=1")
            .header("X-Registry-Auth", "e30=")
            .header("Connection", "close")
            .body(())
            .unwrap();
        let piece = Head::request(request.method(), request.uri(), request.headers()).into_piece();
        let again = Head::from_piece(Some(piece))
            .unwrap()
            .into_request()
            .unwrap()
            .body(())
            .unwrap();
        assert_eq!(again.uri(), request.uri());
        assert_eq!(again.method(), request.method());
        assert_eq!(again.headers().get("x-registry-auth").unwrap(), "e30=");
        assert!(again.headers().get("connection").is_none());
    }

    #[test]
    fn a_long_body_goes_in_pieces() {
        let body = Bytes::from((0..=CHUNK_SIZE * 5 / 2).map(|at| at as u8).collect::<Vec<_>>());
        let pieces: Vec<Bytes> = data(body.clone()).map(into_data).collect();
        assert_eq!(pieces.len(), 3);
        assert_eq!(pieces.concat(), body);
        assert_eq!(data(Bytes::new()).count(), 0);
    }

    #[test]
    fn nonsense_is_an_error() {
        assert!(Head::from_piece(None).is_err());
        assert!(Head::from_piece(data(Bytes::from_static(b"x")).next()).is_err());
        assert!(Head::default().into_request().is_err());
        assert!(Head::default().into_answer().is_err());
    }
}
