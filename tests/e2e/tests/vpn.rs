//! Devices, with `wg-quick` and the generated file, behind a router whose LAN has the home's subnet.
//!
//! ```text
//!   phone 10.9.0.200 ── café's router 203.0.113.2 ── 203.0.113.1 switch 10.9.0.1 ── floating address 10.9.0.50
//! ```

use crate::outside::FLOATING;
use crate::routes::on_switch;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, manager_and_worker, settled, words};
use lab::{Board, Lab, Stopwatch, call};
use std::fs;
use std::path::{Path, PathBuf};

/// The bytes of each download whose speed is measured.
const SAMPLE: usize = 10_000_000;
/// A machine on the home's LAN that is no board.
const NAS: &str = "10.9.0.99";

/// The namespaces of the phone and of its router, and the phone's files.
struct Phone {
    name: String,
    folder: PathBuf,
}

impl Phone {
    fn away_from(lab: &Lab) -> Result<Self> {
        let name = format!("{}-phone", lab.name());
        let phone = Self {
            folder: Path::new("/etc/netns").join(&name),
            name,
        };
        fs::create_dir_all(&phone.folder)?;
        let switch = lab.switch();
        let switch = switch.file_name().context("no namespace")?.to_string_lossy();
        call(
            "sh",
            &[
                "-ec",
                include_str!("../programs/away.sh"),
                "away",
                &phone.name,
                &switch,
                FLOATING,
                NAS,
            ],
        )?;
        Ok(phone)
    }

    /// Runs a line of shell. wg-quick gives the file's name server to `resolvconf`, which stands for the phone's system here.
    fn sh(&self, line: &str) -> Result<String> {
        let resolvconf =
            "resolvconf() { if [ \"$1\" = -a ]; then cat >/etc/resolv.conf; fi; }; export -f resolvconf";
        call(
            "ip",
            &[
                "netns",
                "exec",
                &self.name,
                "bash",
                "-ec",
                &format!("{resolvconf}; cd /var/tmp; {line}"),
            ],
        )
    }

    fn connect(&self, file: &str) -> Result<String> {
        fs::write("/var/tmp/home.conf", file)?;
        self.sh("ip link del home 2>/dev/null || :; wg-quick up ./home.conf 2>&1")
    }

    fn curl(&self, arguments: &str) -> Result<String> {
        self.sh(&format!(
            "RES_OPTIONS='timeout:1 attempts:1' curl -qsSf --noproxy '*' --cacert authority.pem {arguments}"
        ))
    }

    fn opens_the_app(&self, lab: &Lab) -> Result<()> {
        lab.wait_for("the app", TIMEOUT, || {
            contains(
                &self.curl("--connect-timeout 2 -m 10 https://photos.internal/forwarded")?,
                "172.29.83.",
            )
            .map(Some)
        })
    }

    fn reaches(&self, address: &str) -> bool {
        self.sh(&format!("busybox ping -c 1 -W 3 {address}")).is_ok()
    }
}

impl Drop for Phone {
    fn drop(&mut self) {
        for name in [self.name.clone(), format!("{}-router", self.name)] {
            let _ = call("ip", &["netns", "del", &name]);
        }
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[test]
#[ignore = "needs a machine with WireGuard: tests/vm/run vpn"]
fn on_machines_a_device_reaches_its_apps_until_it_is_revoked() -> Result<()> {
    let lab = &Lab::up("vpn", 2)?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let run = |line: &str| bramble(manager, &words(line)).ok();
    run(&format!("address set {FLOATING}"))?;
    let on_worker = format!("--constraint node.hostname=={}", worker.name());
    docker(
        manager,
        &format!(
            "service create -d --name photos {on_worker} -p 8080:80 -p published=8081,target=80,mode=host -l bramble.route=photos:80 whoami"
        ),
    )?;
    settled(lab, manager, "photos", 1)?;
    let phone = Phone::away_from(lab)?;
    let file = run("device add phone --public-name 203.0.113.1")?;
    let laptop = run("device add laptop --lan")?;
    fs::write("/var/tmp/authority.pem", run("https authority")?)?;

    lab.part("a device with the LAN", || {
        phone.connect(&laptop)?;
        phone.opens_the_app(lab)?;
        ensure!(phone.reaches(NAS), "the LAN is out of reach");
        Ok(())
    })?;
    lab.part("a device with only the apps", || {
        // Its owner has edited the file.
        phone.connect(&file.replace("AllowedIPs = ", &format!("AllowedIPs = {NAS}/32, ")))?;
        phone.opens_the_app(lab)?;
        ensure!(!phone.reaches(NAS), "the device reaches the LAN");
        ensure!(
            phone
                .sh("timeout 10 bash -c '</dev/tcp/172.29.83.1/2377'")
                .is_err(),
            "the device reaches the cluster's own port"
        );
        for url in [
            "photos.internal:8080",
            "photos.internal:8081",
            &format!("{}.internal:2378", lab.name()),
        ] {
            phone.curl(&format!("-m 60 {url}"))?;
        }
        let listed = run("device")?;
        ensure!(!listed.contains("never"), "{listed}");
        Ok(())
    })?;
    lab.part("an upload", || upload(&phone))?;
    lab.part("beside plain WireGuard", || compare(lab, &phone, holder(lab)?))?;
    lab.part("a revocation", || {
        run("device revoke phone")?;
        let key = phone.sh("wg show home public-key")?;
        is_gone(lab, key.trim(), "wg show all peers")?;
        ensure!(!phone.reaches("172.29.83.1"), "the device is still served");
        phone.connect(&laptop)?;
        phone.opens_the_app(lab)?;
        run("device revoke laptop")?;
        is_gone(lab, "bramble-vpn", "ip link")?;
        is_gone(lab, "bramble_gateway", "nft list tables")
    })?;
    lab.part("the holder, which is the only manager, loses power", || {
        phone.connect(&run("device add tablet")?)?;
        phone.opens_the_app(lab)?;
        let (lost, began) = (holder(lab)?, Stopwatch::now());
        lost.power_off()?;
        phone.opens_the_app(lab)?;
        println!("served again after {:.1} s", began.seconds());
        Ok(())
    })
}

fn holder(lab: &Lab) -> Result<&Board> {
    let holds = |board: &&Board| {
        board
            .sh(&["ip", "address"])
            .ok()
            .is_ok_and(|all| all.contains(FLOATING))
    };
    lab.boards()
        .iter()
        .find(holds)
        .context("no board holds the address")
}

/// Waits until a command shows a text on no board.
fn is_gone(lab: &Lab, text: &str, command: &str) -> Result<()> {
    lab.boards().iter().try_for_each(|board| {
        lab.wait_for(&format!("the end of {text}"), TIMEOUT, || {
            Ok((!board.sh(&words(command)).ok()?.contains(text)).then_some(()))
        })
    })
}

fn upload(phone: &Phone) -> Result<()> {
    let (size, began) = (
        std::env::var("VPN_UPLOAD").unwrap_or_else(|_| "1000000000".to_owned()),
        Stopwatch::now(),
    );
    phone.sh(&format!("truncate -s {size} upload"))?;
    let received = phone.curl("-m 1500 -H Expect: -T upload https://photos.internal/count")?;
    ensure!(received == size, "{received} of {size} bytes arrived");
    println!("uploaded {size} bytes in {:.0} s", began.seconds());
    Ok(())
}

/// Downloads from one published port in turns: through the VPN, and through a link that `wg` has set up on the same board.
fn compare(lab: &Lab, phone: &Phone, holder: &Board) -> Result<()> {
    let link = |own: u8, other: u8| {
        format!(
            "ip link add plain type wireguard; ip address add 192.168.99.{own}/24 dev plain; ip link set plain up; \
             wg set plain listen-port 51821 private-key /var/tmp/key{own} peer $(wg pubkey </var/tmp/key{other}) allowed-ips 192.168.99.{other}"
        )
    };
    phone.sh(&format!(
        "umask 077; wg genkey >key1; wg genkey >key2; {} endpoint 203.0.113.1:51821",
        link(2, 1)
    ))?;
    holder.sh(&["sh", "-ec", &link(1, 2)]).ok()?;
    on_switch(
        lab,
        &[
            "nft",
            &format!("add rule ip home forwarded udp dport 51821 dnat to {FLOATING}"),
        ],
    )?;
    for _ in 0..5 {
        let speed = |host| {
            phone.curl(&format!(
                "-m 300 -o /dev/null -w '%{{speed_download}}' {host}:8080/bytes/{SAMPLE}"
            ))
        };
        println!(
            "bytes a second: VPN {}, plain WireGuard {}",
            speed("172.29.83.1")?,
            speed("192.168.99.1")?
        );
    }
    holder.sh(&words("ip link del plain")).ok().map(drop)
}
