//! Repositories on S3 servers: Amazon's, and the many that speak its protocol.
//!
//! `rusty-s3` only signs URLs, and the client for restic's REST protocol sends the requests. rustic uses `opendal` for S3 and SFTP, which does far
//! more than is needed here: it would add 48 crates to the daemon, instead of 6 for both.

use crate::folder::layout;
use crate::kind::Kind;
use crate::place::{Access, BucketLookup, S3Address};
use crate::requests::{Requests, body, excerpt, kind, status_with};
use crate::storage::Files;
use crate::tries::Failure;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use md5::{Digest as _, Md5};
use parking_lot::Mutex;
use reqwest::{Client, Method, StatusCode, Url};
use rustic_core::{BytesList, Id};
use rusty_s3::{Bucket, Credentials, S3Action as _, UrlStyle};
use serde::Deserialize;
use std::io::{Error, ErrorKind, Result};
use std::time::Duration;

/// The validity of a signed URL, long enough for a large upload on a slow link.
const VALID: Duration = Duration::from_secs(3600);
/// Servers without regions go by this name.
const REGION: &str = "us-east-1";
/// The header with an upload's checksum.
const CHECKSUM: &str = "content-md5";

/// A repository's files in a bucket.
#[derive(Debug)]
pub(crate) struct S3 {
    requests: Requests,
    server: Url,
    style: UrlStyle,
    bucket: String,
    /// The repository's folder in the bucket, with a slash at its end if it is not the bucket itself.
    folder: String,
    credentials: Credentials,
    /// Signatures have it. A server may tell another one.
    region: Mutex<String>,
}

/// A list of objects, or a part of it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listing {
    #[serde(default)]
    contents: Vec<Object>,
    #[serde(default)]
    is_truncated: bool,
    #[serde(default)]
    next_continuation_token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Object {
    key: String,
    size: u64,
}

/// The text of an answer that is no success.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Refusal {
    code: String,
    message: String,
    /// The bucket's region, if the signature has another one.
    region: String,
    /// The bucket's server, if it is another one.
    endpoint: String,
}

impl Refusal {
    /// Text that is not an error of S3, such as a proxy's page, becomes the message.
    fn parse(text: &str) -> Self {
        let parsed: Self = quick_xml::de::from_str(text).unwrap_or_default();
        Self {
            message: excerpt(if parsed.code.is_empty() {
                text
            } else {
                &parsed.message
            }),
            code: excerpt(&parsed.code),
            endpoint: excerpt(&parsed.endpoint),
            region: parsed.region,
        }
    }
}

impl S3 {
    /// Those at an address.
    ///
    /// # Errors
    /// If the cluster has no keys for it, or the address can't be used.
    pub fn new(address: &S3Address, access: &Access) -> Result<Self> {
        if access.access_key.is_empty() || access.secret_key.is_empty() {
            let text =
                "the cluster has no access keys for this server: run bramble backup init to enter them";
            return Err(Error::new(ErrorKind::PermissionDenied, text));
        }
        let invalid = |error: &dyn std::fmt::Display| Error::new(ErrorKind::InvalidInput, error.to_string());
        let server = Url::parse(&address.server).map_err(|error| invalid(&error))?;
        let host = server.host_str().unwrap_or_default();
        let region = match access.region.as_str() {
            "" => region(host),
            region => region,
        };
        let region = Mutex::new(region.to_owned());
        let style = style(host, &address.bucket, access.bucket_lookup);
        let folder = match address.folder.as_str() {
            "" => String::new(),
            folder => format!("{folder}/"),
        };
        let files = Self {
            requests: Requests::new(None)?,
            style,
            bucket: address.bucket.clone(),
            folder,
            credentials: Credentials::new(&access.access_key, &access.secret_key),
            region,
            server,
        };
        // Not every bucket's name can be part of a host's name.
        files.bucket(REGION).map_err(|error| invalid(&error))?;
        Ok(files)
    }

    fn bucket(&self, region: &str) -> std::result::Result<Bucket, rusty_s3::BucketError> {
        Bucket::new(
            self.server.clone(),
            self.style,
            self.bucket.clone(),
            region.to_owned(),
        )
    }

    fn region(&self) -> String {
        let region = self.region.lock();
        region.clone()
    }

    /// Asks for an object of the bucket. Without a name, `query` is for the bucket itself.
    fn ask(
        &self,
        method: &Method,
        name: &str,
        query: &[(&str, &str)],
        part: Option<(u32, u32)>,
        body: Option<&Bytes>,
    ) -> Result<Bytes> {
        // Buckets with Object Lock refuse uploads without it.
        let checksum = body.map(|body| BASE64_STANDARD.encode(Md5::digest(body)));
        let ask = |region: &str| -> Result<Bytes> {
            let bucket = self.bucket(region).map_err(Error::other)?;
            let request = |client: &Client| {
                // Signed for each attempt, as the previous one may have taken long.
                let url = self.sign(&bucket, method, name, query, checksum.as_deref());
                let request = client.request(method.clone(), url);
                match &checksum {
                    Some(checksum) => request.header(CHECKSUM, checksum),
                    None => request,
                }
            };
            let refused = |status, text: &str| self.refused(status, text);
            self.requests.ask(part, body, request, refused)
        };
        let region = self.region();
        match ask(&region) {
            Err(_) if self.region() != region => ask(&self.region()),
            asked => asked,
        }
    }

    fn sign(
        &self,
        bucket: &Bucket,
        method: &Method,
        name: &str,
        query: &[(&str, &str)],
        checksum: Option<&str>,
    ) -> Url {
        let credentials = Some(&self.credentials);
        match *method {
            Method::PUT => {
                let mut put = bucket.put_object(credentials, name);
                // Amazon refuses this header unless it is signed.
                if let Some(checksum) = checksum {
                    put.headers_mut().insert(CHECKSUM, checksum);
                }
                put.sign(VALID)
            }
            Method::DELETE => bucket.delete_object(credentials, name).sign(VALID),
            _ => {
                let mut get = bucket.get_object(credentials, name);
                for (key, value) in query {
                    get.query_mut().insert(*key, *value);
                }
                get.sign(VALID)
            }
        }
    }

    fn refused(&self, status: StatusCode, text: &str) -> Failure {
        let refusal = Refusal::parse(text);
        if !refusal.region.is_empty() {
            let mut region = self.region.lock();
            region.clone_from(&refusal.region);
        }
        explain(status, &refusal, &self.bucket)
    }

    fn name(&self, kind: Kind, id: &Id) -> String {
        format!("{}{}", self.folder, layout(kind, id))
    }
}

/// The reason for a rejection, and whether it is temporary.
fn explain(status: StatusCode, refusal: &Refusal, bucket: &str) -> Failure {
    let Refusal {
        code,
        message,
        endpoint,
        ..
    } = refusal;
    let reason = match code.as_str() {
        "NoSuchBucket" => format!("the server has no bucket {bucket}: create the bucket first"),
        "InvalidAccessKeyId" => "the server does not know the access key".to_owned(),
        "SignatureDoesNotMatch" => "the secret key does not match the access key".to_owned(),
        // With another message, this code also stands for an expired request, a wrong signature or an exceeded quota.
        "AccessDenied" if ["", "Access Denied"].contains(&message.trim_end_matches('.')) => {
            "the access key lacks permission for this request".to_owned()
        }
        "RequestTimeTooSkewed" => "the clocks of this board and the server differ too much".to_owned(),
        "PermanentRedirect" => format!("bucket {bucket} is at another endpoint: {endpoint}"),
        _ => "the server rejected the request".to_owned(),
    };
    let text = match (code.as_str(), message.as_str()) {
        ("", message) => format!("{reason} ({})", status_with(status, message)),
        (code, "") => format!("{reason} ({code})"),
        (code, message) => format!("{reason} ({code}: {message})"),
    };
    let is_lasting = [StatusCode::NOT_IMPLEMENTED, StatusCode::INSUFFICIENT_STORAGE].contains(&status);
    let again = (status.is_server_error() && !is_lasting)
        || status == StatusCode::TOO_MANY_REQUESTS
        || ["RequestTimeout", "SlowDown"].contains(&code.as_str());
    Failure(Error::new(kind(status), text), again)
}

/// The region that the name of a server tells, as `s3.eu-central-1.amazonaws.com` does.
fn region(host: &str) -> &str {
    let rest = host.strip_prefix("s3.").unwrap_or_default();
    let mut parts = rest.split('.').filter(|part| *part != "dualstack");
    parts.next().filter(|part| part.contains('-')).unwrap_or(REGION)
}

/// Amazon wants the bucket's name before the server's, where certificates allow it. Few others know that way.
fn style(host: &str, bucket: &str, wanted: Option<BucketLookup>) -> UrlStyle {
    let is_amazon = host.ends_with(".amazonaws.com") || host.ends_with(".amazonaws.com.cn");
    match wanted {
        Some(BucketLookup::Dns) => UrlStyle::VirtualHost,
        None if is_amazon && !bucket.contains('.') => UrlStyle::VirtualHost,
        _ => UrlStyle::Path,
    }
}

impl Files for S3 {
    fn create(&self) -> Result<()> {
        // Objects need no folders.
        Ok(())
    }

    fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>> {
        let config = self.name(Kind::Config, &Id::default());
        let prefix = match kind {
            Kind::Config => config.clone(),
            _ => format!("{}{}/", self.folder, kind.dirname()),
        };
        let id = |name: &str| match kind {
            Kind::Config => (name == config).then(Id::default),
            _ => name.rsplit('/').next()?.parse().ok(),
        };
        let mut found = Vec::new();
        let mut token = String::new();
        loop {
            let mut query = vec![("list-type", "2"), ("prefix", prefix.as_str())];
            if !token.is_empty() {
                query.push(("continuation-token", token.as_str()));
            }
            let text = self.ask(&Method::GET, "", &query, None, None)?;
            let listing: Listing = quick_xml::de::from_reader(&*text).map_err(Error::other)?;
            for object in listing.contents {
                if let Some(id) = id(&object.key) {
                    found.push((id, u32::try_from(object.size).map_err(Error::other)?));
                }
            }
            match (listing.is_truncated, listing.next_continuation_token) {
                (false, _) => return Ok(found),
                // Files that are missing in the list would count as removed.
                (true, next) if next.is_empty() || next == token => {
                    return Err(Error::other("the server sent an incomplete listing"));
                }
                (true, next) => token = next,
            }
        }
    }

    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        self.ask(&Method::GET, &self.name(kind, id), &[], part, None)
    }

    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> Result<()> {
        // An object is there once the server has all of it.
        let content = body(&content);
        self.ask(&Method::PUT, &self.name(kind, id), &[], None, Some(&content))
            .map(drop)
    }

    fn remove(&self, kind: Kind, id: &Id) -> Result<()> {
        match self.ask(&Method::DELETE, &self.name(kind, id), &[], None, None) {
            // The answer to the previous attempt was lost. Unlike Amazon, some servers report a missing object.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::with_server;
    use axum::extract::Request;

    #[test]
    fn the_region_is_in_the_name_of_the_server() {
        for (host, told) in [
            ("s3.eu-central-1.amazonaws.com", "eu-central-1"),
            ("s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"),
            ("s3.us-west-004.backblazeb2.com", "us-west-004"),
            ("s3.amazonaws.com", REGION),
            ("nas", REGION),
        ] {
            assert_eq!(region(host), told, "{host}");
        }
    }

    #[test]
    fn amazon_wants_buckets_as_hosts() {
        let is_host =
            |host: &str, bucket: &str, wanted| matches!(style(host, bucket, wanted), UrlStyle::VirtualHost);
        assert!(is_host("s3.amazonaws.com", "home", None));
        assert!(!is_host("s3.amazonaws.com", "home.lan", None));
        assert!(!is_host("s3.amazonaws.com", "home", Some(BucketLookup::Path)));
        assert!(!is_host("nas", "home", None));
        assert!(is_host("nas", "home", Some(BucketLookup::Dns)));
    }

    #[test]
    fn refusals_are_explained() {
        let explained = |status: StatusCode, text: &str| {
            let refusal = Refusal::parse(text);
            let Failure(error, again) = explain(status, &refusal, "home");
            (error.to_string(), again)
        };
        let text =
            "<?xml version=\"1.0\"?>\n<Error><Code>NoSuchBucket</Code><Message>None.</Message><X/></Error>";
        let missing = "the server has no bucket home: create the bucket first (NoSuchBucket: None.)";
        assert_eq!(
            explained(StatusCode::NOT_FOUND, text),
            (missing.to_owned(), false)
        );
        let text = "<Error><Code>AccessDenied</Code><Message>Request has expired</Message></Error>";
        let expired = "the server rejected the request (AccessDenied: Request has expired)";
        assert_eq!(explained(StatusCode::FORBIDDEN, text).0, expired);
        let busy = "the server rejected the request (503 Service Unavailable: busy)";
        assert_eq!(
            explained(StatusCode::SERVICE_UNAVAILABLE, "<html><title>busy</title>"),
            (busy.to_owned(), true)
        );
    }

    /// A server of the region eu-north-1 with two objects, of which it lists one at a time.
    async fn answer(request: Request) -> (StatusCode, String) {
        let query = request.uri().query().unwrap_or_default();
        if !query.contains("%2Feu-north-1%2Fs3%2F") {
            let text =
                "<Error><Code>AuthorizationQueryParametersError</Code><Region>eu-north-1</Region></Error>";
            return (StatusCode::BAD_REQUEST, text.to_owned());
        }
        let (id, rest) = match query.contains("continuation-token=more") {
            false => (
                "ab",
                "<IsTruncated>true</IsTruncated><NextContinuationToken>more</NextContinuationToken>",
            ),
            true => ("cd", "<IsTruncated>false</IsTruncated>"),
        };
        let name = format!("all/snapshots/{}", id.repeat(32));
        let text = format!(
            "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Name>home</Name>{rest}<Contents><Key>{name}</Key>\
             <Size>7</Size></Contents><Contents><Key>all/snapshots/other</Key><Size>1</Size></Contents></ListBucketResult>"
        );
        (StatusCode::OK, text)
    }

    fn bucket_at(url: &str) -> (S3Address, Access) {
        let address = S3Address {
            server: url.to_owned(),
            bucket: "home".to_owned(),
            folder: "all".to_owned(),
        };
        let access = Access {
            access_key: "id".to_owned(),
            secret_key: "pa55".to_owned(),
            ..Access::default()
        };
        (address, access)
    }

    #[test]
    fn a_list_in_parts_comes_from_the_region_that_the_server_tells() {
        with_server(axum::Router::new().fallback(answer), |url| {
            let (address, access) = bucket_at(url);
            let files = S3::new(&address, &access).unwrap();
            let listed = files.list(Kind::Snapshot).unwrap();
            let wanted = ["ab", "cd"].map(|id| (id.repeat(32).parse::<Id>().unwrap(), 7_u32));
            assert_eq!(listed, wanted);
            assert!(S3::new(&address, &Access::default()).is_err());
        });
    }

    #[test]
    fn uploads_have_a_signed_checksum() {
        let locked_bucket = async |request: Request| {
            let query = request.uri().query().unwrap_or_default();
            let is_signed = query.contains("X-Amz-SignedHeaders=content-md5%3Bhost");
            match request.headers().get(CHECKSUM) {
                Some(sum) if is_signed && sum == "kAFQmDzST7DWlj99KOF/cg==" => StatusCode::OK,
                _ => StatusCode::BAD_REQUEST,
            }
        };
        with_server(axum::Router::new().fallback(locked_bucket), |url| {
            let (address, access) = bucket_at(url);
            let files = S3::new(&address, &access).unwrap();
            let content = Bytes::from("abc").into();
            files.write(Kind::Key, &Id::default(), content).unwrap();
        });
    }
}
