//! Credentials for registries: `X-Registry-Auth` and `X-Registry-Config` of the docker command, JSON in base 64.

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Longest header that is read, in bytes.
const MAX_HEADER: usize = 64 << 10;
/// The docker command pads, other clients do not.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Credentials for a registry. They are never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Credentials {
    /// Name and password.
    pub(super) basic: Option<(String, String)>,
    /// An identity token from a registry's token server, which replaces name and password.
    pub(super) identity: Option<String>,
    /// A token for the registry itself.
    pub(super) registry: Option<String>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("(hidden)")
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Sent {
    username: String,
    password: String,
    auth: String,
    identitytoken: String,
    registrytoken: String,
}

/// Reads JSON in a header.
fn read<T: Default + DeserializeOwned>(header: &str) -> Result<T, &'static str> {
    if header.len() > MAX_HEADER {
        return Err("too long");
    }
    // Not all clients use the URL-safe alphabet.
    let header = header.trim().replace('+', "-").replace('/', "_");
    let bytes = LENIENT.decode(header).map_err(|_| "not valid base64")?;
    let read: Option<T> = model::any_case::from_slice(&bytes).map_err(|_| "not the expected JSON object")?;
    Ok(read.unwrap_or_default())
}

impl Credentials {
    /// Reads what the docker command sends for one registry; none if it says nothing.
    ///
    /// # Errors
    /// If it can't be read; the text is Docker's.
    pub fn read(header: &str) -> Result<Option<Self>, String> {
        if header.trim().is_empty() {
            return Ok(None);
        }
        let sent = read(header).map_err(|why| format!("invalid X-Registry-Auth header: {why}"))?;
        Ok(Self::sent(sent))
    }

    /// Parses the docker command's credentials for all registries, keyed by registry name. As in Docker, unreadable credentials are
    /// ignored.
    pub fn read_all(header: &str) -> BTreeMap<String, Self> {
        let all: BTreeMap<String, Sent> = read(header).unwrap_or_default();
        let all = all.into_iter();
        all.filter_map(|(name, sent)| Some((name, Self::sent(sent)?)))
            .collect()
    }

    /// A name and a password; or no name, and the token that stands for both.
    pub fn login(&self) -> (&str, &str) {
        match (&self.identity, &self.basic) {
            (Some(token), _) => ("", token),
            (None, Some((name, password))) => (name, password),
            (None, None) => ("", ""),
        }
    }

    fn sent(sent: Sent) -> Option<Self> {
        let some = |text: String| Some(text).filter(|text| !text.is_empty());
        let pair = match (sent.username.as_str(), sent.auth.as_str()) {
            ("", "") => None,
            // The two in one, as in the docker command's own file.
            ("", both) => {
                let both = base64::prelude::BASE64_STANDARD.decode(both).unwrap_or_default();
                let both = String::from_utf8(both).unwrap_or_default();
                both.split_once(':')
                    .map(|(name, password)| (name.to_owned(), password.to_owned()))
            }
            (name, _) => Some((name.to_owned(), sent.password)),
        };
        let read = Self {
            basic: pair,
            identity: some(sent.identitytoken),
            registry: some(sent.registrytoken),
        };
        Some(read).filter(|read| *read != Self::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_docker_commands_forms_are_read() {
        let read = |json: &str| Credentials::read(&LENIENT.encode(json)).unwrap();
        let plain = read(r#"{"username":"a","password":"b","serveraddress":"x"}"#).unwrap();
        assert_eq!(plain.basic, Some(("a".to_owned(), "b".to_owned())));
        assert_eq!(read(r#"{"auth":"YTpi"}"#), Some(plain.clone()));
        assert_eq!(
            read(r#"{"identitytoken":"t"}"#).unwrap().identity.as_deref(),
            Some("t")
        );
        assert_eq!(read(r#"{"Username":"a","Password":"b"}"#), Some(plain.clone()));
        assert_eq!((read("{}"), read("null")), (None, None));
        let named = r#"{"username":"ö?>~","password":"b"}"#;
        let for_anything = Credentials::read(&base64::prelude::BASE64_STANDARD.encode(named));
        assert_eq!(for_anything, Ok(read(named)));
        assert_eq!(Credentials::read(""), Ok(None));
        assert!(Credentials::read("?").is_err());
        assert!(Credentials::read(&LENIENT.encode("[")).is_err());
        assert_eq!(format!("{plain:?}"), "(hidden)");
    }

    #[test]
    fn each_registry_has_its_own() {
        let all = r#"{"hub":{"username":"me","password":"a"},"r.lan:5000":{"IdentityToken":"t"},"none":{}}"#;
        let all = Credentials::read_all(&LENIENT.encode(all));
        let shown: Vec<_> = all
            .iter()
            .map(|(name, one)| (name.as_str(), one.login()))
            .collect();
        assert_eq!(shown, [("hub", ("me", "a")), ("r.lan:5000", ("", "t"))]);
        assert!(Credentials::read_all("?").is_empty());
    }
}
