//! Debian's ZooKeeper. Its shell starts a JVM, so keys are read with the server's four-letter commands.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    io::{Read, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Result;

use super::{Access, Product, SECRET, Site, USER};
use crate::{
    ask::{contains, words},
    net::{self, SWITCH},
    run_with, setup,
};

const PLAIN: u16 = 2181;
const TLS: u16 = 2281;
/// The package `zookeeper` adds only a service and scripts to these, and depends on a desktop's JRE.
const PACKAGES: &str = "libzookeeper-java libcommons-cli-java libcommons-io-java libdropwizard-metrics-java libnetty-java \
                        libslf4j-java libsnappy-java";
const JARS: &str = "zookeeper zookeeper-jute commons-cli commons-io metrics-core slf4j-api slf4j-simple snappy-java netty-buffer \
                    netty-codec netty-common netty-handler netty-resolver netty-transport netty-transport-native-epoll \
                    netty-transport-native-unix-common";
/// For a short life with little work.
const JVM: &str = "-Xmx64m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Dzookeeper.jmx.log4j.disable=true \
                   -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -classpath";

#[derive(Debug)]
pub(super) struct ZooKeeper {
    /// The JVM's arguments, up to the main class.
    jvm: Vec<OsString>,
}

impl ZooKeeper {
    pub fn fetch() -> Result<Self> {
        let root = setup::unpacked("zookeeper", &words(PACKAGES), "usr/share/java/zookeeper.jar")?;
        let jars = words(JARS)
            .into_iter()
            .map(|jar| root.join(format!("usr/share/java/{jar}.jar")));
        let mut jvm: Vec<OsString> = words(JVM).into_iter().map(Into::into).collect();
        jvm.push(std::env::join_paths(jars)?);
        Ok(Self { jvm })
    }
}

fn four_letters(site: &Site, command: &str) -> Result<String> {
    let mut stream = net::connect(&site.lab.switch(), (SWITCH, PLAIN).into(), Duration::from_secs(5))?;
    stream.write_all(command.as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

impl Product for ZooKeeper {
    fn ports(&self) -> (u16, u16) {
        (PLAIN, TLS)
    }

    fn configure(&self, site: &Site, _: Access) -> Result<(PathBuf, Vec<OsString>)> {
        let folder = site.folder.display();
        // Only the server with Netty has TLS.
        let config = format!(
            "dataDir={folder}/data\n\
             clientPortAddress={SWITCH}\n\
             clientPort={PLAIN}\n\
             secureClientPortAddress={SWITCH}\n\
             secureClientPort={TLS}\n\
             serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n\
             ssl.keyStore.location={folder}/server-with-key.pem\n\
             ssl.trustStore.location={folder}/ca.pem\n\
             maxSessionTimeout=600000\n\
             admin.enableServer=false\n\
             4lw.commands.whitelist=srvr,dump\n\
             forceSync=no\n\
             preAllocSize=64\n"
        );
        let file = site.file("zoo.cfg");
        fs::write(&file, config)?;
        let mut arguments = self.jvm.clone();
        arguments.push("org.apache.zookeeper.server.ZooKeeperServerMain".into());
        arguments.push(file.into());
        Ok(("java".into(), arguments))
    }

    fn probe(&self, site: &Site) -> Result<()> {
        contains(&four_letters(site, "srvr")?, "Mode: standalone")?;
        // The TLS port opens after the plain port.
        net::connect(&site.lab.switch(), (SWITCH, TLS).into(), Duration::from_secs(5)).map(drop)
    }

    fn protect(&self, _: &Site) -> Result<()> {
        Ok(())
    }

    fn keys(&self, site: &Site) -> Result<BTreeSet<String>> {
        let dump = four_letters(site, "dump")?;
        contains(&dump, "Sessions with Ephemerals")?;
        let paths = dump.lines().filter_map(|line| line.strip_prefix("\t/"));
        Ok(paths.map(str::to_owned).collect())
    }

    fn put(&self, site: &Site, folder: &str, entries: &[&str]) -> Result<()> {
        let mut lines = vec![format!("addauth digest {USER}:{SECRET}")];
        lines.extend(
            entries
                .iter()
                .map(|entry| format!("create /{folder}/{entry} {entry}")),
        );
        let script = site.file("commands");
        fs::write(&script, lines.join("\n") + "\n")?;
        let mut shell = site.command(Path::new("java"));
        shell.args(&self.jvm).arg("org.apache.zookeeper.ZooKeeperMain");
        shell.args(["-server", &format!("{SWITCH}:{PLAIN}")]);
        run_with(&mut shell, fs::File::open(script)?.into())
            .ok()
            .map(drop)
    }
}
