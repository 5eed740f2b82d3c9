//! Issues and renews the certificates of routes while this node leads. `controlapi::certificates` decides.

mod order;

use crate::ManagerContext;
use controlapi::certificates::{self, Plan};
use model::LastMessage;
use model::https::{AcmeSettings, Certificate, HttpsSettings, Source};
use model::remote::RemoteAccess;
use model::{Node, Service};
use order::Session;
use state::{Kind, View};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use store::CommitError;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The delay after a failed plan or commit.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The longest sleep while something is scheduled: the clock may be set meanwhile.
const MAX_SLEEP: Duration = Duration::from_secs(60);
/// The interval for asking the ACME server whether it wants certificates renewed early.
const RENEWAL_CHECK_INTERVAL: Duration = Duration::from_secs(6 * 3600);
/// The loop rests so many times as long as it has worked, as every change of a service wakes it.
const REST: u32 = 10;

/// The work in progress at the ACME server. Dropping it cancels the work.
#[derive(Default)]
struct Work {
    session: Option<Arc<Session>>,
    /// An order returns its name, and a registration returns none. The checks of renewal times never end.
    tasks: JoinSet<Option<String>>,
    orders: BTreeMap<String, Source>,
    is_registering: bool,
}

/// Runs while this node leads.
pub(crate) async fn reconcile(manager: &Arc<ManagerContext>) {
    let (mut views, mut last_error) = (manager.store.watch(), LastMessage::default());
    let mut work = Work::default();
    loop {
        let view = views.borrow_and_update().clone();
        work.follow(
            manager,
            certificates::settings(&view).and_then(|it| it.acme.as_ref()),
        );
        let pause = match take_step(manager, &view, &mut work).await {
            Ok(pause) => {
                last_error.clear();
                pause
            }
            Err(error) => {
                if last_error.is_news(&error) {
                    tracing::warn!(error, "updating the certificates of routes failed, retrying");
                }
                Some(RETRY_INTERVAL)
            }
        };
        tokio::select! {
            is_open = inputs_changed(&mut views, view) => if !is_open { return },
            Some(ended) = work.tasks.join_next() => match ended {
                Ok(Some(name)) => drop(work.orders.remove(&name)),
                Ok(None) => work.is_registering = false,
                Err(_) => work = Work::default(),
            },
            () = sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
    }
}

/// Carries out one plan. Returns the time until the next plan is due, if any is.
async fn take_step(
    manager: &ManagerContext,
    view: &View,
    work: &mut Work,
) -> Result<Option<Duration>, String> {
    let (begun, now) = (Instant::now(), manager.clock.now());
    let mut plan = certificates::plan(view, &work.orders, now).map_err(|error| error.to_string())?;
    let worked = begun.elapsed();
    let changes = std::mem::take(&mut plan.changes);
    if !changes.is_empty() {
        // No node of an older release may be promoted between this check and the commit.
        let _claim = manager.claims.lock().await;
        if manager.store.view().manager_before(changes.format()).is_some() {
            return Ok(Some(RETRY_INTERVAL));
        }
        match manager.store.commit(changes).await {
            Ok(_) => {}
            Err(CommitError::Conflict(_)) => return Ok(Some(RETRY_INTERVAL)),
            Err(error) => return Err(error.to_string()),
        }
    }
    let pause = plan
        .wake_at
        .map(|at| Duration::try_from(at.duration_since(now)).unwrap_or_default());
    work.start(plan);
    crate::pace::Rest::after(worked, REST).finish().await;
    Ok(pause.map(|pause| pause.min(MAX_SLEEP)))
}

/// Waits until something that a plan reads differs from `planned`; false once the store is closed.
async fn inputs_changed(views: &mut watch::Receiver<View>, planned: View) -> bool {
    fn is_same<K: Kind>(old: &View, new: &View) -> bool {
        K::table(old).ptr_eq(K::table(new))
    }
    let inputs = [
        is_same::<Service>,
        is_same::<Certificate>,
        is_same::<HttpsSettings>,
        is_same::<Node>,
        is_same::<RemoteAccess>,
    ];
    let differs = |view: &View| {
        view.cluster() != planned.cluster() || !inputs.iter().all(|is_same| is_same(&planned, view))
    };
    views.wait_for(differs).await.is_ok()
}

impl Work {
    /// Cancels the work that began with other settings.
    fn follow(&mut self, manager: &Arc<ManagerContext>, settings: Option<&AcmeSettings>) {
        if self.session.as_ref().map(|session| &session.settings) != settings {
            *self = Self {
                session: settings.map(|settings| Arc::new(Session::new(manager.clone(), settings.clone()))),
                ..Self::default()
            };
            if let Some(session) = self.session.clone() {
                self.tasks.spawn(async move {
                    loop {
                        Box::pin(session.check_renewal_times()).await;
                        sleep(RENEWAL_CHECK_INTERVAL).await;
                    }
                });
            }
        }
    }

    fn start(&mut self, plan: Plan) {
        let Some(session) = &self.session else { return };
        if plan.registers && !self.is_registering {
            self.is_registering = true;
            let session = session.clone();
            self.tasks.spawn(async move {
                Box::pin(session.register()).await;
                None
            });
        }
        for order in plan.orders {
            self.orders.insert(order.name.clone(), order.source);
            let session = session.clone();
            self.tasks.spawn(async move {
                Box::pin(session.place(&order)).await;
                Some(order.name)
            });
        }
    }
}
