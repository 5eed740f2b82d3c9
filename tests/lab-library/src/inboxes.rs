//! Real receivers of alerts on the switch: ntfy, and the mail server Mailpit. Both demand TLS and a login of senders.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::{
    Lab, ask::TIMEOUT, call, cgroups::Group, net::SWITCH, packages::program, sandbox::Sandbox, tail, wait_for,
};

/// The user of both servers.
pub const USER: &str = "ali";
/// That user's password.
pub const PASSWORD: &str = "sesame";
/// [`PASSWORD`] as ntfy keeps it (bcrypt).
const HASH: &str = "$2a$10$/Vk5LLv4ei9T3Vl0uoMbruYeVr51EaplwSmGiGXppmO1SAxLtswce";
const CERTIFICATES: &str = include_str!("../programs/certificates.sh");
const NTFY: u16 = 8090;
const NTFY_TLS: u16 = 8091;
const SMTP: u16 = 587;
const MAILPIT_API: u16 = 8025;

/// A message that has arrived.
#[derive(Clone, Debug)]
pub struct Message {
    /// Its title or subject.
    pub title: String,
    /// Its body.
    pub text: String,
}

/// Both servers. They end with the lab.
#[derive(Debug)]
pub struct Inboxes<'a> {
    lab: &'a Lab,
    folder: PathBuf,
}

impl<'a> Inboxes<'a> {
    /// Starts the servers.
    ///
    /// # Errors
    /// When a server can't be installed, or doesn't answer; with the end of the log.
    pub fn start(lab: &'a Lab) -> Result<Self> {
        let [ntfy, mailpit] = ["ntfy", "mailpit"].map(|name| program(name, &format!("conda install {name}")));
        let name = lab.name();
        let folder = name.dir().join("inboxes");
        fs::create_dir(&folder)?;
        let path = folder.to_string_lossy();
        call(
            "sh",
            &["-c", CERTIFICATES, "certificates", &path, &SWITCH.to_string()],
        )?;
        fs::write(folder.join("logins"), format!("{USER}:{PASSWORD}\n"))?;
        let sandbox = Sandbox {
            netns: name.switch(),
            hostname: None,
            group: Group::new(name, "inboxes")?,
            keeper: PathBuf::new(),
            log: name.logs().join("inboxes.log"),
            card: None,
        };
        sandbox.group.create()?;
        let start = |settings: &str, program: &Path, options: &str| {
            let (chdir, program) = (format!("--chdir={path}"), program.to_string_lossy());
            let mut words = vec![chdir.as_str()];
            words.extend(settings.split_whitespace());
            words.push(&program);
            words.extend(options.split_whitespace());
            sandbox.start(Path::new("env"), &words)
        };
        start(
            &format!(
                "NTFY_AUTH_FILE=ntfy.db NTFY_AUTH_DEFAULT_ACCESS=read-only NTFY_AUTH_USERS={USER}:{HASH}:admin NTFY_AUTH_ACCESS=*:open-*:rw"
            ),
            &ntfy?,
            &format!(
                "serve --listen-http {SWITCH}:{NTFY} --listen-https {SWITCH}:{NTFY_TLS} --key-file server.key --cert-file server.pem \
                 --message-size-limit 64k --visitor-request-limit-exempt-hosts {SWITCH}/24"
            ),
        )?;
        start(
            "",
            &mailpit?,
            &format!(
                "--disable-version-check --smtp-disable-rdns --database mail.db --listen {SWITCH}:{MAILPIT_API} --smtp {SWITCH}:{SMTP} \
                 --smtp-auth-file logins --smtp-tls-cert server.pem --smtp-tls-key server.key --smtp-require-starttls"
            ),
        )?;
        let inboxes = Self { lab, folder };
        let ready = wait_for("ntfy and Mailpit", TIMEOUT, || {
            inboxes.topic("any").and_then(|_| inboxes.mails()).map(Some)
        });
        ready.with_context(|| tail(&sandbox.log, 25))?;
        Ok(inboxes)
    }

    /// The authority of the servers' certificate.
    pub fn authority(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// The URL of a topic, with TLS. Publishing needs the login.
    pub fn topic_url(&self, topic: &str) -> String {
        format!("https://{SWITCH}:{NTFY_TLS}/{topic}")
    }

    /// The URL of the topic `open-NAME`, which takes any request without TLS or a login.
    pub fn open_url(&self, name: &str) -> String {
        format!("http://{SWITCH}:{NTFY}/open-{name}")
    }

    /// The URL of the mail server.
    pub fn mail_url(&self) -> String {
        format!("smtp://{SWITCH}:{SMTP}")
    }

    fn get(&self, port: u16, path: &str) -> Result<String> {
        Ok(self.lab.get(SocketAddr::from((SWITCH, port)), path)?.ok()?.body)
    }

    /// The messages of a topic.
    ///
    /// # Errors
    /// When ntfy doesn't answer.
    pub fn topic(&self, topic: &str) -> Result<Vec<Message>> {
        let lines = self.get(NTFY, &format!("/{topic}/json?poll=1"))?;
        let messages = lines.lines().map(|line| message(line, "title", "message"));
        messages.collect()
    }

    /// All mails.
    ///
    /// # Errors
    /// When Mailpit doesn't answer.
    pub fn mails(&self) -> Result<Vec<Message>> {
        let list: Value = serde_json::from_str(&self.get(MAILPIT_API, "/api/v1/messages?limit=1000")?)?;
        let listed = list["messages"].as_array().into_iter().flatten();
        let mails = listed.filter_map(|mail| mail["ID"].as_str()).map(|id| {
            let mail = self.get(MAILPIT_API, &format!("/api/v1/message/{id}"))?;
            message(&mail, "Subject", "Text")
        });
        mails.collect()
    }

    /// Makes the servers unreachable for the boards, or reachable again.
    ///
    /// # Errors
    /// When the packet filter can't be set.
    pub fn set_reachable(&self, is_reachable: bool) -> Result<()> {
        let rules = match is_reachable {
            true => "delete table inet inboxes".to_owned(),
            false => format!(
                "table inet inboxes {{ chain input {{ type filter hook input priority 0; \
                 iifname br0 tcp dport {{ {NTFY}, {NTFY_TLS}, {SMTP} }} reject with tcp reset; }}; }}"
            ),
        };
        self.lab.on_switch(move || call("nft", &[rules]).map(drop))
    }
}

fn message(json: &str, title: &str, text: &str) -> Result<Message> {
    let json: Value = serde_json::from_str(json)?;
    let [title, text] = [title, text].map(|field| json[field].as_str().unwrap_or_default().to_owned());
    Ok(Message { title, text })
}
