//! Access from outside, as far as it needs no WireGuard: names for the LAN, a tunnel, the sign-in, dynamic DNS, the doctor, and the page.
//! `vpn` has the devices' connections.

mod names;

use crate::routes::on_switch;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, settled, until, words};
use lab::acme::{KEY, KEY_NAME, Servers};
use lab::{Board, Lab};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

pub const FLOATING: &str = "10.9.0.50";
/// A client on the internet.
const STRANGER: &str = "203.0.113.9";
/// The address at which the internet sees the home.
const HOME: &str = "203.0.113.7";
const PUBLIC_NAME: &str = "vpn.home.example.test";

/// A program on the switch, which ends when this is dropped.
struct Server(Child);

impl Server {
    fn start(lab: &Lab, command: &[&str]) -> Result<Self> {
        let mut nsenter = Command::new("nsenter");
        nsenter
            .arg(format!("--net={}", lab.switch().display()))
            .args(command);
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(lab.name().logs().join("outside.log"))?;
        Ok(Self(
            nsenter
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log)
                .spawn()?,
        ))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

struct Home<'a> {
    lab: &'a Lab,
    board: &'a Board,
    servers: Servers,
}

#[test]
fn apps_are_reached_from_outside_without_being_open_to_everybody() -> Result<()> {
    let lab = &Lab::up("outside", 2)?;
    let (board, servers) = (lab.board(1), Servers::start(lab, &["nas"], 3600)?);
    let home = Home { lab, board, servers };
    home.run(&format!("address set {FLOATING}"))?;
    for labels in [
        "photos -l bramble.route=photos",
        "blog -l bramble.route=blog.example.test -l bramble.reach=internet",
    ] {
        docker(
            board,
            &format!("service create -d --hostname {{{{.Service.Name}}}} --name {labels} whoami"),
        )?;
    }
    settled(lab, board, "photos", 1)?;
    settled(lab, board, "blog", 1)?;
    on_switch(lab, &["ip", "addr", "add", STRANGER, "dev", "lo"])?;
    let caddy = home.caddy("switch", &format!("{FLOATING}:80"))?;
    let _caddy = Server::start(lab, &words(&caddy))?;
    lab.part("names for the LAN", || home.names())?;
    lab.part("a proxy that is named", || home.named_proxy())?;
    lab.part("a tunnel", || home.tunnel())?;
    lab.part("a device on the page", || home.device_on_the_page())?;
    lab.part("the sign-in", || home.sign_in())?;
    lab.part("a port beside the sign-in", || home.port_beside_the_sign_in())?;
    lab.part("the role deploy", || home.deploy_opens_nothing())?;
    lab.part("dynamic DNS", || home.dynamic_dns())?;
    lab.part("the DNS of a device", || home.dns_of_devices())?;
    lab.part("the doctor", || home.doctor())
}

impl Home<'_> {
    fn run(&self, line: &str) -> Result<String> {
        bramble(self.board, &words(line)).ok()
    }

    /// Waits until a command on the switch prints a text.
    fn prints(&self, line: &str, text: &str) -> Result<()> {
        self.lab.wait_for(&format!("{text} from {line}"), TIMEOUT, || {
            contains(&on_switch(self.lab, &words(line))?, text).map(Some)
        })
    }

    /// The command of a Caddy that passes port 8080 on to `target` as a tunnel does, and tells the home's address at port 8081.
    fn caddy(&self, name: &str, target: &str) -> Result<String> {
        let (program, file) = (
            lab::packages::program("caddy", "apt-get install caddy")?,
            self.servers.file(name),
        );
        let options = "{\nadmin off\npersist_config off\nauto_https off\n}";
        let tunnel =
            format!(":8080 {{\nreverse_proxy {target} {{\nheader_up X-Forwarded-Proto https\n}}\n}}");
        fs::write(
            &file,
            format!("{options}\n{tunnel}\n:8081 {{\nrespond {HOME}\n}}\n"),
        )?;
        let data = self.servers.file("caddy");
        Ok(format!(
            "env XDG_DATA_HOME={} {} run --adapter caddyfile --config {}",
            data.display(),
            program.display(),
            file.display()
        ))
    }

    fn names(&self) -> Result<()> {
        for board in self.lab.boards() {
            ensure!(
                !board.sh(&["ss", "-lnu"]).ok()?.contains(":2353"),
                "a name server runs without a use"
            );
            ensure!(
                !board.sh(&["nft", "list", "tables"]).ok()?.contains("gateway"),
                "rules exist without a use"
            );
        }
        self.run("swarm settings dns_upstream=10.9.0.1")?;
        let ask = format!("kdig @{FLOATING} +short +timeout=1 +retry=0");
        self.prints(&format!("{ask} Photos.internal"), FLOATING)?;
        self.prints(&format!("{ask} +tcp blog.example.test"), FLOATING)?;
        self.prints(&format!("{ask} nas.example.test"), "10.9.0.1")?;
        ensure!(
            on_switch(self.lab, &words(&format!("{ask} -b {STRANGER} nas.example.test"))).is_err(),
            "an open resolver"
        );
        let authority = self.servers.file("local.pem");
        let pem = self
            .lab
            .wait_for("the authority", TIMEOUT, || self.run("https authority").map(Some))?;
        fs::write(&authority, pem)?;
        let trusting = format!(
            "--cacert {} --resolve photos.internal:443:{FLOATING}",
            authority.display()
        );
        self.prints(&curl(&format!("{trusting} https://photos.internal/")), "photos\n")?;

        // whoami answers a datagram with its name, as Pi-hole would with an address.
        docker(
            self.board,
            "service create -d --name pihole --hostname pihole -p 53:80/udp whoami",
        )?;
        let datagram = format!("exec 3<>/dev/udp/{FLOATING}/53 && echo x >&3 && timeout 1 dd count=1 <&3");
        self.lab.wait_for("port 53 at the service", TIMEOUT, || {
            contains(&on_switch(self.lab, &["bash", "-c", &datagram])?, "pihole").map(Some)
        })?;
        self.prints(&format!("{ask} -p 2353 photos.internal"), FLOATING)?;
        docker(self.board, "service rm pihole").map(drop)
    }

    /// Checks a proxy before the routes, before and after `trust`.
    fn proxy_is_told_from_the_lan(&self, proxy: &str, trust: impl FnOnce() -> Result<String>) -> Result<()> {
        let through = |host: &str| {
            curl(&format!(
                "--interface {STRANGER} -H Host:{host} -H X-Forwarded-For:10.9.0.77 {proxy}:8080/forwarded"
            ))
        };
        self.prints(&through("photos.local"), "200 OK")?;
        trust()?;
        self.prints(&through("photos.local"), "404 Not Found")?;
        self.prints(&through("blog.example.test"), &format!("\r\n\r\n{STRANGER}"))
    }

    fn named_proxy(&self) -> Result<()> {
        contains(
            &bramble(self.board, &words("swarm settings trusted_proxies=nas")).fails()?,
            "addresses or subnets",
        )?;
        self.proxy_is_told_from_the_lan("10.9.0.1", || self.run("swarm settings trusted_proxies=10.9.0.1"))?;
        on_switch(self.lab, &words("ip addr add 10.9.0.77/32 dev lo"))?;
        let forged = format!(
            "--interface 10.9.0.77 -H Host:photos.local -H X-Forwarded-For:{STRANGER} {FLOATING}/forwarded"
        );
        self.prints(&curl(&forged), "\r\n\r\n10.9.0.77")?;
        self.run("swarm settings trusted_proxies=").map(drop)
    }

    fn tunnel(&self) -> Result<()> {
        let _caddy = self.board.spawn(&words(&self.caddy("board", "localhost:80")?))?;
        let label = || {
            docker(
                self.board,
                "service create -d --name tunnel --replicas 0 -l bramble.tunnel=true whoami",
            )
        };
        self.proxy_is_told_from_the_lan(&self.board.address().to_string(), label)?;
        contains(
            &self
                .board
                .sh(&words(&curl("-H Host:photos.local localhost/")))
                .ok()?,
            "photos\n",
        )
    }

    fn device_on_the_page(&self) -> Result<()> {
        let browser = &mut page::open(self.lab, self.board)?;
        page::go(browser, "/settings/devices")?;
        page::fill(
            browser,
            "#device-form",
            &[("name", "Ann's phone"), ("public-name", "https://x/")],
        )?;
        browser.click("#device-form button")?;
        page::mistake(browser, "public-name", "Enter a host name")?;
        page::fill(browser, "#device-form", &[("public-name", PUBLIC_NAME)])?;
        browser.click("#device-form button")?;
        browser.sees("no contact yet")?;
        page::audit(browser, "devices")?;
        let file =
            browser.value("decodeURIComponent(document.querySelector('#device-form [download]').href)")?;
        let file = file.as_str().context("no file")?;
        contains(file, &format!("Endpoint = {PUBLIC_NAME}:51820"))?;
        contains(file, "DNS = 172.29.83.1")?;
        browser.sees("no internet until you switch the tunnel off")?;
        let key = file
            .lines()
            .find_map(|line| line.strip_prefix("PrivateKey = "))
            .context("no key")?;
        let shown = self
            .board
            .api("GET", "/bramble/devices", None)?
            .json()?
            .to_string();
        ensure!(shown.contains("Ann's phone") && !shown.contains(key), "{shown}");
        page::fill(browser, "#apps-password-form", &[("password", "open sesame")])?;
        browser.click("#apps-password-form button")?;
        browser.sees("The password for apps is set.")?;
        browser.click("#devices summary")?;
        browser.click("#devices button[value=revoke]")?;
        browser.sees("None yet.")?;
        page::has_no_complaints(browser)
    }

    fn sign_in(&self) -> Result<()> {
        docker(
            self.board,
            "service update -d --label-add bramble.sign_in=true --label-add bramble.sign_in.except=/bytes photos",
        )?;
        for board in self.lab.boards() {
            self.prints(
                &curl(&format!("-H Host:photos.internal {}/", board.address())),
                "401 Unauthorized",
            )?;
            self.prints(
                &curl(&format!("-H Host:photos.local {}/bytes/3", board.address())),
                "xxx",
            )?;
        }
        let hosts = format!("MAP *.internal {FLOATING}");
        let browser = &mut Browser::trusting(self.lab, &[self.servers.file("local.pem")], &hosts)?;
        browser.go("https://photos.internal/forwarded")?;
        self.lab.wait_for("the form", TIMEOUT, || {
            contains(&browser.text()?, "Password for apps").map(Some)
        })?;
        browser.picture("sign-in")?;
        for (password, text) in [("a guess", "The password is wrong."), ("open sesame", "10.9.0.1")] {
            browser.fill("[type=password]", password)?;
            browser.enter()?;
            self.lab
                .wait_for(text, TIMEOUT, || contains(&browser.text()?, text).map(Some))?;
        }
        self.run("password --routes --new")?;
        self.lab.wait_for("the end of the session", TIMEOUT, || {
            browser.go("https://photos.internal/")?;
            contains(&browser.text()?, "photos.internal/.bramble/sign-out").map(Some)
        })?;

        browser.go(&format!("http://{}.internal:2378/", self.lab.name()))?;
        page::enter(self.lab, browser, &page::password(self.board, &[])?)?;
        browser.until("document.querySelector(\"a[href='https://photos.internal/']\") !== null")
    }

    fn port_beside_the_sign_in(&self) -> Result<()> {
        const BOARD: &str = "2001:db8:1::11";
        const CLIENT: &str = "2001:db8:9::9";
        let router =
            format!("ip addr add 2001:db8:1::1/64 dev br0 nodad && ip addr add {CLIENT}/128 dev lo nodad");
        on_switch(self.lab, &["sh", "-c", &router])?;
        let board =
            format!("ip addr add {BOARD}/64 dev eth0 nodad && ip -6 route add {CLIENT} via 2001:db8:1::1");
        self.board.sh(&["sh", "-c", &board]).ok()?;
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("compose.yaml");
        let deploy = |more: &str| {
            let labels = format!("bramble.route: wiki, bramble.reach: internet, {more}");
            fs::write(
                &file,
                format!("services: {{web: {{image: whoami, ports: ['8200:80'], labels: {{{labels}}}}}}}"),
            )?;
            self.run(&format!("app deploy --yes --file {} wiki", file.display()))
        };
        let is_refused = |line: &str| {
            self.lab.wait_for(&format!("the refusal of {line}"), TIMEOUT, || {
                Ok(on_switch(self.lab, &words(line)).err().map(drop))
            })
        };
        let from_outside = curl(&format!("-g --interface {CLIENT} http://[{BOARD}]:8200/"));
        let from_lan = curl(&format!("{}:8200/", self.board.address()));
        deploy("note: first")?;
        self.prints(&from_outside, "200 OK")?;

        let add = "docker service update -d --label-add bramble.sign_in=true wiki_web 2>&1";
        contains(
            &self.board.sh(&["sh", "-c", add]).ok()?,
            "past the sign-in at port 8200",
        )?;
        is_refused(&from_outside)?;
        self.prints(&from_lan, "200 OK")?;
        contains(&self.run("app show wiki")?, "leads past the sign-in")?;

        let browser = &mut page::open(self.lab, self.board)?;
        page::go(browser, "/apps/wiki")?;
        browser.sees("without its sign-in at port 8200")?;
        browser.sees("Close port 8200")?;
        page::audit(browser, "entrances")?;
        browser.click("#entrances summary")?;
        browser.click("#entrances button[value=close-ports]")?;
        is_refused(&from_lan)?;
        deploy("bramble.sign_in: 'true'")?;
        let shown = self.run("app show wiki")?;
        ensure!(!shown.contains("port 8200"), "{shown}");
        self.prints(
            &curl(&format!("-H Host:wiki.local {FLOATING}/")),
            "401 Unauthorized",
        )
    }

    fn deploy_opens_nothing(&self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let folder = folder.path().display();
        self.run(&format!(
            "context create --name ann --role deploy --output {folder}/ann"
        ))?;
        let client = |line: &str| {
            self.board.sh(&words(&format!(
                "env -u DOCKER_HOST docker --config {folder} {line}"
            )))
        };
        client(&format!("context import ann {folder}/ann")).ok()?;
        let ann = |line: &str| client(&format!("--context ann service {line}"));
        self.lab
            .wait_for("the API over TCP", TIMEOUT, || ann("ls").ok().map(Some))?;
        for change in [
            "update -d --label-rm bramble.tunnel tunnel",
            "rm tunnel",
            "update -d --publish-add 8201:80 blog",
            "update -d --label-add bramble.route=other.example.test blog",
            "update -d --label-add bramble.sign_in.except=/bytes wiki_web",
        ] {
            contains(&ann(change).fails()?, "needs the role admin")?;
        }
        ann("update -d --label-add note=mine tunnel").ok().map(drop)
    }

    fn set_provider(&self, key: &str) -> Result<String> {
        let file = self.servers.file("tsig");
        fs::write(&file, key)?;
        self.run(&format!(
            "https acme --detach --directory {} --root {} --domain home.example.test --dns rfc2136 --dns-server ns.example.test \
             --key-name {KEY_NAME} --secret-file {}",
            self.servers.directory(),
            self.servers.server_authority().display(),
            file.display()
        ))
    }

    fn dynamic_dns(&self) -> Result<()> {
        self.run("swarm settings public_address_url=http://10.9.0.1:8081/")?;
        self.set_provider("d3Jvbmcga2V5")?;
        let refusal =
            format!("updating the address of {PUBLIC_NAME} failed: the name server ns.example.test refused");
        let conditions = || {
            Ok::<_, anyhow::Error>(
                self.board
                    .api("GET", "/bramble/conditions", None)?
                    .json()?
                    .to_string(),
            )
        };
        self.lab.wait_for("the refusal", TIMEOUT, || {
            contains(&conditions()?, &refusal).map(Some)
        })?;
        self.set_provider(KEY)?;
        self.prints(&format!("kdig @10.9.0.1 +short {PUBLIC_NAME}"), HOME)?;
        self.lab.wait_for("the refusal's end", TIMEOUT, || {
            Ok((!conditions()?.contains(&refusal)).then_some(()))
        })?;
        let name = "photos.home.example.test";
        let trusting = format!(
            "--cacert {} --resolve {name}:443:{FLOATING}",
            self.servers.issuing_root().display()
        );
        self.prints(&format!("kdig @{FLOATING} +short {name}"), FLOATING)?;
        self.prints(&curl(&format!("{trusting} https://{name}/bytes/3")), "xxx")
    }

    fn dns_of_devices(&self) -> Result<()> {
        for (arguments, has_dns, note) in [
            ("phone", true, "has no internet"),
            ("tablet --no-dns", false, "keeps its internet"),
        ] {
            let added = bramble(self.board, &words(&format!("device add {arguments}")));
            contains(&added.stderr, note)?;
            ensure!(
                added.ok()?.contains("DNS = ") == has_dns,
                "wrong name servers for {arguments}"
            );
        }
        Ok(())
    }

    /// The switch becomes a router behind a carrier's NAT.
    fn doctor(&self) -> Result<()> {
        let wan = "ip link add wan type veth peer name isp && ip addr add 100.72.0.9/24 dev wan && ip link set wan up && ip link set isp up";
        on_switch(self.lab, &["sh", "-c", wan])?;
        let files = lab::packages::debian_with_libraries(&["miniupnpd-nftables"])?;
        let _router = Server::start(
            self.lab,
            &words(&miniupnpd(&files, &self.servers.file("miniupnpd"))?),
        )?;
        contains(
            &self.run("device add laptop --lan")?,
            "AllowedIPs = 172.29.83.1/32, 10.9.0.0/25, 10.9.0.128/25",
        )?;
        until(self.lab, self.board, "node ls --format {{.Status}}", |said| {
            said.matches("Ready").count() == 2
        })?;
        let doctor = bramble(
            self.board,
            &[
                "doctor",
                "--report",
                &self.servers.file("report").to_string_lossy(),
            ],
        );
        println!("{}", doctor.stdout);
        contains(&doctor.stdout, "your router must forward UDP port 51820")?;
        contains(&doctor.stdout, "reports no public IPv4 address")
    }
}

fn miniupnpd(files: &Path, config: &Path) -> Result<String> {
    fs::write(
        config,
        "ext_ifname=wan\nlistening_ip=br0\nenable_natpmp=no\nuuid=00000000-0000-0000-0000-000000000001\n",
    )?;
    let (files, config) = (files.display(), config.display());
    // The package's C library is newer than this machine's, and needs its own loader.
    let libraries = format!("{files}/usr/lib/x86_64-linux-gnu");
    Ok(format!(
        "{libraries}/ld-linux-x86-64.so.2 --library-path {libraries} {files}/usr/sbin/miniupnpd -d -f {config} -P {config}.pid"
    ))
}

fn curl(arguments: &str) -> String {
    format!("curl -qsSi --noproxy * -m 10 {arguments}")
}
