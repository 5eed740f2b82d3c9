//! Routes: Bramble's proxy beside Caddy and Traefik, on one board and in front of the same task.
//!
//! The client is h2load on the switch. Client, proxy and task share this machine's processors, so the proxy's own processor time for a request
//! is measured too.

use anyhow::{Context, Result, ensure};
use lab::ask::{docker, settled};
use lab::{Board, Lab, Running, packages};
use serde_json::json;
use std::fs;
use std::net::SocketAddr;

use crate::{TIMEOUT, measure};

pub const COLUMNS: [&str; 3] = ["Bramble", "Caddy", "Traefik"];
const HOST: &str = "web.local";
const SECONDS: &str = "--duration=5";
/// Each row's name, whether it uses TLS, its path, and the options of h2load. All rows have 32 requests in flight.
const LOADS: [(&str, bool, &str, &[&str]); 4] = [
    ("HTTP/1.1", false, "/", &["--h1", "--clients=32"]),
    ("HTTP/1.1 with TLS", true, "/", &["--h1", "--clients=32"]),
    ("HTTP/2 with TLS", true, "/", HTTP_2),
    ("HTTP/2 with TLS, 1 MB", true, "/bytes/1000000", HTTP_2),
];
const HTTP_2: &[&str] = &["--clients=4", "--max-concurrent-streams=8"];

/// A proxy that runs on the board.
struct Proxy {
    /// The name of its process.
    name: &'static str,
    http: u16,
    https: u16,
    _running: Option<Running>,
}

/// Measures all, telling each figure as soon as it is there. The proxies take turns in each round.
pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let board = lab.board(1);
    let task = serve(lab, board)?;
    let bramble = Proxy {
        name: "bramble-proxy",
        http: 80,
        https: 443,
        _running: None,
    };
    let proxies = [bramble, caddy(lab, task)?, traefik(lab, task)?];
    for (column, proxy) in proxies.iter().enumerate() {
        let first = || proxy.request(lab, true, "/", &["--requests=1"]).map(Some);
        lab.wait_for(proxy.name, TIMEOUT, first)?;
        tell(column, "memory after one request", proxy.memory(board)?);
    }
    for (what, is_tls, path, options) in LOADS {
        for _ in 0..rounds {
            for (column, proxy) in proxies.iter().enumerate() {
                let before = proxy.cpu_seconds(board)?;
                let run = proxy.request(lab, is_tls, path, &[options, &[SECONDS]].concat())?;
                let each = (proxy.cpu_seconds(board)? - before) / run.requests * 1e6;
                tell(column, what, format!("{:.0}/s, {each:.0} CPU-us", run.rate));
            }
        }
    }
    for (column, proxy) in proxies.iter().enumerate() {
        tell(column, "memory after all", proxy.memory(board)?);
    }
    Ok(())
}

/// Starts the service, and returns its task's address in the ingress network.
fn serve(lab: &Lab, board: &Board) -> Result<SocketAddr> {
    let create = format!("service create -d --name web --label bramble.route={HOST} whoami");
    docker(board, &create)?;
    let tasks = settled(lab, board, "web", 1)?;
    let address = tasks[0]["NetworksAttachments"][0]["Addresses"][0].as_str();
    let address = address.and_then(|address| address.split('/').next());
    Ok(SocketAddr::new(
        address.context("the task has no address")?.parse()?,
        80,
    ))
}

fn caddy(lab: &Lab, task: SocketAddr) -> Result<Proxy> {
    let (http, https) = (8080, 8443);
    let program = packages::program("caddy", "apt-get install caddy")?;
    let (folder, file) = (lab.name().dir(), lab.name().dir().join("Caddyfile"));
    // Its redirects would take port 80 from Bramble's proxy.
    let config = format!(
        "{{\nadmin off\nauto_https disable_redirects\nlocal_certs\nskip_install_trust\npersist_config off\nstorage file_system \"{}/caddy\"\n}}\n\
         http://{HOST}:{http}, https://{HOST}:{https} {{\nreverse_proxy {task}\n}}\n",
        folder.display()
    );
    fs::write(&file, config)?;
    let option = format!("--config={}", file.display());
    Ok(Proxy {
        name: "caddy",
        http,
        https,
        _running: Some(
            lab.board(1)
                .spawn(&[&program.to_string_lossy(), "run", &option])?,
        ),
    })
}

fn traefik(lab: &Lab, task: SocketAddr) -> Result<Proxy> {
    let (http, https) = (9080, 9443);
    let program = packages::program(
        "traefik",
        "go install github.com/traefik/traefik/v3/cmd/traefik@latest",
    )?;
    let rule = format!("Host(`{HOST}`)");
    let config = json!({ "http": {
        "routers": {
            "plain": { "rule": rule, "service": "web", "entryPoints": ["http"] },
            "tls": { "rule": rule, "service": "web", "entryPoints": ["https"], "tls": {} },
        },
        "services": { "web": { "loadBalancer": { "servers": [{ "url": format!("http://{task}") }] } } },
    }});
    let file = lab.name().dir().join("traefik.yaml");
    fs::write(&file, config.to_string())?;
    let running = lab.board(1).spawn(&[
        &program.to_string_lossy(),
        "--global.checkNewVersion=false",
        &format!("--entryPoints.http.address=:{http}"),
        &format!("--entryPoints.https.address=:{https}"),
        &format!("--providers.file.filename={}", file.display()),
    ])?;
    Ok(Proxy {
        name: "traefik",
        http,
        https,
        _running: Some(running),
    })
}

impl Proxy {
    fn request(&self, lab: &Lab, is_tls: bool, path: &str, options: &[&str]) -> Result<Run> {
        let (scheme, port) = match is_tls {
            true => ("https", self.https),
            false => ("http", self.http),
        };
        let h2load = [
            &format!("--net={}", lab.switch().display()),
            "h2load",
            &format!("--connect-to={}:{port}", lab.board(1).address()),
            &format!("{scheme}://{HOST}:{port}{path}"),
        ];
        let report = lab::call("nsenter", &[&h2load, options].concat())?;
        Run::parse(&report).with_context(|| format!("h2load at {}:\n{report}", self.name))
    }

    fn pid(&self, board: &Board) -> Result<i32> {
        let mut all = board.processes().into_iter();
        let found = all.find(|pid| measure::process_name(*pid) == self.name);
        found.with_context(|| format!("{} does not run", self.name))
    }

    fn memory(&self, board: &Board) -> Result<String> {
        let pid = self.pid(board)?;
        let resident = measure::megabytes(pid, "VmRSS:")?;
        let private = measure::megabytes(pid, "RssAnon:")?;
        Ok(format!("{resident:.1} MB, {private:.1} private"))
    }

    fn cpu_seconds(&self, board: &Board) -> Result<f64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid(board)?))?;
        // The fields utime and stime, in ticks of 10 ms.
        let ticks = stat.split(' ').skip(13).take(2).map(str::parse::<f64>);
        Ok(ticks.sum::<Result<f64, _>>()? / 100.0)
    }
}

/// What h2load reports.
#[derive(Debug, PartialEq)]
struct Run {
    requests: f64,
    rate: f64,
}

impl Run {
    /// Fails unless all responses were successful: errors are quicker than answers.
    fn parse(report: &str) -> Result<Self> {
        let before = |word: &str| -> Result<f64> {
            let (head, _) = report.split_once(word).with_context(|| format!("no `{word}`"))?;
            Ok(head.rsplit(' ').next().unwrap_or_default().parse()?)
        };
        let requests = before(" succeeded")?;
        ensure!(requests > 0.0, "no request succeeded");
        ensure!(before(" failed")? + before(" 3xx")? == 0.0, "requests failed");
        let rate = before(" req/s")?;
        Ok(Self { requests, rate })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_with_failures_gives_no_figure() {
        let report = "finished in 5.00s, 20.40 req/s, 2.31KB/s\n\
            requests: 102 total, 134 started, 102 done, 102 succeeded, 0 failed, 0 errored, 0 timeout\n\
            status codes: 102 2xx, 0 3xx, 0 4xx, 0 5xx\n";
        let (requests, rate) = (102.0, 20.4);
        assert_eq!(Run::parse(report).unwrap(), Run { requests, rate });
        assert!(Run::parse(&report.replace("0 failed", "2 failed")).is_err());
        assert!(Run::parse(&report.replace("0 3xx", "102 3xx")).is_err());
    }
}
