//! A cluster of which only networks and addresses are of interest.

use crate::simulated::compared;
use bramble_plan::{Limits, NodeReport, Part, Reports, parts};
use model::*;
use rand::{RngExt as _, SeedableRng as _};
use state::{Transaction, View};
use std::collections::BTreeSet;

/// The number of boards.
pub const BOARDS: usize = 3;

/// A cluster whose boards do at once what is wanted of them.
pub struct SimulatedNetworks {
    pub view: View,
    pub reports: Reports,
    pub now: Timestamp,
    pub rng: rand::rngs::StdRng,
    pub made: u64,
    /// Plans are committed in the smallest parts, and one leader in four ends between two of them.
    pub short_lived: bool,
    plans: compared::Plans,
}

/// An act of a user or a board.
#[derive(Clone, Debug)]
pub enum Event {
    /// One in three carries IPv6 too.
    MakeNetwork,
    RemoveNetwork(usize),
    /// With how many tasks, in which networks, whether it publishes a port, whether it has a virtual address.
    MakeService(u64, Vec<usize>, bool, bool),
    RemoveService(usize),
    Scale(usize, u64),
    Move(usize, usize),
    Drain(usize, bool),
    /// A board comes to another LAN, whose addresses networks may have.
    Carry(usize, u8),
}

impl SimulatedNetworks {
    pub fn new(size: u32) -> Self {
        let mut first = Transaction::new();
        first.create(Cluster {
            default_addr_pool: Some(vec!["10.0.0.0/8".into()]),
            subnet_size: size,
            ..Cluster::default()
        });
        let mut reports = Reports::default();
        let now = Timestamp::from_second(1_800_000_000).unwrap();
        for number in 0..BOARDS {
            let id: NodeId = format!("n{number}").into();
            first.create(Node {
                id: id.clone(),
                description: NodeDescription {
                    protocol: Some(model::Protocol::CURRENT),
                    ..NodeDescription::default()
                },
                ..Node::default()
            });
            let report = NodeReport {
                state: NodeState::Ready,
                since: now,
                ..NodeReport::default()
            };
            reports.nodes.insert(id, report);
        }
        let mut simulated = Self {
            view: View::default().apply(1, &first).unwrap(),
            reports,
            now,
            rng: rand::rngs::StdRng::seed_from_u64(1),
            made: 0,
            short_lived: false,
            plans: compared::Plans::default(),
        };
        simulated.settle();
        simulated
    }

    pub fn commit(&mut self, transaction: &Transaction) {
        self.view = self
            .view
            .apply(self.view.index() + 1, transaction)
            .expect("a plan fits the view it was made from");
    }

    pub fn settle(&mut self) {
        for _ in 0..if self.short_lived { 300 } else { 30 } {
            let planned = self
                .plans
                .next(&self.view, &self.reports, self.now, &mut self.rng);
            if planned.changes.is_empty() {
                return self.check();
            }
            let usual = if self.short_lived { 0 } else { 4 << 10 };
            for part in parts(planned.changes, Limits { usual, most: 1 << 20 }) {
                let Part::Changes(part) = part else {
                    panic!("{part:?}")
                };
                self.commit(&part);
                if self.short_lived && self.rng.random_bool(0.25) {
                    break;
                }
            }
        }
        panic!("plans without end");
    }

    /// Tasks do at once what is wanted of them.
    pub fn tick(&mut self) {
        self.settle();
        for task in self.view.tasks() {
            let state = match task.desired_state {
                _ if task.status.state < TaskState::Assigned || task.status.state.is_final() => continue,
                TaskState::Shutdown | TaskState::Remove => TaskState::Shutdown,
                TaskState::Running => TaskState::Running,
                _ => TaskState::Ready,
            };
            let status = TaskStatus {
                state,
                timestamp: self.now,
                ..TaskStatus::default()
            };
            self.reports.tasks.insert(task.id.clone(), status);
        }
        for id in self
            .reports
            .tasks
            .clone()
            .keys()
            .filter(|id| self.view.task(id).is_none())
        {
            self.reports.tasks.remove(id);
        }
        self.now += jiff::SignedDuration::from_secs(10);
        self.settle();
    }

    pub fn overlays(&self) -> Vec<NetworkId> {
        let mine = self.view.networks().filter(|network| !network.is_ingress());
        mine.map(|network| network.id.clone()).collect()
    }

    pub fn nth_service(&self, at: usize) -> Option<Service> {
        self.view.services().nth(at).map(|service| (**service).clone())
    }

    pub fn happen(&mut self, event: &Event) {
        let mut transaction = Transaction::new();
        self.made += 1;
        match event {
            Event::MakeNetwork => {
                let mut network = Network {
                    id: format!("net{}", self.made).into(),
                    ..Network::default()
                };
                network.spec.name.clone_from(&network.id.to_string());
                network.spec.ipv6_enabled = self.made.is_multiple_of(3).then_some(true);
                transaction.create(network);
            }
            Event::RemoveNetwork(at) => {
                let Some(id) = self.overlays().get(*at).cloned() else {
                    return;
                };
                // As `controlapi` has it.
                let used = |service: &std::sync::Arc<Service>| {
                    let networks = service.spec.networks();
                    networks.iter().any(|network| network.target() == id.as_str())
                };
                let held = |task: &std::sync::Arc<Task>| {
                    task.desired_state <= TaskState::Running
                        && self.view.service(&task.service_id).is_some()
                        && task.held().iter().any(|held| held.network.id == id)
                };
                if self.view.services().any(used) || self.view.tasks().any(held) {
                    return;
                }
                transaction.remove((**self.view.network(&id).unwrap()).clone());
            }
            Event::MakeService(tasks, networks, publishes, vip) => {
                transaction.create(self.service(*tasks, networks, *publishes, *vip));
            }
            Event::RemoveService(at) => {
                let Some(service) = self.nth_service(*at) else {
                    return;
                };
                transaction.remove(service);
            }
            Event::Scale(at, tasks) => {
                let Some(mut service) = self.nth_service(*at) else {
                    return;
                };
                service.spec.mode.replicated = Some(Replicated {
                    replicas: Some(*tasks),
                });
                transaction.update(service);
            }
            Event::Move(at, network) => {
                let Some(mut service) = self.nth_service(*at) else {
                    return;
                };
                service.spec.task_template.networks = Some(self.attachments(&[*network]));
                service.spec_version = Some(Version {
                    index: self.view.index() + 1,
                });
                transaction.update(service);
            }
            Event::Carry(board, lan) => {
                let id: NodeId = format!("n{board}").into();
                let mut node = (**self.view.node(&id).unwrap()).clone();
                node.description.lan = Some(vec![format!("10.0.{lan}.0/24")]);
                node.lan_since = Some(self.now);
                transaction.update(node);
            }
            Event::Drain(board, drain) => {
                let id: NodeId = format!("n{board}").into();
                let mut node = (**self.view.node(&id).unwrap()).clone();
                node.spec.availability = if *drain {
                    Availability::Drain
                } else {
                    Availability::Active
                };
                transaction.update(node);
            }
        }
        self.commit(&transaction);
        self.tick();
        self.check_lans();
    }

    pub fn attachments(&self, networks: &[usize]) -> Vec<NetworkAttachmentConfig> {
        let all = self.overlays();
        let named: BTreeSet<_> = networks.iter().filter_map(|at| all.get(*at)).collect();
        let config = |id: &NetworkId| NetworkAttachmentConfig {
            target: Some(id.to_string()),
            ..NetworkAttachmentConfig::default()
        };
        named.into_iter().map(config).collect()
    }

    pub fn service(&self, tasks: u64, networks: &[usize], publishes: bool, vip: bool) -> Service {
        let mut service = Service {
            id: format!("s{}", self.made).into(),
            spec_version: Some(Version { index: 1 }),
            ..Service::default()
        };
        service.spec.name = format!("s{}", self.made);
        service.spec.mode.replicated = Some(Replicated {
            replicas: Some(tasks),
        });
        service.spec.task_template.networks = Some(self.attachments(networks));
        service.spec.endpoint_spec = Some(EndpointSpec {
            mode: (!vip && !publishes).then_some(EndpointMode::Dnsrr),
            ports: publishes.then(|| {
                vec![PortConfig {
                    target_port: 80,
                    ..PortConfig::default()
                }]
            }),
        });
        service
    }
}
