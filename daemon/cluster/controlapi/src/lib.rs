//! Requests of users to the cluster, as transactions: the part of swarmkit's `controlapi` that decides.
//!
//! Each verb is a pure function of the store's view and the request. It gives a [`state::Transaction`], or an [`Error`] in Swarm's
//! words; the manager commits it, and asks again with the newest view if others were faster. `plan` decides on subnets, addresses and tasks
//! afterwards. This crate must not know async or Raft.
//!
//! ```text
//! request, public_view                                       what the Engine API submits, and what it reads
//! services, networks, nodes, cluster, secrets and configs   what the docker command asks of a swarm
//! routes                                                     the owners of host names
//! deployments                                                a version of an app, as one transaction
//! review, versions                                           the review of each change of an app; the authors of stored versions
//! apps                                                       stopping and starting an app; its failed updates
//! app_removal                                                the objects that go with an app
//! git_links                                                  the repositories that apps follow
//! imports                                                    the volumes of unfinished imports
//! restores                                                   the input of the chooser of backups
//! volumes                                                    replicated volumes
//! standalone                                                 docker run, rename, network connect …
//! access, authority                                          client certificates; the nodes' certificate authority
//! certificates                                               certificates of routes
//! key_rotation                                               new keys after a card was lost
//! founding, single_node                                      the first transaction of a cluster; docker swarm init and leave
//! standby, takeover                                          the worker that copies the only manager's store; what it can go on with
//! conditions                                                 what is wrong with boards, services, volumes and backups
//! alerts                                                     which conditions are sent to the owner, when, and in what words
//! ups                                                        the cluster's UPS; when a board stops its apps for it
//! image_names                                                names that users give to images
//! node_images                                                images that a node keeps for its services
//! adoption                                                   containers and networks that a board has and the store has not
//! subnets, size_limits                                       checks that several of them share
//! ```

pub mod access;
pub mod adoption;
pub mod alerts;
pub mod app_removal;
pub mod app_stores;
pub mod apps;
pub mod authority;
pub mod backup_places;
pub mod board_settings;
pub mod certificates;
pub mod cluster;
mod cluster_view;
pub mod conditions;
pub mod deployments;
pub mod events;
pub mod founding;
pub mod git_links;
pub mod history;
pub mod image_names;
mod imports;
pub mod key_rotation;
pub mod last_known;
pub mod last_lines;
pub mod leader_steps;
pub mod local_volumes;
mod name_conflict;
pub mod networks;
pub mod node_images;
pub mod nodes;
pub mod operations;
pub mod polls;
mod port_ranges;
mod public_view;
mod registry_logins;
pub mod release_obstacle;
mod releases;
pub mod remote;
mod request;
pub mod restores;
pub mod review;
mod routes;
pub mod saved_apps;
pub mod secrets_configs;
mod service_names;
pub mod services;
mod settings;
pub mod shares;
pub mod single_node;
pub mod size_limits;
pub mod standalone;
pub mod standby;
pub mod subnets;
pub mod takeover;
mod trusted_proxies;
pub mod ups;
mod version_retention;
mod versions;
pub mod volumes;
mod wrong_data;

pub use cluster_view::ClusterView;
pub use public_view::PublicView;
pub use request::{CommitMode, ContainerChange, Request};

#[cfg(test)]
#[path = "../../../model/tests/malformed/mod.rs"]
mod malformed;
#[cfg(test)]
mod malformed_specs;
