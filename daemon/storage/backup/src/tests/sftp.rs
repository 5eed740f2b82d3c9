//! SFTP, against Debian's sftp-server. A script stands in for ssh, so there is no network.

use super::*;
use crate::place::SftpAddress;
use crate::repository::create_prepared;
use crate::sftp::Sftp;
use crate::ssh::Ssh;
use crate::unfinished::MAX_AGE;
use std::time::SystemTime;

const CLUSTER: &str = "the cluster";
const SERVER: &str = "the server";
const NAME: &str = "sftp:me@nas:/home/backups";

#[must_use]
fn skip_without_server() -> bool {
    verdict::skip_without(&[("/usr/lib/openssh/sftp-server", "openssh-sftp-server")])
}

/// A server's disk.
struct Server(TempDir);

impl Server {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn folder(&self) -> PathBuf {
        self.0.path().join("home/backups")
    }

    /// While it is there, the next connection breaks.
    fn breaks(&self) -> PathBuf {
        self.0.path().join("breaks")
    }

    /// Its ssh, for a client with these keys.
    fn ssh(&self, cluster: &str, server: &str) -> (Ssh, SftpAddress) {
        let address = SftpAddress {
            user: Some("me".to_owned()),
            host: "nas".to_owned(),
            port: Some(2222),
            folder: self.folder().to_str().unwrap().to_owned(),
        };
        let access = Access {
            private_key: cluster.to_owned(),
            public_key: "ssh-ed25519 AAAA bramble-backup".to_owned(),
            host_key: format!("{server}\n{}\n", self.breaks().display()),
            ..Access::default()
        };
        (ssh(&address, &access), address)
    }

    fn open(&self, cluster: &str, server: &str) -> Result<Opened, Error> {
        open_prepared(self.prepare(cluster, server), KEY)
    }

    fn prepare(&self, cluster: &str, server: &str) -> crate::repository::Prepared {
        let (ssh, address) = self.ssh(cluster, server);
        let files = Sftp::by(ssh, &address.folder).unwrap();
        prepare_files(Box::new(files), NAME, Report::default())
    }

    fn create(&self) -> Result<Opened, Error> {
        create_prepared(self.prepare(CLUSTER, SERVER), KEY)
    }
}

fn ssh(address: &SftpAddress, access: &Access) -> Ssh {
    let mut ssh = Ssh::new(address, access).unwrap();
    ssh.program = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tests/ssh.sh");
    ssh
}

#[test]
fn a_server_takes_backups_by_sftp_also_if_the_connection_breaks() {
    if skip_without_server() {
        return;
    }
    let (server, board) = (Server::new(), Board::new());
    assert_eq!(
        server.open(CLUSTER, SERVER).err(),
        Some(Error::NoRepository(NAME.to_owned()))
    );
    server.create().unwrap();
    assert_eq!(server.create().err(), Some(Error::Exists(NAME.to_owned())));

    let noise: Vec<u8> = (0..1_500_000_u32)
        .flat_map(|at| at.wrapping_mul(2_654_435_761).to_le_bytes())
        .collect();
    fs::write(board.path("db/_data/file"), &noise).unwrap();
    fs::create_dir(server.breaks()).unwrap();
    let saved = server
        .open(CLUSTER, SERVER)
        .unwrap()
        .save(&board.saving())
        .unwrap();
    assert!(!server.breaks().exists());
    assert_eq!((saved.files, saved.problems), (1, Vec::<String>::new()));

    // For a disk, the same files are a repository too; none is unfinished.
    let disk = Place {
        name: NAME.to_owned(),
        way: Way::Folder(server.folder()),
        access: Access::default(),
    };
    let by_folder = open(&disk, KEY, Report::default()).unwrap();
    for opened in [by_folder, server.open(CLUSTER, SERVER).unwrap()] {
        let last = opened.snapshots().unwrap().pop().unwrap();
        let mut file = Vec::new();
        let content = opened.content(&last.id).unwrap();
        content.file("/volumes/db/_data/file", &mut file).unwrap();
        assert!(file == noise, "{} bytes came back", file.len());
    }
    let parts = fs::read_dir(server.folder().join("data")).unwrap();
    let mut packs = parts.flat_map(|part| fs::read_dir(part.unwrap().path()).unwrap());
    assert!(packs.all(|pack| pack.unwrap().path().extension().is_none()));

    // Removing what is old works there as well.
    let again = server.open(CLUSTER, SERVER).unwrap().save(&board.saving());
    again.unwrap();
    assert_eq!(
        server
            .open(CLUSTER, SERVER)
            .unwrap()
            .forget_later(1, &[])
            .unwrap()
            .removed,
        1
    );
}

#[test]
fn what_lost_connections_have_left_on_a_server_does_not_stay_for_ever() {
    if skip_without_server() {
        return;
    }
    let server = Server::new();
    server.create().unwrap();
    let at = |name: &str| server.folder().join("snapshots").join(name);
    for name in ["a.1-0.new", "b.1-1.new"] {
        fs::write(at(name), "x").unwrap();
    }
    let old = fs::File::options().write(true).open(at("a.1-0.new")).unwrap();
    old.set_modified(SystemTime::now() - 2 * MAX_AGE).unwrap();
    let opened = server.open(CLUSTER, SERVER).unwrap();
    assert!(opened.snapshots().unwrap().is_empty());
    assert!(!at("a.1-0.new").exists() && at("b.1-1.new").exists());
}

#[test]
fn a_server_whose_clock_is_behind_keeps_what_is_being_written() {
    if skip_without_server() {
        return;
    }
    let server = Server::new();
    server.create().unwrap();
    let folder = server.folder().join("snapshots");
    let new = folder.join("a.1-0.new");
    fs::write(&new, "x").unwrap();
    // Lists have the folder itself as well, and the one above it.
    for place in [&new, &folder, &server.folder()] {
        let place = fs::File::open(place).unwrap();
        place.set_modified(SystemTime::now() - 2 * MAX_AGE).unwrap();
    }
    let opened = server.open(CLUSTER, SERVER).unwrap();
    assert!(opened.snapshots().unwrap().is_empty());
    assert!(new.exists());
}

#[test]
fn a_server_that_refuses_is_explained() {
    if skip_without_server() {
        return;
    }
    let server = Server::new();
    let refused = |cluster: &str, key: &str| server.open(cluster, key).err().unwrap().to_string();
    let text = refused("another", SERVER);
    assert!(
        text.contains(
            "Add this line to the user's .ssh/authorized_keys on the server: ssh-ed25519 AAAA bramble-backup"
        ),
        "{text}"
    );
    let text = refused(CLUSTER, "another");
    assert!(text.contains("the server shows another host key"), "{text}");
    fs::create_dir_all(server.folder()).unwrap();
    fs::write(server.folder().join("photo.jpg"), "x").unwrap();
    let text = server.create().err().unwrap().to_string();
    assert!(text.contains("photo.jpg: use an empty"), "{text}");
}

#[test]
fn the_cluster_gets_a_key_for_a_server_that_it_gets_to_know() {
    if verdict::skip_without(&[("ssh-keygen", "openssh-client")]) {
        return;
    }
    let (_, address) = Server::new().ssh("", "");
    let known = ssh(&address, &Access::default()).introduce().unwrap();
    let fingerprint = "ED25519 SHA256:mKqU+0K8OhKmA8bBQi9Rz0Q5l7/g160hIP+rJYSTNj4";
    assert_eq!(known.fingerprint, fingerprint);
    let Access {
        private_key,
        public_key,
        host_key,
        ..
    } = known.access;
    assert!(host_key.contains("bramble-backup ssh-ed25519 AAAA"), "{host_key}");
    assert!(private_key.contains("OPENSSH PRIVATE KEY"));
    assert!(
        public_key.starts_with("ssh-ed25519 ") && public_key.ends_with(" bramble-backup"),
        "{public_key}"
    );
}
