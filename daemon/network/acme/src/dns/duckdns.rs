//! The API of Duck DNS. A domain there has one TXT record and one address, which all names below it share.

use super::{Change, Txt};
use crate::Error;
use crate::web::Web;
use bytes::Bytes;
use http::Request;
use model::https::DnsSettings;
use reqwest::Url;

const API: &str = "https://www.duckdns.org";

pub(super) async fn change(
    web: &Web,
    settings: &DnsSettings,
    token: &str,
    change: Change,
    record: &Txt,
) -> Result<(), Error> {
    let mut values = vec![("txt", record.value.as_str())];
    values.extend((change == Change::Remove).then_some(("clear", "true")));
    update(web, settings, token, &values).await
}

pub(super) async fn update(
    web: &Web,
    settings: &DnsSettings,
    token: &str,
    values: &[(&str, &str)],
) -> Result<(), Error> {
    let own = settings
        .domain
        .trim_end_matches(".duckdns.org")
        .rsplit('.')
        .next();
    let own = own.unwrap_or_default();
    let api = settings.server.as_deref().unwrap_or(API).trim_end_matches('/');
    let query = [&[("domains", own), ("token", token)], values].concat();
    let url = Url::parse_with_params(&format!("{api}/update"), query).map_err(Error::new)?;
    let request = Request::get(url.as_str())
        .body(Bytes::new())
        .map_err(Error::new)?;
    let response = web.send(request).await?;
    match response.body().trim_ascii() {
        b"OK" => Ok(()),
        b"KO" => Err(Error::new(format!(
            "Duck DNS refused: check the token, and that {own}.duckdns.org belongs to its account"
        ))),
        _ => Err(Error::new(format!(
            "Duck DNS gave an unexpected answer (status {})",
            response.status().as_u16()
        ))),
    }
}
