//! Shares on a real NFS server and on Samba. The boards and the NAS are machines: `tests/vm/run shares`.

mod adding;
mod away;
mod home;
mod moving;
mod writer;
