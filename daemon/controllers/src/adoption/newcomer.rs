//! This board, while it asks to be adopted.

use super::own_card;
use super::wish::{Situation, Wish};
use crate::Backend;
use crate::own_board::{later, restart_daemon};
use appliance::card_file;
use appliance::led::BlinkedCode;
use card::Card;
use fsutil::threads::run_blocking;
use management::adoption::{CODE_LENGTH, HIGHEST_CODE_DIGIT, Proof};
use model::{Hidden, Protocol, imager_password};
use node::Node;
use node::loop_inputs::Inputs;
use parking_lot::Mutex;
use pki::pairing::{Pairing, PairingKey, Party};
use rand::RngExt as _;
use rpc::Caller;
use rpc::proto::adoption_server::{Adoption, AdoptionServer};
use rpc::proto::{
    AdoptionCall, AdoptionReply, GreetCall, Greeting, PairCall, PairReply, ShowCodeCall, ShowCodeReply,
};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::{Request, Response, Status};
use volumes::Volumes;

/// The guesses at the board's secret that all callers together get, until the daemon restarts.
const MAX_GUESSES: usize = 5;

/// The largest request, in bytes.
const MAX_MESSAGE: usize = 8 << 10;

/// This board as a newcomer.
pub struct Newcomer {
    node: Arc<Node>,
    volumes: Volumes,
    /// Imager's hash, or else a code that lasts until the daemon restarts.
    secret: Hidden<String>,
    proof: Proof,
    announced: watch::Sender<&'static str>,
    blinked: watch::Sender<Option<BlinkedCode>>,
    /// An entry for each guess: the exporter of its connection, and its key until that is used.
    guesses: Mutex<Vec<([u8; 32], Option<PairingKey>)>>,
}

/// Announces the board for as long as it asks. Ends once the board is in use.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let newcomer = &backend.newcomer;
    loop {
        let wish = newcomer.wish().await;
        let proof = if wish == Wish::Asks {
            newcomer.proof.as_str()
        } else {
            ""
        };
        newcomer
            .announced
            .send_if_modified(|known| std::mem::replace(known, proof) != proof);

        if wish == Wish::Never {
            return;
        }
        inputs.changed().await;
    }
}

impl Newcomer {
    pub(crate) fn new(node: Arc<Node>, volumes: Volumes) -> Self {
        let hash = node.config.join_key.clone();
        let (secret, proof) = match hash.filter(|key| imager_password::setting(key).is_some()) {
            Some(hash) => (hash, Proof::Password),
            None => (new_code(), Proof::Code),
        };

        Self {
            node,
            volumes,
            secret,
            proof,
            announced: watch::Sender::new(""),
            blinked: watch::Sender::default(),
            guesses: Mutex::default(),
        }
    }

    /// The service, for the listener for other boards.
    pub fn server(self: Arc<Self>) -> AdoptionServer<Self> {
        AdoptionServer::from_arc(self).max_decoding_message_size(MAX_MESSAGE)
    }

    /// The proof that the board announces; empty while it does not ask.
    pub fn announced(&self) -> watch::Receiver<&'static str> {
        self.announced.subscribe()
    }

    /// The code for the LED.
    pub fn blinked_code(&self) -> watch::Receiver<Option<BlinkedCode>> {
        self.blinked.subscribe()
    }

    /// True while the board asks to be adopted.
    pub fn is_asking(&self) -> bool {
        // The announcement follows the node with a delay, in which a founder may get its first members.
        !self.announced.borrow().is_empty() && Situation::of(&self.node).wish() == Wish::Asks
    }

    /// The code for the screen.
    pub fn code(&self) -> Option<String> {
        (self.is_asking() && self.proof == Proof::Code).then(|| self.secret.reveal().clone())
    }

    async fn wish(&self) -> Wish {
        let of_node = Situation::of(&self.node).wish();
        if of_node == Wish::Never {
            return of_node;
        }

        let (node, volumes) = (self.node.clone(), self.volumes.clone());
        match run_blocking(move || is_blank(&node, &volumes)).await {
            Ok(true) => of_node,
            Ok(false) | Err(_) => Wish::Never,
        }
    }

    fn ensure_asking(&self) -> Result<(), Status> {
        match self.is_asking() {
            true => Ok(()),
            false => Err(in_use()),
        }
    }

    /// Writes the card. Blocks.
    fn take_settings(node: &Node, given: &Card) -> anyhow::Result<String> {
        let (Some(path), Some(name)) = (&node.config.card, &given.hostname) else {
            anyhow::bail!("the board has no card");
        };
        let is_changed = card_file::change_or_make(path, |text| Some(card::adopted(text, given)))?;
        anyhow::ensure!(is_changed, "{} is no text", path.display());

        let paths = node.installer.paths();
        appliance::hostname::take(paths, name)?;
        Ok(appliance::slots::facts(paths)
            .map(|facts| facts.version)
            .unwrap_or_default())
    }
}

fn in_use() -> Status {
    Status::failed_precondition("it is in use, and no longer asks to join")
}

fn new_code() -> Hidden<String> {
    let digit = |_| rand::rng().random_range(1..=HIGHEST_CODE_DIGIT).to_string();
    Hidden::new((0..CODE_LENGTH).map(digit).collect())
}

/// True of a board with the image whose card has no volumes, and does not ask for a standalone board. Blocks.
fn is_blank(node: &Node, volumes: &Volumes) -> bool {
    let has_image = node.config.card.is_some() && node.installer.paths().release().exists();
    let has_data = || {
        volumes
            .inventory()
            .volumes
            .values()
            .any(|volume| volume.data_disk.is_none())
    };
    has_image && own_card(node).cluster.as_deref() != Some("") && !has_data()
}

#[tonic::async_trait]
impl Adoption for Newcomer {
    async fn greet(&self, _: Request<GreetCall>) -> Result<Response<Greeting>, Status> {
        self.ensure_asking()?;
        Ok(Response::new(Greeting {
            board: self.node.board.key.clone(),
            protocol: Protocol::CURRENT.0,
            hash_setting: imager_password::setting(&self.secret)
                .unwrap_or_default()
                .to_owned(),
        }))
    }

    async fn show_code(&self, _: Request<ShowCodeCall>) -> Result<Response<ShowCodeReply>, Status> {
        self.ensure_asking()?;
        let digits = self.code();
        let digits =
            digits.ok_or_else(|| Status::failed_precondition("it needs its password, and has no code"))?;

        let since = Instant::now();
        self.blinked.send_replace(Some(BlinkedCode { digits, since }));
        Ok(Response::new(ShowCodeReply {}))
    }

    async fn pair(&self, request: Request<PairCall>) -> Result<Response<PairReply>, Status> {
        self.ensure_asking()?;
        let caller = Caller::of(&request)?;

        let mut guesses = self.guesses.lock();
        if guesses.len() >= MAX_GUESSES {
            return Err(Status::failed_precondition(format!(
                "it has had {MAX_GUESSES} wrong attempts, and accepts no more: unplug its power, and plug it in again"
            )));
        }

        let (pairing, message) = Pairing::start(Party::Newcomer, &self.secret, &caller.exporter);
        let key = pairing.finish(&request.get_ref().message);
        let key = key.ok_or_else(|| Status::invalid_argument("invalid message"))?;
        let confirmation = key.confirmation(Party::Newcomer);
        guesses.push((caller.exporter, Some(key)));

        tracing::info!(from = %caller.address.ip(), attempt = guesses.len(), "a cluster tries to adopt this board");
        Ok(Response::new(PairReply {
            message: message.into(),
            confirmation: confirmation.into(),
        }))
    }

    async fn adopt(&self, request: Request<AdoptionCall>) -> Result<Response<AdoptionReply>, Status> {
        let (caller, call) = (Caller::of(&request)?, request.get_ref());
        let key = {
            let mut guesses = self.guesses.lock();
            let guess = guesses
                .iter_mut()
                .rfind(|(exporter, _)| *exporter == caller.exporter);
            guess.and_then(|(_, key)| key.take())
        };
        if !key.is_some_and(|key| key.is_confirmed(Party::Cluster, &call.confirmation)) {
            return Err(Status::permission_denied(
                "the caller has not proved the board's secret",
            ));
        }

        let given = card::read(&call.settings).card;
        if given.cluster.is_none() || given.join_key.is_none() || given.hostname.is_none() {
            return Err(Status::invalid_argument(
                "the settings lack the cluster, its key or the name",
            ));
        }
        if self.wish().await != Wish::Asks {
            return Err(in_use());
        }

        // The restart must follow the card, also if the caller goes away meanwhile.
        let node = self.node.clone();
        let written = tokio::spawn(async move {
            let version = run_blocking(move || Self::take_settings(&node, &given)).await??;
            later("joining the cluster that has adopted this board", async {
                restart_daemon()
            });
            anyhow::Ok(version)
        });
        let version = written.await.map_err(anyhow::Error::from).flatten();
        let version =
            version.map_err(|error| Status::internal(format!("writing its card failed: {error:#}")))?;
        Ok(Response::new(AdoptionReply { version }))
    }
}
