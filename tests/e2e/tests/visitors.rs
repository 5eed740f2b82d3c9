//! Caddy and nginx before the routes, as tunnels and as named proxies: their clients are the internet, and each client has limits of its own.
//!
//! Both programs run on the first board, in the network namespace of the container that stands for the tunnel.

use crate::outside::FLOATING;
use crate::routes::on_switch;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, settled, words};
use lab::{Board, Lab};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, SockaddrIn, bind, connect, socket};
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddrV4, TcpStream};
use std::os::fd::AsRawFd as _;
use std::path::Path;

/// The ports of Caddy and nginx.
const PROXIES: [u16; 2] = [8080, 8090];
/// The requests that one visitor may have at one route.
const SHARE: usize = 128;
/// The uploads that begin at once. A larger burst can overflow the task's listen queue on a slow machine.
const BATCH: usize = 64;

/// Both programs pass a request on to its header `Target`. The header `Omit` names the forwarded headers to leave out.
const CADDY: &str = "{
    admin off
    persist_config off
    auto_https off
}
:8080 {
    @for header Omit for
    @proto header Omit proto
    @both header Omit both
    reverse_proxy @for {header.Target} {
        header_up -X-Forwarded-For
    }
    reverse_proxy @proto {header.Target} {
        header_up -X-Forwarded-Proto
    }
    reverse_proxy @both {header.Target} {
        header_up -X-Forwarded-*
    }
    reverse_proxy {header.Target}
}
";
const NGINX: &str = "daemon off; master_process off; user root; pid nginx.pid;
events { worker_connections 1000; }
http {
    access_log off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; scgi_temp_path .; uwsgi_temp_path .;
    map $http_omit $for { for ''; both ''; default $proxy_add_x_forwarded_for; }
    map $http_omit $proto { proto ''; both ''; default https; }
    server {
        listen 8090;
        location / {
            proxy_pass http://$http_target;
            proxy_request_buffering off;
            proxy_set_header Host $host;
            proxy_set_header X-Forwarded-For $for;
            proxy_set_header X-Forwarded-Proto $proto;
        }
    }
}
";

struct Home<'a> {
    lab: &'a Lab,
    board: &'a Board,
    /// The addresses of the first board and the second board, and the floating address.
    addresses: [String; 3],
    /// The commands of Caddy and nginx.
    programs: [String; 2],
}

#[test]
fn clients_of_tunnels_and_proxies_are_the_internet_whatever_their_headers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let programs = programs(folder.path())?;
    let lab = &Lab::up("visitors", 2)?;
    let board = lab.board(1);
    let addresses = [
        board.address().to_string(),
        lab.board(2).address().to_string(),
        FLOATING.to_owned(),
    ];
    bramble(board, &["address", "set", FLOATING]).ok()?;
    for (name, route) in [
        ("photos", "photos"),
        ("blog", "blog.example.test -l bramble.reach=internet"),
    ] {
        docker(
            board,
            &format!("service create -d --name {name} -l bramble.route={route} whoami"),
        )?;
        settled(lab, board, name, 1)?;
    }
    docker(board, "network create -d overlay back")?;
    let home = Home {
        lab,
        board,
        addresses,
        programs,
    };
    home.create("neighbour", "")?;
    lab.part("a tunnel in an overlay network", || {
        home.create("inner", "-l bramble.tunnel=true --network back")?;
        home.tunnel_in_container("inner")?;
        docker(board, "service rm inner").map(drop)
    })?;
    lab.part("a standalone tunnel", || {
        let here = format!("-e constraint:node=={}", board.name());
        docker(
            board,
            &format!("run -d --name single {here} -l bramble.tunnel=true whoami"),
        )?;
        home.tunnel_in_container("single")?;
        docker(board, "rm -f single").map(drop)
    })?;
    lab.part("a tunnel in the board's network", || home.tunnel_on_host())?;
    lab.part("a named proxy", || home.named_proxy())?;
    lab.part("a tunnel without routes", || home.tunnel_without_routes())
}

fn programs(folder: &Path) -> Result<[String; 2]> {
    let caddy = lab::packages::program("caddy", "apt-get install caddy")?;
    let nginx = lab::packages::program("nginx", "apt-get install nginx")?;
    fs::write(folder.join("Caddyfile"), CADDY)?;
    fs::write(folder.join("nginx.conf"), NGINX)?;
    let (caddy, nginx, folder) = (caddy.display(), nginx.display(), folder.display());
    Ok([
        format!("env XDG_DATA_HOME={folder} {caddy} run --config {folder}/Caddyfile"),
        format!("{nginx} -e stderr -p {folder} -c {folder}/nginx.conf"),
    ])
}

/// Each `place` is the start of a command that runs in some network of the first board.
impl Home<'_> {
    fn create(&self, name: &str, options: &str) -> Result<()> {
        let node = docker(self.board, "info --format {{.Swarm.NodeID}}")?;
        let here = format!("--constraint node.id=={} --stop-grace-period 0s", node.trim());
        docker(
            self.board,
            &format!("service create -d --name {name} {here} {options} busybox sleep 1000"),
        )?;
        settled(self.lab, self.board, name, 1).map(drop)
    }

    fn place_of(&self, container: &str) -> Result<String> {
        let id = docker(self.board, &format!("ps -q --filter name={container}"))?;
        let pid = self
            .board
            .docker(&["inspect", "--format", "{{.State.Pid}}", id.trim()])
            .ok()?;
        Ok(format!("nsenter --net=/proc/{}/ns/net", pid.trim()))
    }

    /// The programs end when the result is dropped.
    fn start_proxies(&self, place: &str) -> Result<Vec<lab::Running>> {
        let start = |program: &String| self.board.spawn(&words(&format!("{place} {program}")));
        self.programs.iter().map(start).collect()
    }

    fn status(&self, place: &str, request: &str) -> Result<String> {
        self.board.sh(&words(&format!("{place} {}", curl(request)))).ok()
    }

    fn wait_for(&self, place: &str, request: &str, status: &str) -> Result<()> {
        self.lab
            .wait_for(&format!("{status} for {request}"), TIMEOUT, || {
                contains(&self.status(place, request)?, status).map(Some)
            })
    }

    fn is_lan(&self, place: &str) -> Result<()> {
        for address in &self.addresses {
            self.wait_for(place, &format!("-H Host:photos.local {address}"), "200")?;
            self.status(place, &format!("{address}:2378"))?;
        }
        Ok(())
    }

    /// Through both proxies, only the open route answers at `address`.
    fn is_internet(&self, place: &str, address: &str) -> Result<()> {
        for proxy in PROXIES {
            let request = |host: &str, port: u16, omit: &str| {
                format!("-H Host:{host} -H Target:{address}:{port} -H Omit:{omit} 127.0.0.1:{proxy}")
            };
            self.wait_for(place, &request("blog.example.test", 80, "both"), "200")?;
            let private =
                ["none", "for", "proto", "both"].map(|omit| (request("photos.local", 80, omit), "404"));
            let page = [
                (request(FLOATING, 80, "both"), "404"),
                (request(FLOATING, 2378, "both"), "502"),
            ];
            for (request, expected) in private.into_iter().chain(page) {
                let status = self.status(place, &request)?;
                ensure!(status.trim() == expected, "{status} for {request}");
            }
        }
        Ok(())
    }

    fn only_the_tunnel_is_the_internet(&self, place: &str) -> Result<()> {
        for address in &self.addresses {
            self.is_internet(place, address)?;
            let private = format!("-H Host:photos.local {address}");
            // A tunnel gains nothing by choosing a vouched port itself.
            contains(
                &self.status(place, &format!("--local-port 62000-62100 {private}"))?,
                "404",
            )?;
            contains(&on_switch(self.lab, &words(&curl(&private)))?, "200")?;
            contains(&on_switch(self.lab, &words(&curl(address)))?, "307")?;
        }
        self.is_lan(&self.place_of("neighbour")?)
    }

    fn tunnel_in_container(&self, name: &str) -> Result<()> {
        let place = self.place_of(name)?;
        let _proxies = self.start_proxies(&place)?;
        self.only_the_tunnel_is_the_internet(&place)?;
        self.is_lan("env")
    }

    fn tunnel_on_host(&self) -> Result<()> {
        for number in [1, 2] {
            let add = format!("ip addr add fd00:9::{number}/64 dev eth0 nodad");
            self.lab.board(number).sh(&words(&add)).ok()?;
        }
        let by_ipv6 = "-H Host:photos.local [fd00:9::2]";
        self.wait_for("env", by_ipv6, "200")?;
        self.create("edge", "-l bramble.tunnel=true --network host")?;
        let _proxies = self.start_proxies("env")?;
        self.only_the_tunnel_is_the_internet("env")?;
        for address in ["127.0.0.1", "[::1]", "[fd00:9::1]"] {
            self.is_internet("env", address)?;
        }
        ensure!(
            self.status("env", by_ipv6).is_err(),
            "the tunnel reaches another board by IPv6"
        );
        self.crowd(PROXIES[0])?;
        docker(self.board, "service rm edge")?;
        self.is_lan("env")
    }

    fn named_proxy(&self) -> Result<()> {
        let set = |list: &str| {
            bramble(
                self.board,
                &["swarm", "settings", &format!("trusted_proxies={list}")],
            )
        };
        for list in ["0.0.0.0/0", "10.9.0.0/24"] {
            contains(&set(list).fails()?, "name only the proxies")?;
        }
        let [own, other, _] = &self.addresses;
        set(own).ok()?;
        self.wait_for("env", &format!("-H Host:photos.local {other}"), "404")?;
        let _proxies = self.start_proxies("env")?;
        self.is_internet("env", other)?;
        PROXIES.into_iter().try_for_each(|proxy| self.crowd(proxy))
    }

    /// No proxy runs, so the redirect to the page has port 80 itself.
    fn tunnel_without_routes(&self) -> Result<()> {
        bramble(self.board, &words("swarm settings trusted_proxies=")).ok()?;
        docker(self.board, "service rm photos blog")?;
        self.create("lonely", "-l bramble.tunnel=true")?;
        let (tunnel, neighbour) = (self.place_of("lonely")?, self.place_of("neighbour")?);
        for address in &self.addresses {
            self.wait_for(&neighbour, address, "307")?;
            self.lab
                .wait_for(&format!("the tunnel's refusal at {address}"), TIMEOUT, || {
                    Ok(self.status(&tunnel, address).err().map(drop))
                })?;
        }
        Ok(())
    }

    /// One visitor uses up its share, and 30 others have ten uploads each at the same time.
    fn crowd(&self, port: u16) -> Result<()> {
        on_switch(self.lab, &words("ip addr replace 203.0.113.1/24 dev lo"))?;
        let (proxy, other) = (SocketAddrV4::new(self.board.address(), port), self.lab.board(2));
        let target = SocketAddrV4::new(other.address(), 80);
        let begin = |first_claim: usize, visitors: Vec<u8>| {
            let upload = move |(claim, visitor)| begin_upload(visitor, claim, proxy, target);
            self.lab.on_switch(move || {
                (first_claim..)
                    .zip(visitors)
                    .map(upload)
                    .collect::<Result<Vec<_>>>()
            })
        };
        let arrived = |count: usize| {
            self.lab
                .wait_for(&format!("{count} connections to the task"), TIMEOUT, || {
                    let open = other.sh(&words("ss -Htn state established dport = :80")).ok()?;
                    let open = open.lines().count();
                    ensure!(open == count, "{open} are open, by the port {port}");
                    Ok(Some(()))
                })
        };
        arrived(0)?;

        let add = |uploads: &mut Vec<TcpStream>, visitors: Vec<u8>| {
            visitors.chunks(BATCH).try_for_each(|batch| {
                uploads.extend(begin(uploads.len(), batch.to_vec())?);
                arrived(uploads.len())
            })
        };
        let mut uploads = Vec::new();
        add(&mut uploads, vec![100; SHARE])?;
        let another = curl(&format!(
            "--interface 203.0.113.100 -H Host:blog.example.test -H Target:{target} {proxy}"
        ));
        contains(&on_switch(self.lab, &words(&another))?, "503")?;
        add(&mut uploads, (1..=30).cycle().take(300).collect())?;
        let from_lan = curl(&format!("-H Host:blog.example.test {target}"));
        contains(&on_switch(self.lab, &words(&from_lan))?, "200")?;
        for upload in &mut uploads {
            upload.write_all(b"x")?;
        }
        uploads.into_iter().try_for_each(|mut upload| {
            let mut response = String::new();
            upload.read_to_string(&mut response)?;
            contains(&response, "200 OK")
        })
    }
}

/// Sends an upload except for its last byte. The visitor claims another address with each `claim`.
fn begin_upload(visitor: u8, claim: usize, proxy: SocketAddrV4, target: SocketAddrV4) -> Result<TcpStream> {
    let socket = socket(
        AddressFamily::Inet,
        SockType::Stream,
        SockFlag::SOCK_CLOEXEC,
        None,
    )?;
    bind(socket.as_raw_fd(), &SockaddrIn::new(203, 0, 113, visitor, 0))?;
    connect(socket.as_raw_fd(), &SockaddrIn::from(proxy))?;
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(TIMEOUT))?;
    let request = format!(
        "PUT /count HTTP/1.1\r\nHost: blog.example.test\r\nTarget: {target}\r\nX-Forwarded-For: 2001:db8:{claim}::1\r\n\
         Connection: close\r\nContent-Length: 2\r\n\r\nx"
    );
    stream.write_all(request.as_bytes())?;
    Ok(stream)
}

/// A command that prints the status of a response.
fn curl(request: &str) -> String {
    format!("curl -qsSg --noproxy * -m 10 -o /dev/null -w %{{http_code}} {request}")
}
