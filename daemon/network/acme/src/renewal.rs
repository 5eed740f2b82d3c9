//! Renewal information (ARI, RFC 9773), by which a server asks for the early renewal of a certificate that it revokes.
//!
//! instant-acme's call is not used: it needs the header `Retry-After`, which `web` must keep from that library.

use crate::{Client, Error};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::Timestamp;

impl Client {
    /// The time from which the server wants a certificate renewed; none if the server has no such information.
    ///
    /// # Errors
    /// If the server can't be reached, or refuses.
    pub async fn renewal_time(
        &self,
        issuer_key_id: &[u8],
        serial: &[u8],
    ) -> Result<Option<Timestamp>, Error> {
        let Some(base) = self.get_field(&self.settings.directory, "/renewalInfo").await? else {
            return Ok(None);
        };
        let (issuer, serial) = (
            URL_SAFE_NO_PAD.encode(issuer_key_id),
            URL_SAFE_NO_PAD.encode(serial),
        );
        let url = format!("{}/{issuer}.{serial}", base.trim_end_matches('/'));
        let start = self.get_field(&url, "/suggestedWindow/start").await?;
        start
            .map(|start| start.parse::<Timestamp>().map_err(Error::new))
            .transpose()
    }

    /// The text at a JSON pointer in a URL's document.
    async fn get_field(&self, url: &str, pointer: &str) -> Result<Option<String>, Error> {
        let request = http::Request::get(url).body(bytes::Bytes::new());
        let response = self.web.send(request.map_err(Error::new)?).await?;
        if !response.status().is_success() {
            return Err(Error::new(format!(
                "the ACME server answered {}",
                response.status()
            )));
        }
        let document: serde_json::Value = serde_json::from_slice(response.body()).map_err(Error::new)?;
        Ok(document
            .pointer(pointer)
            .and_then(|field| field.as_str())
            .map(str::to_owned))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::{Server, answer};
    use model::https::AcmeSettings;

    #[tokio::test]
    async fn the_renewal_time_is_asked_of_servers_that_offer_it() {
        let window = r#"{"suggestedWindow":{"start":"2027-01-02T04:00:00Z","end":"2027-01-03T04:00:00Z"}}"#;
        let bodies = [r#"{"renewalInfo":"URL/info/"}"#, window, "{}"];
        let server = Server::start(bodies.map(|body| answer("200 OK", body)).into()).await;
        let settings = AcmeSettings {
            directory: format!("{}/dir", server.url),
            ..AcmeSettings::default()
        };
        let client = Client::new(&settings).await.unwrap();
        for expected in ["2027-01-02T04:00:00Z".parse::<Timestamp>().ok(), None] {
            assert_eq!(
                client.renewal_time(&[0xfb, 0xff], &[0, 0x87]).await.unwrap(),
                expected
            );
        }
        assert_eq!(server.targets(), ["GET /dir", "GET /info/-_8.AIc", "GET /dir"]);
    }
}
