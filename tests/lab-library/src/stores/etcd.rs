//! Debian's etcd, with `etcdctl` as its client.

use std::{collections::BTreeSet, ffi::OsString, path::PathBuf};

use anyhow::Result;

use super::{ADMIN_SECRET, Access, PREFIX, Product, SECRET, Site, USER};
use crate::{ask::words, net::SWITCH, run, setup};

const PLAIN: u16 = 2379;
const TLS: u16 = 2479;

#[derive(Debug)]
pub(super) struct Etcd {
    programs: PathBuf,
}

impl Etcd {
    pub fn fetch() -> Result<Self> {
        let root = setup::unpacked("etcd", &["etcd-server", "etcd-client"], "usr/bin/etcd")?;
        Ok(Self {
            programs: root.join("usr/bin"),
        })
    }

    /// `etcdctl` ignores the user while authentication is disabled.
    fn ask(&self, site: &Site, arguments: &[&str]) -> Result<String> {
        let options = format!(
            "--endpoints={SWITCH}:{PLAIN} --user=root:{ADMIN_SECRET} --dial-timeout=20s --command-timeout=20s"
        );
        let mut command = site.command(&self.programs.join("etcdctl"));
        run(command.args(words(&options)).args(arguments)).ok()
    }
}

impl Product for Etcd {
    fn ports(&self) -> (u16, u16) {
        (PLAIN, TLS)
    }

    fn configure(&self, site: &Site, _: Access) -> Result<(PathBuf, Vec<OsString>)> {
        let options = format!(
            "--listen-client-urls=http://{SWITCH}:{PLAIN},https://{SWITCH}:{TLS} --advertise-client-urls=http://{SWITCH}:{PLAIN} \
             --client-cert-auth --enable-grpc-gateway=false --unsafe-no-fsync --bcrypt-cost=4"
        );
        let mut arguments: Vec<OsString> = words(&options).into_iter().map(Into::into).collect();
        for (option, file) in [
            ("--data-dir=", "data"),
            ("--cert-file=", "server.pem"),
            ("--key-file=", "server.key"),
            ("--trusted-ca-file=", "ca.pem"),
            // Tokens that expire during a test: the default kind lasts as long as it is used.
            (
                "--auth-token=jwt,sign-method=HS256,ttl=10s,priv-key=",
                "server.key",
            ),
        ] {
            let mut argument = OsString::from(option);
            argument.push(site.file(file));
            arguments.push(argument);
        }
        Ok((self.programs.join("etcd"), arguments))
    }

    fn probe(&self, site: &Site) -> Result<()> {
        self.keys(site).map(drop)
    }

    fn protect(&self, site: &Site) -> Result<()> {
        let steps = [
            format!("user add root:{ADMIN_SECRET}"),
            "user grant-role root root".to_owned(),
            format!("user add {USER}:{SECRET}"),
            format!("role add {USER}"),
            format!("role grant-permission {USER} readwrite {PREFIX}/ --prefix"),
            format!("user grant-role {USER} {USER}"),
            "auth enable".to_owned(),
        ];
        steps
            .iter()
            .try_for_each(|step| self.ask(site, &words(step)).map(drop))
    }

    fn keys(&self, site: &Site) -> Result<BTreeSet<String>> {
        let listed = self.ask(site, &["get", "--prefix", "--keys-only", ""])?;
        Ok(listed
            .lines()
            .filter(|key| !key.is_empty())
            .map(str::to_owned)
            .collect())
    }

    fn put(&self, site: &Site, folder: &str, entries: &[&str]) -> Result<()> {
        for entry in entries {
            self.ask(site, &["put", &format!("{folder}/{entry}"), entry])?;
        }
        Ok(())
    }
}
