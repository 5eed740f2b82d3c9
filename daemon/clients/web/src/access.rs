//! Access to the page: passwords and sessions.

use crate::refusal::{Refusal, at};
use crate::sessions::Sessions;
use admission::SignInThrottle;
use axum::http::{HeaderMap, header};
use client::ApiClient;
use management::api;
use model::errdefs::{Error, Reason};
use model::password;
use model::settings::ROUTES_PASSWORD;
use model::{
    AccessRole, BoardReport, Cluster, ClusterSpec, Hidden, HistoryEntry, Labels, Severity, Timestamp,
};
use parking_lot::Mutex;
use serde::Deserialize;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use workflows::credentials::Credentials;

/// How long the credentials are cached.
const MAX_AGE: Duration = Duration::from_secs(5);

/// Looks up a join key by its cluster's name.
type KeyOfCluster = dyn Fn(&str) -> Option<Hidden<String>> + Send + Sync;

/// The board's settings that the page needs.
#[derive(Clone)]
pub struct Settings {
    /// The cluster that the board is to be in.
    pub cluster: Option<String>,
    /// That cluster's join key, from which the initial password is derived.
    pub join_key: watch::Receiver<Option<Hidden<String>>>,
    /// The join key that the board has stored for a cluster, which the card may no longer name.
    pub kept_key: Arc<KeyOfCluster>,
    /// The name that the owner has given the cluster.
    pub title: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    /// The board's host name.
    pub hostname: String,
    /// A folder on tmpfs.
    pub run_dir: PathBuf,
    /// A persistent folder.
    pub state_dir: PathBuf,
    /// The folder of the manual, which may be missing.
    pub manual: PathBuf,
    /// The Engine API's socket, which has admin rights.
    pub socket: PathBuf,
    /// The cluster's CA certificate (PEM), while this board serves HTTPS.
    pub authority: watch::Receiver<Option<String>>,
    /// Takes entries for the board's history.
    pub record: Arc<dyn Fn(HistoryEntry) + Send + Sync>,
}

/// Authenticates users.
pub(crate) struct Access {
    settings: Settings,
    engine: ApiClient,
    sessions: Sessions,
    guesses: Arc<Mutex<SignInThrottle>>,
    /// Passwords are checked one at a time, which limits the rate and the cost of guesses from many addresses.
    checking: Arc<tokio::sync::Mutex<()>>,
    /// Addresses with failed attempts queue here first, so they cannot delay other users.
    retrying: tokio::sync::Mutex<()>,
    credentials: tokio::sync::Mutex<Option<(Instant, Arc<Credentials>)>>,
    /// The join key that `credentials` were derived from.
    join_key: tokio::sync::Mutex<Option<Hidden<String>>>,
}

/// The form for changing a password.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct NewPassword {
    /// The role that it is for.
    pub role: String,
    /// The current admin password.
    pub password: Hidden<String>,
    pub new: Hidden<String>,
    /// The new password, repeated.
    pub again: Hidden<String>,
}

/// `GET /info`, as far as it is about the cluster.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Info {
    swarm: Swarm,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Swarm {
    cluster: Option<Cluster>,
}

fn wrong() -> Error {
    Error::Unauthorized("Wrong password.".to_owned())
}

impl Access {
    /// Starts without any sessions.
    ///
    /// # Errors
    /// If the system cannot provide random numbers.
    pub fn new(settings: Settings, engine: &ApiClient) -> Result<Self, String> {
        Ok(Self {
            sessions: Sessions::new(settings.join_key.clone())?,
            settings,
            engine: engine.with_role(AccessRole::Admin),
            guesses: Arc::default(),
            checking: Arc::default(),
            retrying: tokio::sync::Mutex::default(),
            credentials: tokio::sync::Mutex::default(),
            join_key: tokio::sync::Mutex::default(),
        })
    }

    /// Checks a password and starts a session.
    ///
    /// # Errors
    /// If the password is wrong, the client is throttled, or the credentials are unavailable.
    pub async fn sign_in(&self, password: String, from: IpAddr) -> Result<String, Error> {
        let (role, credential) = self.prove(password, from).await?;
        self.record(
            "sign-in",
            format!("{from} signed in on the web page with the role {role}"),
            None,
        );
        Ok(self.sessions.begin(&credential, role, Timestamp::now()))
    }

    /// Changes a role's password, which requires the current admin password and ends that role's sessions. Returns true if the admin
    /// password was changed.
    ///
    /// # Errors
    /// If the user is not an administrator, a password is wrong, or the cluster cannot be changed now.
    pub async fn change_password(
        &self,
        headers: &HeaderMap,
        from: IpAddr,
        form: NewPassword,
    ) -> Result<bool, Refusal> {
        // All users of a role share its password, so one of them could lock out the others.
        if self.role(headers).await? < AccessRole::Admin {
            return Err(Error::Forbidden("Only administrators can change passwords.".to_owned()).into());
        }
        let role = AccessRole::parse(&form.role)
            .ok_or_else(|| Error::Invalid(format!("Unknown role \"{}\".", form.role)))?;
        if form.new != form.again {
            return Err(at("again")(Error::invalid("The new passwords do not match.")));
        }
        let proven = self.prove(form.password.reveal().clone(), from).await;
        if proven.map_err(at("password"))?.0 < AccessRole::Admin {
            return Err(at("password")(wrong()));
        }
        let labels = self.labels().await?;
        let (known, working) = (
            self.credentials().await?,
            self.checking.clone().lock_owned().await,
        );
        let record = tokio::task::spawn_blocking(move || {
            let record = match known.other_role(&form.new, role) {
                Some(_) => Err("Another role has this password.".to_owned()),
                None if Credentials::opens_routes(&labels, &form.new) => {
                    Err("This is the password for apps: choose another one.".to_owned())
                }
                None => password::record(&form.new),
            };
            drop(working);
            record
        });
        let record = record.await.map_err(Error::internal)?;
        let record = record.map_err(Error::Invalid).map_err(at("new"))?;
        let set = |spec: &mut ClusterSpec| model::settings::password(role).set(spec, Some(record.clone()));
        self.engine.change("/swarm", set).await?;
        // Update the cache now: a worker only receives the change seconds later.
        let mut known = self.credentials.lock().await;
        if let Some((at, credentials)) = &mut *known {
            (*at, *credentials) = (Instant::now(), Arc::new(credentials.with(role, record)));
        }
        Ok(role == AccessRole::Admin)
    }

    /// Sets the password for routes. The caller has checked that the user is an administrator.
    ///
    /// # Errors
    /// If the password is invalid or a role has it, or the cluster cannot be changed now.
    pub async fn set_routes_password(&self, new: Hidden<String>) -> Result<(), Refusal> {
        let known = self.credentials_of(self.labels().await?).await?;
        let record = tokio::task::spawn_blocking(move || match known.role_of(&new) {
            Some(role) => Err(format!(
                "The role {role} has this password: choose another one for apps."
            )),
            None => password::record(&new),
        });
        let record = record.await.map_err(Error::internal)?;
        let record = record.map_err(Error::Invalid).map_err(at("password"))?;
        let set = |spec: &mut ClusterSpec| ROUTES_PASSWORD.set(spec, Some(record.clone()));
        Ok(self.engine.change("/swarm", set).await?)
    }

    /// The cluster's labels, without a cache: another password may have been set a moment ago.
    async fn labels(&self) -> Result<Labels, Error> {
        let cluster: client::Object<ClusterSpec> = self.engine.get("/swarm").await?;
        Ok(cluster.spec.labels.unwrap_or_default())
    }

    /// The role that a password grants, and its credential.
    async fn prove(&self, password: String, from: IpAddr) -> Result<(AccessRole, String), Error> {
        let mut checking = self.checking.clone().lock_owned().await;
        let has_failed = self.guesses.lock().has_failed(from);
        if has_failed {
            drop(checking);
            let _turn = self.retrying.lock().await;
            checking = self.checking.clone().lock_owned().await;
        }
        let wait = self.guesses.lock().wait(from, Instant::now());
        if let Some(wait) = wait {
            let seconds = wait.as_secs() + 1;
            return Err(Error::Forbidden(format!(
                "Too many wrong passwords: try again in {seconds} s."
            )));
        }
        let credentials = self.credentials().await?;
        let (asked, guesses) = (credentials.clone(), self.guesses.clone());
        // The check continues if the client disconnects, so it records the attempt and releases the lock itself.
        let check = tokio::task::spawn_blocking(move || {
            let known = asked.opened_by(&password);
            match known {
                Some((AccessRole::Admin, _)) => guesses.lock().right(from),
                // The password of a lower role must not reset the throttle on guesses at a higher role's.
                Some(_) => {}
                None => guesses.lock().wrong(from, Instant::now()),
            }
            drop(checking);
            known.map(|(role, credential)| (role, credential.to_owned()))
        });
        let known = check.await.map_err(Error::internal)?;
        known.ok_or_else(|| {
            tracing::warn!(%from, "wrong password for the web page");
            let message = format!("{from} gave a wrong password on the web page");
            self.record("wrong-password", message, Some(Severity::Warning));
            wrong()
        })
    }

    fn record(&self, kind: &str, message: String, severity: Option<Severity>) {
        let entry = HistoryEntry::event(Timestamp::now(), "board", &self.settings.hostname, kind, message);
        (self.settings.record)(HistoryEntry { severity, ..entry });
    }

    /// The role of the request's session.
    ///
    /// # Errors
    /// 401 without a valid session, or if the session cannot be verified now.
    pub async fn role(&self, headers: &HeaderMap) -> Result<AccessRole, Error> {
        let sent = headers
            .get(header::AUTHORIZATION)
            .and_then(|sent| sent.to_str().ok());
        let token = sent
            .and_then(|sent| sent.strip_prefix("Bearer "))
            .unwrap_or_default();
        let credentials = self.credentials().await?;
        self.sessions
            .role(token, |role| credentials.of(role), Timestamp::now())
            .ok_or_else(|| Error::Unauthorized("Sign in first.".to_owned()))
    }

    /// The current credentials. The cached credentials stay valid while the cluster is unreachable, and end once it has refused this board.
    async fn credentials(&self) -> Result<Arc<Credentials>, Error> {
        let mut known = self.credentials.lock().await;
        let join_key = self.settings.join_key.borrow().clone();
        if std::mem::replace(&mut *self.join_key.lock().await, join_key.clone()) != join_key {
            *known = None;
        }
        if let Some((at, credentials)) = &*known
            && at.elapsed() < MAX_AGE
        {
            return Ok(credentials.clone());
        }
        let credentials = match (self.look_up().await, &*known) {
            (Ok(credentials), _) => Arc::new(credentials),
            (Err(error), Some((_, credentials)))
                if error.status() == 503 && !error.is(Reason::NoClusterAccess) =>
            {
                credentials.clone()
            }
            (Err(error), _) => {
                *known = None;
                return Err(error);
            }
        };
        *known = Some((Instant::now(), credentials.clone()));
        Ok(credentials)
    }

    async fn look_up(&self) -> Result<Credentials, Error> {
        let info: Info = self.engine.get("/info").await?;
        // On a worker, /info waits only a moment for the leader.
        let asked = match info.swarm.cluster {
            Some(cluster) => Ok(cluster),
            None => self.engine.get::<Cluster>("/swarm").await,
        };
        let cluster = asked.map_err(|error| {
            let text = "This board is not in a cluster, is not trusted by it, or cannot reach it: open the page of another \
                 board, or try again in a moment.";
            let is_refused = error.is(Reason::NoClusterAccess);
            Error::Unavailable(text.to_owned()).because(is_refused.then_some(Reason::NoClusterAccess))
        })?;
        self.credentials_of(cluster.spec.labels.unwrap_or_default()).await
    }

    async fn credentials_of(&self, labels: Labels) -> Result<Credentials, Error> {
        let first = match model::settings::ADMIN_PASSWORD.is_set(&labels) {
            true => None,
            false => Some(self.first().await?),
        };
        Ok(Credentials::new(&labels, first))
    }

    /// The initial password, derived from the join key.
    async fn first(&self) -> Result<Hidden<String>, Error> {
        let report: BoardReport = self.engine.call(api::board()).await?;
        // The join key of another cluster, named on this board's card, must not give access to this cluster.
        let is_meant = match (&report.cluster, &self.settings.cluster) {
            (Some(cluster), Some(card)) => cluster.eq_ignore_ascii_case(card),
            (cluster, card) => cluster == card,
        };
        let join_key = self.settings.join_key.borrow().clone();
        let kept = || (self.settings.kept_key)(report.cluster.as_deref()?);
        match join_key.filter(|_| is_meant).or_else(kept) {
            Some(key) => Ok(password::first(&key)),
            None => Err(Error::Conflict(
                "This cluster has no password yet. Run bramble password --new on one of its boards."
                    .to_owned(),
            )),
        }
    }
}

#[cfg(test)]
#[path = "access_tests.rs"]
pub(crate) mod tests;
