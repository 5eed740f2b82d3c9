//! Cloudflare's API, with a token that may edit the zone's DNS records.

use super::{Change, TTL, Txt, ancestors};
use crate::Error;
use crate::web::Web;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request};
use model::https::DnsSettings;
use serde_json::{Value, json};

const API: &str = "https://api.cloudflare.com/client/v4";

struct Api<'a> {
    web: &'a Web,
    url: &'a str,
    token: &'a str,
}

pub(super) async fn change(
    web: &Web,
    settings: &DnsSettings,
    token: &str,
    change: Change,
    record: &Txt,
) -> Result<(), Error> {
    let url = settings.server.as_deref().unwrap_or(API).trim_end_matches('/');
    let api = Api { web, url, token };
    let records = format!("/zones/{}/dns_records", api.zone(&settings.domain).await?);
    let query = format!("{records}?type=TXT&name={}", record.name);
    let listed = api.call(Method::GET, &query, None).await?;
    let has_value =
        |one: &&Value| one["content"].as_str().map(|text| text.trim_matches('"')) == Some(&record.value);
    let existing = listed.as_array().and_then(|all| all.iter().find(has_value));
    match (change, existing.and_then(|one| one["id"].as_str())) {
        (Change::Add, None) => {
            let content = format!("\"{}\"", record.value);
            let body = json!({ "type": "TXT", "name": record.name, "content": content, "ttl": TTL });
            api.call(Method::POST, &records, Some(body)).await.map(drop)
        }
        (Change::Remove, Some(id)) => api
            .call(Method::DELETE, &format!("{records}/{id}"), None)
            .await
            .map(drop),
        (Change::Add, Some(_)) | (Change::Remove, None) => Ok(()),
    }
}

impl Api<'_> {
    /// The id of the zone that contains a domain.
    async fn zone(&self, domain: &str) -> Result<String, Error> {
        let candidates: Vec<&str> = ancestors(domain).collect();
        for name in candidates {
            let zones = self
                .call(Method::GET, &format!("/zones?name={name}"), None)
                .await?;
            if let Some(id) = zones[0]["id"].as_str() {
                return Ok(id.to_owned());
            }
        }
        Err(Error::new(format!(
            "Cloudflare shows no zone for {domain}: give the token the permission to edit that zone's DNS"
        )))
    }

    async fn call(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, Error> {
        let request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url))
            .header(AUTHORIZATION, format!("Bearer {}", self.token))
            .header(CONTENT_TYPE, "application/json")
            .body(Bytes::from(body.map(|body| body.to_string()).unwrap_or_default()));
        let response = self.web.send(request.map_err(Error::new)?).await?;
        let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        if answer["success"] == true {
            return Ok(answer["result"].clone());
        }
        let reason = answer["errors"][0]["message"]
            .as_str()
            .unwrap_or("no reason given");
        Err(Error::new(format!(
            "Cloudflare refused (status {}): {reason}; check the token and its permissions",
            response.status().as_u16()
        )))
    }
}
