//! Consul, by its HTTP API: an entry is a key that a session holds, and that Consul deletes with the session.

use crate::dial::{self, MAX_ANSWER};
use crate::{Entries, Error, HostPort, Source, Store, tls};
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures::StreamExt as _;
use reqwest::header::{HeaderMap, HeaderValue};
use reqwest::{Client, RequestBuilder, StatusCode, Url};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// How long Consul holds a blocking query while nothing changes. It adds up to a sixteenth.
const WAIT: Duration = Duration::from_secs(30);
/// The pause between blocking queries. They return at once while the index keeps changing.
const PAUSE: Duration = Duration::from_millis(250);

/// Checks that the agent has a leader, and that the token may read the entries.
pub(crate) async fn connect(store: &Store) -> Result<Box<dyn Source>, Error> {
    let mut agent = Agent::new(store).await?;
    // Consul filters a recursive read by the token's rights, so a denied read would look empty. The read of a single key is refused.
    agent.read("", "", dial::TIMEOUT).await?;
    agent.has_answered = true;
    Ok(Box::new(Consul {
        agent,
        session_ttl: session_ttl(store.ttl),
        session: None,
    }))
}

/// Consul ends a session after twice its TTL, which must be at least 10 s.
fn session_ttl(ttl: Duration) -> String {
    format!("{}s", ttl.as_secs().div_ceil(2).max(10))
}

struct Consul {
    agent: Agent,
    session_ttl: String,
    session: Option<String>,
}

impl Consul {
    /// Renews the session, or creates one if it has expired.
    async fn renew_session(&mut self) -> Result<String, Error> {
        let (agent, action) = (&self.agent, "keep a session");
        if let Some(session) = &self.session {
            let renew = agent.http.put(agent.url(&["session", "renew", session]));
            let answer = agent.send(action, renew).await?;
            if answer.status != StatusCode::NOT_FOUND {
                agent.success(action, answer)?;
                return Ok(session.clone());
            }
        }
        // A lock delay would keep a restarted board from writing its key for 15 s.
        let options =
            json!({"Name": "bramble", "TTL": self.session_ttl, "Behavior": "delete", "LockDelay": "0s"});
        let create = agent.http.put(agent.url(&["session", "create"])).json(&options);
        let body = agent.success(action, agent.send(action, create).await?)?;
        let created: Value = serde_json::from_slice(&body).unwrap_or_default();
        let session = created["ID"].as_str().ok_or_else(|| agent.not_consul())?;
        Ok(self.session.insert(session.to_owned()).clone())
    }
}

#[async_trait]
impl Source for Consul {
    async fn announce(&mut self, entry: &str) -> Result<(), Error> {
        let session = self.renew_session().await?;
        let value = BASE64.encode(entry);
        let (stored, _) = self.agent.read(entry, "", dial::TIMEOUT).await?;
        let is_current = |pair: &Pair| pair.session == session && pair.value.as_ref() == Some(&value);
        if stored.iter().any(is_current) {
            return Ok(());
        }
        // An earlier session of this board may still hold the key. Within a transaction, watchers don't see the key missing.
        let key = self.agent.key(entry);
        let operations = json!([
            {"KV": {"Verb": "delete", "Key": key}},
            {"KV": {"Verb": "lock", "Key": key, "Value": value, "Session": session}},
        ]);
        self.agent.commit(&format!("write {key}"), operations).await
    }

    async fn withdraw(&mut self, entry: &str) -> Result<(), Error> {
        let key = self.agent.key(entry);
        let operations = json!([{"KV": {"Verb": "delete", "Key": key}}]);
        self.agent.commit(&format!("delete {key}"), operations).await
    }

    async fn watch(&mut self) -> Result<Entries, Error> {
        let lists = futures::stream::try_unfold((self.agent.clone(), None), |(agent, index)| async move {
            let (values, index) = agent.list_after(index).await?;
            Ok::<_, Error>(Some((values, (agent, Some(index)))))
        });
        Ok(lists.boxed())
    }
}

/// A key with its value, as Consul lists it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Pair {
    key: String,
    /// In base64.
    value: Option<String>,
    #[serde(default)]
    session: String,
}

impl Pair {
    /// The entry. Consul's web page makes folders, which are keys that end with a slash.
    fn entry(self) -> Option<String> {
        let value = BASE64.decode(self.value.unwrap_or_default()).unwrap_or_default();
        (!self.key.ends_with('/')).then(|| String::from_utf8_lossy(&value).into_owned())
    }
}

struct Answer {
    status: StatusCode,
    index: Option<u64>,
    body: Vec<u8>,
}

/// The HTTP API of a Consul agent.
#[derive(Clone)]
struct Agent {
    http: Client,
    server: HostPort,
    base: Url,
    path: String,
    /// Until then, a broken connection suggests wrong TLS options.
    has_answered: bool,
}

impl Agent {
    async fn new(store: &Store) -> Result<Self, Error> {
        let server = store
            .endpoints
            .first()
            .ok_or_else(|| Error::new("the URL names no server"))?;
        let mut headers = HeaderMap::new();
        if let Some(token) = &store.token {
            let mut token = HeaderValue::from_str(token.reveal())
                .map_err(|_| Error::new("the token must not contain control characters"))?;
            token.set_sensitive(true);
            headers.insert("x-consul-token", token);
        }
        let http = outgoing::http_with(tls::config(store.tls.as_ref(), None).await?)
            .connect_timeout(dial::TIMEOUT)
            .timeout(dial::TIMEOUT)
            // A proxy would see the token.
            .no_proxy()
            .default_headers(headers);
        let scheme = if store.tls.is_some() { "https" } else { "http" };
        Ok(Self {
            http: http.build().map_err(Error::new)?,
            server: server.clone(),
            base: Url::parse(&format!("{scheme}://{server}/v1")).map_err(Error::new)?,
            path: store.path.clone(),
            has_answered: false,
        })
    }

    fn has_tls(&self) -> bool {
        self.base.scheme() == "https"
    }

    fn key(&self, name: &str) -> String {
        format!("{}/{name}", self.path)
    }

    fn url(&self, segments: &[&str]) -> Url {
        let mut url = self.base.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.extend(segments);
        }
        url
    }

    /// All entries and their index, once the index differs from `known`.
    async fn list_after(&self, known: Option<u64>) -> Result<(Vec<String>, u64), Error> {
        let mut query = "recurse".to_owned();
        if let Some(known) = known {
            tokio::time::sleep(PAUSE).await;
            query += &format!("&index={known}&wait={}s", WAIT.as_secs());
        }
        // Every answer is the whole list, so its index is the one to wait on, also if it went back. 0 would not block.
        let (pairs, index) = self.read("", &query, WAIT + dial::TIMEOUT).await?;
        Ok((pairs.into_iter().filter_map(Pair::entry).collect(), index.max(1)))
    }

    /// Reads the key `name` below the path.
    async fn read(&self, name: &str, query: &str, timeout: Duration) -> Result<(Vec<Pair>, u64), Error> {
        let key = self.key(name);
        let segments: Vec<&str> = ["kv"].into_iter().chain(key.split('/')).collect();
        let mut url = self.url(&segments);
        url.set_query(Some(query));
        let action = format!("read {key}");
        let answer = self.send(&action, self.http.get(url).timeout(timeout)).await?;
        // Another web server's 404 has no index, and must not pass for an empty list.
        let index = answer.index.ok_or_else(|| self.not_consul());
        if answer.status == StatusCode::NOT_FOUND {
            return Ok((Vec::new(), index?));
        }
        let pairs = serde_json::from_slice(&self.success(&action, answer)?);
        Ok((pairs.map_err(|_| self.not_consul())?, index?))
    }

    async fn commit(&self, action: &str, operations: Value) -> Result<(), Error> {
        let request = self.http.put(self.url(&["txn"])).json(&operations);
        let answer = self.send(action, request).await?;
        self.success(action, answer).map(drop)
    }

    async fn send(&self, action: &str, request: RequestBuilder) -> Result<Answer, Error> {
        let server = &self.server;
        let broken = |error: reqwest::Error| match dial::cause(&error) {
            _ if error.is_timeout() => dial::no_answer(server),
            why if error.is_connect() => Error(format!("can't connect to {server}: {why}")),
            why if self.has_answered => Error(format!("can't {action} on {server}: {why}")),
            _ => {
                let why = dial::handshake_cause(&error, self.has_tls());
                Error(format!("can't talk to Consul at {server}: {why}"))
            }
        };
        let mut response = request.send().await.map_err(broken)?;
        let index = response.headers().get("x-consul-index");
        let index = index.and_then(|index| index.to_str().ok()?.parse().ok());
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(broken)? {
            if body.len() + chunk.len() > MAX_ANSWER {
                return Err(Error(format!(
                    "can't {action} on {server}: the answer exceeds {} MiB; remove large values from this prefix",
                    MAX_ANSWER >> 20
                )));
            }
            body.extend_from_slice(&chunk);
        }
        let status = response.status();
        Ok(Answer { status, index, body })
    }

    /// The body of a successful answer.
    fn success(&self, action: &str, answer: Answer) -> Result<Vec<u8>, Error> {
        let Answer { status, body, .. } = answer;
        if status.is_success() {
            return Ok(body);
        }
        // A transaction that was rolled back has its reason in JSON.
        let rollback: Value = serde_json::from_slice(&body).unwrap_or_default();
        let text = String::from_utf8_lossy(&body);
        let message = dial::excerpt(rollback["Errors"][0]["What"].as_str().unwrap_or(&text));
        let advice = match status {
            StatusCode::FORBIDDEN | StatusCode::CONFLICT => {
                "check the token, which needs write access to this key prefix and to sessions"
            }
            _ if status.is_server_error() => "check the state of Consul's servers",
            _ => tls::mismatch_advice(self.has_tls()),
        };
        Err(Error(format!(
            "can't {action} on {}: {message} (status {}); {advice}",
            self.server,
            status.as_u16()
        )))
    }

    fn not_consul(&self) -> Error {
        Error(format!(
            "{} doesn't answer like Consul; check the port",
            self.server
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_gets_half_the_ttl_and_at_least_consuls_minimum() {
        let ttls = [180, 45, 3].map(|seconds| session_ttl(Duration::from_secs(seconds)));
        assert_eq!(ttls, ["90s", "23s", "10s"]);
    }

    #[test]
    fn a_folder_is_no_entry() {
        let listed =
            r#"[{"Key": "nodes/", "Value": null}, {"Key": "nodes/a:1", "Value": "YTox", "Session": "s"}]"#;
        let pairs: Vec<Pair> = serde_json::from_str(listed).unwrap();
        let entries: Vec<String> = pairs.into_iter().filter_map(Pair::entry).collect();
        assert_eq!(entries, ["a:1"]);
    }
}
