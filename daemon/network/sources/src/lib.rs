//! Discovery sources other than mDNS: etcd, Consul, ZooKeeper, files, lists and DNS names.
