//! Where a share's files are, and how boards mount them. Docker's volume options and an owner's address both come down to this.

use crate::{Hidden, Labels};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};

/// What stands for a password in texts that users read.
pub const CONCEALED_PASSWORD: &str = "********";
/// The options whose value is a password. Ceph calls it a secret.
const PASSWORD_OPTIONS: [&str; 3] = ["password=", "pass=", "secret="];
/// SMB's password for the time of a change. A share has only one password.
const SECOND_PASSWORD_OPTIONS: [&str; 2] = ["password2=", "pass2="];
/// Options of /etc/fstab that are not meant for the kernel.
const OF_FSTAB: [&str; 6] = ["_netdev", "auto", "noauto", "nofail", "user", "users"];
/// The longest address, user name, password or list of options, in bytes. The kernel takes one page of options.
const MAX_TEXT: usize = 1024;
/// The versions of NFS that are tried in turn if the owner names none.
const NFS_VERSIONS: [&str; 4] = ["4.2", "4.1", "4.0", "3"];
/// Programs wait for a server that is away. The server checks the user's permissions, so the board lets every program through.
const SMB_DEFAULTS: [&str; 5] = [
    "hard",
    "iocharset=utf8",
    "noperm",
    "file_mode=0666",
    "dir_mode=0777",
];

/// The protocol of a share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ShareProtocol {
    /// NFS.
    Nfs,
    /// SMB, which Linux also calls CIFS.
    Smb,
    /// Another file system on a server, known only by Docker's volume options.
    #[default]
    #[serde(other)]
    Other,
}

/// The arguments of a share's mount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareSource {
    /// Docker's option `type`.
    pub kind: String,
    /// Docker's option `device`.
    pub device: String,
    /// Docker's option `o`, without the password.
    pub options: String,
    /// The password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<Hidden<String>>,
}

/// What an owner says of a share. In a change, whatever is absent stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareWish {
    /// `nas:/export` or `nfs://nas/export`; `//nas/share`, `\\nas\share` or `smb://nas/share`.
    pub address: Option<String>,
    /// The user of an SMB share; empty for a guest.
    pub user: Option<String>,
    /// That user's password.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub password: Option<Hidden<String>>,
    /// Mount options, such as `vers=3,ro`. They replace all earlier options.
    pub options: Option<String>,
}

/// Splits mount options at their commas. In a password, two commas stand for one, as the kernel has it.
pub fn split_mount_options(text: &str) -> Vec<String> {
    let (mut words, mut word) = (Vec::new(), String::new());
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        let is_text = letter != ',' || password_of(&word).is_some() && letters.next_if_eq(&',').is_some();
        if !is_text {
            words.push(std::mem::take(&mut word));
        } else if !(word.is_empty() && letter.is_whitespace()) {
            word.push(letter);
        }
    }
    words.push(word);

    for word in words.iter_mut().filter(|word| password_of(word).is_none()) {
        word.truncate(word.trim_end().len());
    }
    words.retain(|word| !word.is_empty());
    words
}

/// The reverse of [`split_mount_options`].
pub fn join_mount_options(words: &[String]) -> String {
    let escaped: Vec<String> = words.iter().map(|word| word.replace(',', ",,")).collect();
    escaped.join(",")
}

/// Mount options as users may read them.
pub fn conceal_mount_options(text: &str) -> String {
    let mut words = split_mount_options(text);
    if words.iter().all(|word| password_of(word).is_none()) {
        return text.to_owned();
    }
    for word in &mut words {
        if let Some(password) = password_of(word) {
            word.replace_range(word.len() - password.len().., CONCEALED_PASSWORD);
        }
    }
    words.join(",")
}

fn password_of(word: &str) -> Option<&str> {
    let mut keys = PASSWORD_OPTIONS.iter().chain(&SECOND_PASSWORD_OPTIONS);
    keys.find_map(|key| word.strip_prefix(key))
        .or_else(|| Some(login_of(word)?.1))
}

/// The parts of `user=anna%sesame`, an old form of mount.cifs.
fn login_of(word: &str) -> Option<(&str, &str)> {
    word.split_once('%')
        .filter(|_| ["user", "username"].contains(&key_of(word)))
}

fn key_of(word: &str) -> &str {
    word.split_once('=').map_or(word, |(key, _)| key)
}

impl ShareSource {
    /// The share that a volume's options name; none for a disk, a folder of the board, or memory.
    pub fn of_options(options: &Labels) -> Option<Self> {
        let value = |name: &str| options.get(name).cloned().unwrap_or_default();
        let mut source = Self {
            kind: value("type"),
            device: value("device"),
            options: value("o"),
            password: None,
        };
        let names_server = source.device.starts_with("//")
            || !source.device.starts_with('/') && source.device.contains(":/");
        if !names_server {
            return None;
        }

        let (mut passwords, mut others): (Vec<_>, Vec<_>) = source
            .words()
            .into_iter()
            .partition(|word| password_of(word).is_some());
        passwords.sort_by_key(|word| SECOND_PASSWORD_OPTIONS.iter().all(|key| !word.starts_with(key)));
        others.extend(
            passwords
                .iter()
                .filter_map(|word| Some(login_of(word)?.0.to_owned())),
        );

        if let Some(password) = passwords.last().and_then(|word| password_of(word)) {
            source.password = Some(Hidden::new(password.to_owned()));
            source.options = others.join(",");
        }
        Some(source)
    }

    /// Docker's volume options, without the password.
    pub fn public_options(&self) -> Labels {
        let all = [
            ("type", &self.kind),
            ("device", &self.device),
            ("o", &self.options),
        ];
        let set = all.into_iter().filter(|(_, value)| !value.is_empty());
        set.map(|(key, value)| (key.to_owned(), value.clone())).collect()
    }

    /// The same with the password.
    pub fn reveal_options(&self) -> Labels {
        let mut options = self.public_options();
        if let Some(password) = &self.password {
            let key = if self.kind == "ceph" { "secret" } else { "password" };
            let mut words = self.words();
            words.push(format!("{key}={}", password.reveal()));
            options.insert("o".to_owned(), join_mount_options(&words));
        }
        options
    }

    fn words(&self) -> Vec<String> {
        split_mount_options(&self.options)
    }

    /// The value of the last option that has one of these keys.
    fn option(&self, keys: &[&str]) -> Option<String> {
        let mut words = self.words().into_iter().rev();
        words.find_map(|word| {
            Some(
                word.split_once('=')
                    .filter(|(key, _)| keys.contains(key))?
                    .1
                    .to_owned(),
            )
        })
    }

    /// Its protocol.
    pub fn protocol(&self) -> ShareProtocol {
        match self.kind.as_str() {
            "nfs" | "nfs4" => ShareProtocol::Nfs,
            "cifs" | "smb3" => ShareProtocol::Smb,
            _ => ShareProtocol::Other,
        }
    }

    /// The server that the device names, which may be empty, and the path there.
    fn server_and_path(&self) -> (&str, &str) {
        let parts = match self.device.strip_prefix("//") {
            Some(rest) => rest.split_once('/'),
            None => self.device.split_once(":/"),
        };
        let (server, path) = parts.unwrap_or_default();
        (server.trim_matches(['[', ']']), path.trim_matches('/'))
    }

    /// The name or address of an NFS or SMB server.
    pub fn server(&self) -> Option<String> {
        let server = self
            .option(&["addr", "ip"])
            .unwrap_or_else(|| self.server_and_path().0.to_owned());
        (self.protocol() != ShareProtocol::Other && !server.is_empty()).then_some(server)
    }

    /// The server's TCP port; none if the share uses UDP.
    pub fn port(&self) -> Option<u16> {
        let is_udp = self
            .words()
            .iter()
            .any(|word| word == "udp" || word.starts_with("proto=udp"));
        let named = self
            .option(&["port"])
            .and_then(|port| port.parse().ok())
            .filter(|port| *port != 0);
        match self.protocol() {
            ShareProtocol::Nfs if !is_udp => named.or(Some(2049)),
            ShareProtocol::Smb => named.or(Some(445)),
            ShareProtocol::Nfs | ShareProtocol::Other => None,
        }
    }

    /// The user of an SMB share.
    pub fn user(&self) -> Option<String> {
        self.option(&["username", "user"]).filter(|user| !user.is_empty())
    }

    /// True if an option names a file of credentials, which only the program mount.cifs would read.
    pub fn has_credentials_file(&self) -> bool {
        self.option(&["credentials", "cred"]).is_some()
    }

    /// The version of the protocol, if an option names it.
    pub fn version(&self) -> Option<String> {
        self.option(&["vers", "nfsvers"])
    }

    /// Its server and path, as [`ShareWish::address`] takes them. Shares with the same address have the same files.
    pub fn address(&self) -> String {
        let (server, path) = (self.server().unwrap_or_default(), self.server_and_path().1);
        let server = if server.contains(':') {
            format!("[{server}]")
        } else {
            server
        };
        match self.protocol() {
            ShareProtocol::Nfs => format!("{server}:/{path}"),
            ShareProtocol::Smb => format!("//{server}/{path}"),
            ShareProtocol::Other => self.device.clone(),
        }
    }

    /// The sources to try in turn. Unlike mount.nfs, the kernel does not negotiate the version of NFS.
    pub fn candidates(&self) -> Vec<Self> {
        if self.kind != "nfs" || self.version().is_some() {
            return vec![self.clone()];
        }
        let with_version = |version: &str| {
            let mut source = self.clone();
            source.set_option("vers", Some(version));
            source.add_defaults();
            source
        };
        NFS_VERSIONS.map(with_version).into()
    }

    fn set_option(&mut self, key: &str, value: Option<&str>) {
        let mut words = self.words();
        words.retain(|word| key_of(word) != key);
        words.extend(value.map(|value| format!("{key}={value}")));
        self.options = words.join(",");
    }

    fn add_defaults(&mut self) {
        let defaults: &[&str] = match self.protocol() {
            ShareProtocol::Smb => &SMB_DEFAULTS,
            // Locks of version 3 need rpc.statd, which boards lack.
            ShareProtocol::Nfs if self.version().as_deref() == Some("3") => &["nolock", "mountproto=tcp"],
            ShareProtocol::Nfs | ShareProtocol::Other => &[],
        };
        let mut words = self.words();
        for default in defaults {
            let opposite = if *default == "hard" {
                "soft"
            } else {
                default.trim_start_matches("no")
            };
            if words
                .iter()
                .all(|word| key_of(word) != key_of(default) && word != opposite)
            {
                words.push((*default).to_owned());
            }
        }
        self.options = words.join(",");
    }
}

impl ShareWish {
    /// The source that the wish asks for: a new one, or a change of `before`.
    ///
    /// # Errors
    /// What is wrong with the wish.
    pub fn apply(&self, before: Option<&ShareSource>) -> Result<ShareSource, String> {
        let password = self.password.as_ref().map(Hidden::reveal);
        for text in [
            self.address.as_ref(),
            self.user.as_ref(),
            self.options.as_ref(),
            password,
        ]
        .into_iter()
        .flatten()
        {
            if text.len() > MAX_TEXT || text.contains(char::is_control) {
                return Err(format!(
                    "a share's address, user, password and options have at most {MAX_TEXT} bytes each, and no control characters"
                ));
            }
        }

        if self.user.as_ref().is_some_and(|user| user.contains('%')) {
            return Err("a user's name can't have a %: give the password by itself".to_owned());
        }

        let mut source = before.cloned().unwrap_or_default();
        let (mut server, mut user) = (source.server(), source.user());
        let mut port = None;
        if let Some(address) = self.address.as_deref().or(before.is_none().then_some("")) {
            let address = Address::parse(address.trim())?;
            if address.protocol != source.protocol() {
                let kind = if address.protocol == ShareProtocol::Nfs {
                    "nfs"
                } else {
                    "cifs"
                };
                (source, user) = (
                    ShareSource {
                        kind: kind.to_owned(),
                        ..ShareSource::default()
                    },
                    None,
                );
            }
            (source.device, server, port) = (address.device(), Some(address.server), address.port);
        }

        if let Some(options) = &self.options {
            let mut words = split_mount_options(options);
            words.retain(|word| !OF_FSTAB.contains(&word.as_str()) && !word.starts_with("x-"));
            if words
                .iter()
                .any(|word| password_of(word).is_some() || key_of(word) == "credentials")
            {
                return Err("the options can't have the password or a file of credentials: give the user and the password by themselves".to_owned());
            }
            source.options = words.join(",");
            user = source.user().or(user);
        }
        if source.protocol() == ShareProtocol::Other {
            source.password = self.password.clone().or(source.password);
            return Ok(source);
        }

        source.set_option("ip", None);
        source.set_option("addr", server.as_deref());
        if let Some(port) = port {
            source.set_option("port", Some(&port.to_string()));
        }
        self.set_login(&mut source, user)?;
        source.add_defaults();
        Ok(source)
    }

    fn set_login(&self, source: &mut ShareSource, before: Option<String>) -> Result<(), String> {
        let user = self.user.clone().or(before).filter(|user| !user.is_empty());
        let password = self
            .password
            .clone()
            .filter(|password| !password.reveal().is_empty());
        if source.protocol() == ShareProtocol::Nfs {
            if user.is_some() || password.is_some() {
                return Err(
                    "NFS has no user and no password: the server admits the boards by their addresses"
                        .to_owned(),
                );
            }
            return Ok(());
        }

        let mut words = source.words();
        words.retain(|word| !["username", "user", "guest"].contains(&key_of(word)));
        source.options = words.join(",");
        let Some(user) = user else {
            if password.is_some() {
                return Err("a password needs a user".to_owned());
            }
            // The kernel wants a user, and ignores the option `guest` of mount.cifs.
            source.set_option("username", Some("guest"));
            source.password = None;
            return Ok(());
        };
        if user.contains(',') {
            return Err("a user's name has no comma".to_owned());
        }

        let (domain, name) = user
            .split_once('\\')
            .map_or((None, &*user), |(domain, name)| (Some(domain), name));
        source.set_option("username", Some(name));
        if domain.is_some() {
            source.set_option("domain", domain);
        }
        if self.password.is_some() {
            source.password = password;
        }
        Ok(())
    }
}

/// An address, as a NAS's pages and file managers show it.
struct Address {
    protocol: ShareProtocol,
    server: String,
    port: Option<u16>,
    path: String,
}

impl Address {
    fn parse(text: &str) -> Result<Self, String> {
        if text.split('/').take(3).any(|part| part.contains('@')) {
            return Err("a share's address has no user and no password: give them by themselves".to_owned());
        }
        let invalid = || {
            format!("invalid address {text:?}: expected nas:/volume1/films for NFS, or //nas/films for SMB")
        };

        let slashed = if text.starts_with("\\\\") {
            text.replace('\\', "/")
        } else {
            text.to_owned()
        };
        let (protocol, rest) = match slashed.split_once("//") {
            Some(("nfs:", rest)) => (
                ShareProtocol::Nfs,
                percent_decode_str(rest).decode_utf8_lossy().into_owned(),
            ),
            Some(("smb:" | "cifs:", rest)) => (
                ShareProtocol::Smb,
                percent_decode_str(rest).decode_utf8_lossy().into_owned(),
            ),
            Some(("", rest)) => (ShareProtocol::Smb, rest.to_owned()),
            None if slashed.contains(":/") => (ShareProtocol::Nfs, slashed),
            _ => return Err(invalid()),
        };

        let (authority, path) = rest.split_once('/').ok_or_else(invalid)?;
        let (server, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((server, "")) => (server, None),
            Some((server, port)) => (server, Some(port.parse().map_err(|_| invalid())?)),
            None => (authority, None),
        };
        let (server, path) = (server.trim_matches(['[', ']']), path.trim_matches('/'));
        let is_name = !server.is_empty()
            && server
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "-_.:".contains(letter));
        if !is_name || path.contains(char::is_control) || protocol == ShareProtocol::Smb && path.is_empty() {
            return Err(invalid());
        }
        Ok(Self {
            protocol,
            server: server.to_owned(),
            port,
            path: path.to_owned(),
        })
    }

    fn device(&self) -> String {
        match self.protocol {
            ShareProtocol::Smb => format!("//{}/{}", self.server, self.path),
            ShareProtocol::Nfs | ShareProtocol::Other => format!(":/{}", self.path),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_form_of_a_password_stays_in_the_options() {
        for given in [
            "user=anna%sesame",
            "user=anna,password=sesame,password2=other",
            "user=anna,pass2=other,pass=sesame",
        ] {
            let options = [("type", "cifs"), ("device", "//nas/films"), ("o", given)];
            let source = ShareSource::of_options(
                &options
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .into(),
            )
            .unwrap();
            assert_eq!(
                (
                    source.options.as_str(),
                    source.password.unwrap().reveal().as_str()
                ),
                ("user=anna", "sesame")
            );

            let shown = conceal_mount_options(given);
            assert!(!shown.contains("sesame") && !shown.contains("other"), "{shown}");
        }
    }

    fn of(kind: &str, device: &str, options: &str) -> Option<ShareSource> {
        let all = [("type", kind), ("device", device), ("o", options)];
        ShareSource::of_options(&all.map(|(key, value)| (key.to_owned(), value.to_owned())).into())
    }

    fn at(address: &str) -> ShareWish {
        ShareWish {
            address: Some(address.to_owned()),
            ..ShareWish::default()
        }
    }

    #[test]
    fn only_files_on_a_server_are_a_share() {
        assert_eq!(
            of("nfs", ":/films", "addr=nas,rw").unwrap().address(),
            "nas:/films"
        );
        assert_eq!(of("nfs4", "nas:/films/", "").unwrap().address(), "nas:/films");
        assert_eq!(
            of("cifs", "//nas/my films", "").unwrap().address(),
            "//nas/my films"
        );
        assert_eq!(of("tmpfs", "tmpfs", "size=1m"), None);
        assert_eq!(of("none", "/mnt/a:/b", "bind"), None);
    }

    #[test]
    fn a_password_is_kept_apart_with_its_commas_and_spaces() {
        let options = "username=me, password=,,a,,b ,vers=3.0";
        let source = of("cifs", "//nas/films", options).unwrap();
        assert_eq!(source.password.as_ref().unwrap().reveal(), ",a,b ");
        assert_eq!(source.public_options()["o"], "username=me,vers=3.0");
        assert_eq!(
            source.reveal_options()["o"],
            "username=me,vers=3.0,password=,,a,,b "
        );
        assert_eq!(ShareSource::of_options(&source.reveal_options()), Some(source));
        assert_eq!(
            conceal_mount_options(options),
            "username=me,password=********,vers=3.0"
        );
    }

    #[test]
    fn addresses_are_read_as_people_copy_them() {
        for (typed, address, port) in [
            ("nas.local:/volume1/films", "nas.local:/volume1/films", 2049),
            ("nfs://nas:2050/films/", "nas:/films", 2050),
            ("[fd00::7]:/", "[fd00::7]:/", 2049),
            (r"\\nas\my films\old", "//nas/my films/old", 445),
            (" smb://nas/my%20films ", "//nas/my films", 445),
        ] {
            let source = at(typed).apply(None).unwrap();
            assert_eq!((source.address().as_str(), source.port()), (address, Some(port)));
        }
        for wrong in [
            "",
            "nas",
            "/mnt/nas",
            "//nas",
            "//nas/",
            "https://nas/x",
            "smb://me:pw@nas/x",
            "a,b:/x",
            "smb://nas/a%0Ab",
        ] {
            let error = at(wrong).apply(None).unwrap_err();
            assert!(
                error.contains("address") && !error.contains("pw@"),
                "{wrong}: {error}"
            );
        }
    }

    #[test]
    fn a_change_keeps_what_it_does_not_name() {
        let before = of("cifs", "//old/films", "addr=10.0.0.7,user=me,password=pw,soft").unwrap();
        let moved = at("//new/films").apply(Some(&before)).unwrap();
        assert_eq!(
            (moved.address().as_str(), moved.user().as_deref()),
            ("//new/films", Some("me"))
        );
        assert_eq!(moved.password, before.password);
        assert!(moved.options.contains("soft") && !moved.options.contains("hard"));

        let as_nfs = at("new:/films").apply(Some(&before)).unwrap();
        assert_eq!((as_nfs.options.as_str(), &as_nfs.password), ("addr=new", &None));
        let candidates = as_nfs.candidates();
        assert_eq!(candidates[0].options, "addr=new,vers=4.2");
        assert_eq!(candidates[3].options, "addr=new,vers=3,nolock,mountproto=tcp");
        assert_eq!(candidates[3].candidates().len(), 1);
    }
}
