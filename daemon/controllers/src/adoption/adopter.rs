//! Adopts a board: proves its secret, and only then gives it the join key.

use super::{arrivals, own_card, release};
use card::Card;
use client::ApiClient;
use fsutil::threads::run_blocking;
use management::adoption::{
    Adopted, Adoption, Arrival, Arrivals, CODE_LENGTH, HIGHEST_CODE_DIGIT, Proof, read_code,
};
use management::api;
use model::errdefs::Reason;
use model::{Hidden, Protocol, imager_password};
use node::{LocalNodeState, Node};
use pki::pairing::{Pairing, Party};
use rpc::proto::adoption_client::AdoptionClient;
use rpc::proto::{AdoptionCall, GreetCall, Greeting, PairCall, ShowCodeCall};
use server::Error;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Response, Status};

/// The timeout for connecting, including the handshake.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for a reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The largest reply, in bytes.
const MAX_REPLY: usize = 1 << 10;

/// This board as a member that adopts other boards.
pub struct Adopter {
    node: Arc<Node>,
    api_client: ApiClient,
    /// Adoptions take turns, as a password's hash takes 16 MB.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// A connection to a board that asks to join. The board is not authenticated yet.
struct Visit {
    arrival: Arrival,
    client: AdoptionClient<Channel>,
    exporter: [u8; 32],
    greeting: Greeting,
}

impl Adopter {
    pub(crate) fn new(node: Arc<Node>, socket: PathBuf) -> Self {
        Self {
            node,
            api_client: ApiClient::new(socket),
            turn: Arc::default(),
        }
    }

    /// The boards that ask to join. `is_asking`: this board asks too.
    pub fn arrivals(&self, is_asking: bool) -> Arrivals {
        // A founder asks until the second board has joined, and its announcement lags behind.
        let managers = self.node.membership.borrow().managers.clone();
        let mut peers = self.node.peers.borrow().to_vec();
        peers.retain(|peer| managers.iter().all(|(id, _)| *id != peer.announcement.node));

        let mut found = Arrivals::default();
        if *self.node.state.borrow() == LocalNodeState::Active {
            found.boards = arrivals::arrivals(&peers)
                .into_iter()
                .map(|(board, _)| board)
                .collect();
        }
        if is_asking {
            found.adopters = arrivals::adopters(&peers, &self.node.membership.borrow().cluster);
        }
        found
    }

    /// Has a board's LED show its code.
    ///
    /// # Errors
    /// If the board does not ask to join, has no code, or does not answer.
    pub async fn blink_code(&self, id: &str) -> Result<(), Error> {
        let mut visit = self.visit(id).await?;
        answer(&visit.arrival, visit.client.show_code(ShowCodeCall {})).await?;
        Ok(())
    }

    /// Adopts a board, which then joins by itself.
    ///
    /// # Errors
    /// If the name or the secret is wrong, the cluster has no join key, or the board does not answer.
    pub async fn adopt(&self, id: &str, adoption: Adoption) -> Result<Adopted, Error> {
        let nodes: Vec<model::Node> = self.api_client.get("/nodes").await?;
        management::adoption::check_name(&adoption.name, &nodes)?;
        let settings = self.settings(&adoption.name).await?;

        // A board closes a stranger's connection after 30 seconds, so the slow hash is made between two connections.
        let first = self.visit(id).await?;
        if let Some(mismatch) = Protocol(first.greeting.protocol).mismatch(Protocol::CURRENT) {
            return Err(refusal(&first.arrival, &mismatch.text()));
        }
        let secret = self.secret(first, adoption.secret).await?;
        let version = self.visit(id).await?.hand_over(&secret, &settings).await?;
        tracing::info!(board = id, name = adoption.name, "adopted a board");

        let release_note =
            release::bring_up_to_date(&self.api_client, &nodes, &adoption.name, &version).await;
        Ok(Adopted { release_note })
    }

    /// The keys for the board's card.
    async fn settings(&self, name: &str) -> Result<Card, Error> {
        let keys = self.api_client.call(api::keys()).await?;
        if keys.join_key.is_none() {
            return Err(Error::Conflict(
                "this cluster was founded by hand, and has no join key to give: use docker swarm join-token"
                    .to_owned(),
            ));
        }

        let node = self.node.clone();
        let own = run_blocking(move || own_card(&node))
            .await
            .map_err(Error::internal)?;
        Ok(Card {
            cluster: Some(keys.cluster),
            join_key: keys.join_key,
            hostname: Some(name.to_owned()),
            ..own.inherited()
        })
    }

    /// The secret as the board has it.
    async fn secret(&self, visit: Visit, typed: Hidden<String>) -> Result<Hidden<String>, Error> {
        let Visit {
            arrival, greeting, ..
        } = visit;
        let invalid = |text: String| Error::Invalid(text).because(Reason::InvalidSecret);
        if arrival.proof == Proof::Code {
            let code = read_code(typed.reveal()).map(Hidden::new);
            return code.ok_or_else(|| {
                invalid(format!(
                    "a code has {CODE_LENGTH} digits, each from 1 to {HIGHEST_CODE_DIGIT}"
                ))
            });
        }
        if typed.reveal().is_empty() {
            return Err(invalid(format!(
                "enter the password that was typed into Imager for {}",
                arrival.name
            )));
        }

        let turn = self.turn.clone().lock_owned().await;
        let hash = run_blocking(move || {
            let hash = imager_password::hash(&greeting.hash_setting, typed.reveal());
            drop(turn);
            hash
        });
        let hash = hash.await.map_err(Error::internal)?;
        hash.ok_or_else(|| refusal(&arrival, "its password has a hash that Imager does not write"))
    }

    /// Connects to the first of a board's addresses at which that board answers.
    async fn visit(&self, id: &str) -> Result<Visit, Error> {
        let listed = arrivals::arrivals(&self.node.peers.borrow());
        let found = listed.into_iter().find(|(arrival, _)| arrival.id == id);
        let (arrival, addresses) = found.ok_or_else(|| {
            Error::NotFound(
                "that board does not ask to join: it is off, in use, or already adopted".to_owned(),
            )
        })?;

        let mut failure = refusal(&arrival, "it has no address");
        for address in addresses {
            match self.greet(&arrival, address).await {
                Ok(visit) => return Ok(visit),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    async fn greet(&self, arrival: &Arrival, address: SocketAddr) -> Result<Visit, Error> {
        let clock = &self.node.clock;
        let config = pki::tls::bootstrap_client_config(None, clock, &[rpc::ALPN]).map_err(Error::internal)?;
        let dialed = rpc::dial(address, config, clock, DIAL_TIMEOUT).await;
        let dialed = dialed.map_err(|error| silence(arrival, &error.to_string()))?;

        let mut client = AdoptionClient::new(dialed.channel.clone()).max_decoding_message_size(MAX_REPLY);
        let greeting = answer(arrival, client.greet(GreetCall {})).await?;
        if greeting.board != arrival.id {
            return Err(refusal(
                arrival,
                "another card or board has its address now: try again in a few minutes, when the list has caught up",
            ));
        }
        Ok(Visit {
            arrival: arrival.clone(),
            client,
            exporter: dialed.exporter,
            greeting,
        })
    }
}

impl Visit {
    /// Gives the board its settings, if it proves the secret. Returns the version of its image.
    async fn hand_over(mut self, secret: &Hidden<String>, settings: &Card) -> Result<String, Error> {
        let (pairing, message) = Pairing::start(Party::Cluster, secret, &self.exporter);
        let call = PairCall {
            message: message.into(),
        };
        let reply = answer(&self.arrival, self.client.pair(call)).await?;

        let key = pairing.finish(&reply.message);
        let key = key.filter(|key| key.is_confirmed(Party::Newcomer, &reply.confirmation));
        let key = key.ok_or_else(|| {
            let (name, proof) = (&self.arrival.name, self.arrival.proof.as_str());
            Error::Invalid(format!(
                "{name} has another {proof}, and was given nothing: check the {proof}, and that this is your board"
            ))
            .because(Reason::InvalidSecret)
        })?;

        // A channel never reconnects, so the settings reach only the board that has proved the secret.
        let call = AdoptionCall {
            confirmation: key.confirmation(Party::Cluster).into(),
            settings: settings.text(),
        };
        Ok(answer(&self.arrival, self.client.adopt(call)).await?.version)
    }
}

async fn answer<T>(
    arrival: &Arrival,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Error> {
    let answered = tokio::time::timeout(ANSWER_TIMEOUT, call).await;
    let reply = answered.map_err(|_| silence(arrival, "the request timed out"))?;
    reply.map(Response::into_inner).map_err(|status| {
        // The words are a stranger's, and go to a terminal.
        let words: String = status
            .message()
            .chars()
            .filter(|letter| !letter.is_control())
            .take(200)
            .collect();
        refusal(arrival, &words)
    })
}

fn refusal(arrival: &Arrival, why: &str) -> Error {
    Error::Conflict(format!("{} can't be adopted: {why}", arrival.name))
}

fn silence(arrival: &Arrival, why: &str) -> Error {
    Error::Conflict(format!(
        "{} does not answer ({why}): check its power and its network cable",
        arrival.name
    ))
}
