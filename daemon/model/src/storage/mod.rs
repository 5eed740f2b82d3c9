//! Volumes, their files, and the disks that hold them.

pub(crate) mod copy_files;
pub(crate) mod data_disk;
pub(crate) mod data_mark;
pub(crate) mod data_name;
pub(crate) mod disk;
pub(crate) mod exclusions;
pub(crate) mod gone_volume;
pub(crate) mod local_volume;
pub(crate) mod replicated_volume;
pub(crate) mod set_aside;
pub(crate) mod share;
pub(crate) mod share_source;
pub(crate) mod volume_files;
