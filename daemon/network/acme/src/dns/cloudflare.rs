//! Cloudflare's API, with a token that may edit the zone's DNS records.

use super::{Change, TTL, Txt, ancestors};
use crate::Error;
use crate::web::Web;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request};
use model::https::DnsSettings;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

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
    let (api, records) = Api::open(web, settings, token).await?;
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

pub(super) async fn set_address(
    web: &Web,
    settings: &DnsSettings,
    token: &str,
    name: &str,
    address: Ipv4Addr,
) -> Result<(), Error> {
    let (api, records) = Api::open(web, settings, token).await?;
    let listed = api
        .call(Method::GET, &format!("{records}?type=A&name={name}"), None)
        .await?;
    let body = Some(json!({ "type": "A", "name": name, "content": address, "ttl": TTL }));
    match listed[0]["id"].as_str() {
        None => api.call(Method::POST, &records, body).await.map(drop),
        // The record is the owner's web site, not the home's.
        Some(_) if listed[0]["proxied"] == true || listed[1].is_object() => Err(Error::new(format!(
            "{name} is proxied by Cloudflare or has several addresses: choose another public name"
        ))),
        Some(id) => api
            .call(Method::PATCH, &format!("{records}/{id}"), body)
            .await
            .map(drop),
    }
}

impl<'a> Api<'a> {
    /// The API, and the path of the domain's records.
    async fn open(web: &'a Web, settings: &'a DnsSettings, token: &'a str) -> Result<(Self, String), Error> {
        let url = settings.server.as_deref().unwrap_or(API).trim_end_matches('/');
        let api = Self { web, url, token };
        let records = format!("/zones/{}/dns_records", api.zone(&settings.domain).await?);
        Ok((api, records))
    }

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
