//! The kinds of objects in the store. The table at the end of this file is the only list of them: [`Object`], [`Key`], the view's tables and
//! their snapshots all follow from it.

use crate::View;
use crate::format::Format;
use crate::stream::TableSeed;
use imbl::OrdMap;
use management::places::PlaceRecord;
use management::rollout::TriedRelease;
use management::{App, Operation};
use model::Share;
use model::alert::Alerting;
use model::board_settings::BoardSettings;
use model::https::{Certificate, HttpsSettings};
use model::remote::RemoteAccess;
use model::{
    Cluster, Config, ConfigId, ImageName, ImageRemoval, LocalVolume, MarkRecord, Meta, Network, NetworkId,
    Node, NodeId, OperationId, ReplicatedVolume, Secret, SecretId, Service, ServiceId, Task, TaskId, Version,
    VolumeId,
};
use serde::de::{IgnoredAny, MapAccess};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A kind of object that has a table in the store.
pub trait Kind: Clone + PartialEq + Into<Object> {
    /// The type of its ids.
    type Id: Clone + Ord;
    /// The first format that has this kind.
    const FORMAT: Format;

    /// The object's id.
    fn id(&self) -> &Self::Id;
    /// The object's version and times.
    fn meta_mut(&mut self) -> &mut Meta;
    /// The view's objects of this kind.
    fn table(view: &View) -> &Table<Self>;
}

/// The objects of one kind, by id. Cloning is cheap.
pub type Table<K> = OrdMap<<K as Kind>::Id, Arc<K>>;

/// Snapshots omit empty tables of later formats, so that they stay as earlier releases wrote them.
fn is_omitted<Id: Ord, K: Kind>(table: &OrdMap<Id, Arc<K>>) -> bool {
    K::FORMAT > Format::First && table.is_empty()
}

/// A row is `Variant(Type): id field: its type as the type to look it up by, accessors, noun, format`, and optionally the field with a name that users
/// choose. Such names are unique within the kind.
macro_rules! kinds {
    ($(
        $variant:ident($object:ty): $key:ident: $id:ty as $lookup:ty, $one:ident, $all:ident, $noun:literal, $format:ident
        $(, named by $($name:ident).+)?;
    )*) => {
        /// Any object of the store.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Object {
            /// The cluster.
            Cluster(Box<Cluster>),
            $(#[doc = concat!("One ", $noun, ".")] $variant(Box<$object>),)*
        }

        /// An object's kind and id.
        #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        pub enum Key {
            /// The cluster: there is one.
            Cluster,
            $(#[doc = concat!("One ", $noun, ".")] $variant($id),)*
        }

        /// The tables themselves; a snapshot is exactly this.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
        pub(crate) struct Tables {
            pub index: u64,
            pub cluster: Option<Arc<Cluster>>,
            $(#[serde(skip_serializing_if = "is_omitted")] pub $all: OrdMap<$id, Arc<$object>>,)*
        }

        $(
            impl Kind for $object {
                type Id = $id;
                const FORMAT: Format = Format::$format;

                #[allow(clippy::misnamed_getters, reason = "the table names the field that is the key")]
                fn id(&self) -> &$id {
                    &self.$key
                }
                fn meta_mut(&mut self) -> &mut Meta {
                    &mut self.meta
                }
                fn table(view: &View) -> &Table<Self> {
                    &view.tables.$all
                }
            }

            const _: () = assert!(Format::from_byte(Format::$format as u8).is_some(), "add the format to Format::ALL");

            impl From<$object> for Object {
                fn from(object: $object) -> Self {
                    Self::$variant(Box::new(object))
                }
            }
        )*

        impl Object {
            /// The object's kind and id.
            pub fn key(&self) -> Key {
                match self {
                    Self::Cluster(_) => Key::Cluster,
                    $(Self::$variant(object) => Key::$variant(object.$key.clone()),)*
                }
            }

            /// The object's version and times.
            pub fn meta(&self) -> &Meta {
                match self {
                    Self::Cluster(object) => &object.meta,
                    $(Self::$variant(object) => &object.meta,)*
                }
            }

            /// The name that a user gave it; empty for kinds without names.
            pub fn name(&self) -> &str {
                match self {
                    $($(Self::$variant(object) => &object.$($name).+,)?)*
                    _ => "",
                }
            }

            pub(crate) fn meta_mut(&mut self) -> &mut Meta {
                match self {
                    Self::Cluster(object) => &mut object.meta,
                    $(Self::$variant(object) => &mut object.meta,)*
                }
            }
        }

        impl Key {
            /// The first format that has this kind.
            pub fn format(&self) -> Format {
                match self {
                    Self::Cluster => Format::First,
                    $(Self::$variant(_) => Format::$format,)*
                }
            }

            /// The kind's name in messages and events.
            pub fn noun(&self) -> &'static str {
                match self {
                    Self::Cluster => "cluster",
                    $(Self::$variant(_) => $noun,)*
                }
            }

            /// The object's id; empty for the cluster.
            pub fn id(&self) -> &str {
                match self {
                    Self::Cluster => "",
                    $(Self::$variant(id) => id.as_str(),)*
                }
            }

            /// True of kinds whose objects users create by name.
            pub fn is_named(&self) -> bool {
                match self {
                    $($(Self::$variant(_) => !stringify!($($name).+).is_empty(),)?)*
                    _ => false,
                }
            }
        }

        impl fmt::Display for Key {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    Self::Cluster => out.write_str("the cluster"),
                    $(Self::$variant(id) => write!(out, "{} {id}", $noun),)*
                }
            }
        }

        impl View {
            $(
                #[doc = concat!("The ", $noun, " with this id.")]
                pub fn $one(&self, id: &$lookup) -> Option<&Arc<$object>> {
                    self.tables.$all.get(id)
                }

                #[doc = concat!("Every ", $noun, ", by id.")]
                pub fn $all(&self) -> impl Iterator<Item = &Arc<$object>> {
                    self.tables.$all.values()
                }
            )*

            /// The version of an object, if it exists.
            pub fn version(&self, key: &Key) -> Option<Version> {
                Some(match key {
                    Key::Cluster => self.tables.cluster.as_ref()?.meta.version,
                    $(Key::$variant(id) => self.tables.$all.get(id)?.meta.version,)*
                })
            }

            /// The objects that were created, changed or removed since an earlier view, but for the cluster.
            pub fn changed_since(&self, before: &Self) -> Vec<Key> {
                let mut keys = Vec::new();
                $(keys.extend(crate::changed(&before.tables.$all, &self.tables.$all).map(|(id, ..)| Key::$variant(id.clone())));)*
                keys
            }

            /// The name of an object that users create by name.
            pub fn name(&self, key: &Key) -> Option<&str> {
                self.tables.name(key)
            }

            /// The number of objects.
            pub fn len(&self) -> usize {
                usize::from(self.tables.cluster.is_some()) $(+ self.tables.$all.len())*
            }

            /// The oldest format that has the kinds of all objects of this view.
            pub(crate) fn format_of_kinds(&self) -> Format {
                let used = [$((!self.tables.$all.is_empty()).then_some(Format::$format)),*];
                used.into_iter().flatten().max().unwrap_or_default()
            }

            /// Visits the objects that users create by name, each with its name, its version and a function that measures its size in bytes.
            pub fn for_each_named(&self, mut visit: impl FnMut(Key, &str, Version, &dyn Fn() -> usize)) {
                $($(
                    for (id, object) in &self.tables.$all {
                        visit(Key::$variant(id.clone()), &object.$($name).+, object.meta.version, &|| crate::size(object));
                    }
                )?)*
            }
        }

        impl Tables {
            /// The name of an object that users create by name.
            pub fn name(&self, key: &Key) -> Option<&str> {
                match key {
                    $($(Key::$variant(id) => Some(&self.$all.get(id)?.$($name).+),)?)*
                    _ => None,
                }
            }

            pub fn insert(&mut self, object: Object) {
                match object {
                    Object::Cluster(new) => self.cluster = Some(Arc::from(new)),
                    $(Object::$variant(new) => drop(self.$all.insert(new.$key.clone(), Arc::from(new))),)*
                }
            }

            pub fn remove(&mut self, key: &Key) {
                match key {
                    Key::Cluster => self.cluster = None,
                    $(Key::$variant(id) => drop(self.$all.remove(id)),)*
                }
            }

            /// Reads one field of a snapshot, and skips an unknown one. Objects that are the same in `before` are shared.
            pub fn read_field<'de, A: MapAccess<'de>>(&mut self, name: &str, from: &mut A, before: &Self) -> Result<(), A::Error> {
                match name {
                    "index" => self.index = from.next_value()?,
                    "cluster" => self.cluster = from.next_value()?,
                    $(stringify!($all) => self.$all = from.next_value_seed(TableSeed(&before.$all))?,)*
                    _ => return from.next_value::<IgnoredAny>().map(drop),
                }
                Ok(())
            }
        }
    };
}

impl From<Cluster> for Object {
    fn from(cluster: Cluster) -> Self {
        Self::Cluster(Box::new(cluster))
    }
}

// The names of variants and tables are stored: never change one.
kinds! {
    Node(Node): id: NodeId as NodeId, node, nodes, "node", First;
    Service(Service): id: ServiceId as ServiceId, service, services, "service", First, named by spec.name;
    Task(Task): id: TaskId as TaskId, task, tasks, "task", First;
    Network(Network): id: NetworkId as NetworkId, network, networks, "network", First, named by spec.name;
    Secret(Secret): id: SecretId as SecretId, secret, secrets, "secret", First, named by spec.name;
    Config(Config): id: ConfigId as ConfigId, config, configs, "config", First, named by spec.name;
    Volume(ReplicatedVolume): id: VolumeId as VolumeId, volume, volumes, "volume", ReplicatedVolumes, named by spec.name;
    LocalVolume(LocalVolume): name: String as str, local_volume, local_volumes, "local volume", Operations;
    Operation(Operation): id: OperationId as OperationId, operation, operations, "operation", Operations;
    ImageName(ImageName): name: String as str, image_name, image_names, "image name", ImageNames;
    ImageRemoval(ImageRemoval): key: String as str, image_removal, image_removals, "removal of an image name", ImageNames;
    Certificate(Certificate): name: String as str, certificate, certificates, "certificate", Certificates;
    HttpsSettings(HttpsSettings): id: String as str, https_settings, all_https_settings, "set of HTTPS settings", Certificates;
    Alerting(Alerting): id: String as str, alerting, all_alerting, "set of alert settings", Upkeep;
    App(App): name: String as str, app, apps, "app", Apps;
    RemoteAccess(RemoteAccess): id: String as str, remote_access, all_remote_access, "set of devices", Apps;
    TriedRelease(TriedRelease): release: String as str, tried_release, tried_releases, "tried release", Facts;
    PlaceRecord(PlaceRecord): secret: SecretId as SecretId, place_record, place_records, "status of a place of backups", Facts;
    MarkRecord(MarkRecord): name: String as str, mark_record, mark_records, "record of a mark", Facts;
    BoardSettings(BoardSettings): id: String as str, board_settings, all_board_settings, "set of settings of boards", Facts;
    Share(Share): name: String as str, share, shares, "share", Facts;
}
