//! The default network is one for the cluster: proxies and Prometheus call the addresses that `docker inspect` shows.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, until};
use lab::{Board, Lab};

fn address(board: &Board, container: &str) -> Result<String> {
    let format = "{{.NetworkSettings.Networks.bridge.IPAddress}}";
    docker(board, &format!("inspect --format {format} {container}"))
}

/// Waits until the container `proxy` gets the page of another container at the address that a board shows. Returns the address.
fn reached(lab: &Lab, board: &Board, container: &str) -> Result<String> {
    lab.wait_for(&format!("the page of {container}"), TIMEOUT, || {
        let address = address(board, container)?;
        let page = docker(
            board,
            &format!("exec proxy timeout 3 wget -qO- http://{address}/"),
        );
        let is_its = page.is_ok_and(|page| page.contains(&format!("<p>{container}</p>")));
        Ok(is_its.then_some(address))
    })
}

pub fn containers_reach_each_other_on_all_boards(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    for (name, board, options) in [("proxy", 1, "-p 8834:80"), ("near", 1, "-t"), ("far", 2, "-t")] {
        let place = format!("-e constraint:node==board-{board}");
        docker(
            one,
            &format!("run -d --name {name} --hostname {name} {place} {options} nginx:1.10"),
        )?;
    }
    let (near, far) = (reached(lab, one, "near")?, reached(lab, one, "far")?);
    let format = "{{range.Containers}}{{.Name}}={{.IPv4Address}},{{end}}";
    let listed = docker(lab.board(3), &format!("network inspect bridge --format {format}"))?;
    contains(&listed, &format!("near={near}/16"))?;
    contains(&listed, &format!("far={far}/16"))?;
    ensure!(
        docker(one, "exec proxy nslookup far").is_err(),
        "the default network has no names"
    );

    docker(one, "restart -t 0 far")?;
    assert_eq!(reached(lab, one, "far")?, far);

    // A running container that joins the network later.
    docker(one, "network create side")?;
    docker(
        one,
        "run -d --name late --hostname late --network side -e constraint:node==board-2 nginx:1.10",
    )?;
    docker(one, "network connect bridge late")?;
    let late = reached(lab, two, "late")?;
    docker(one, "network disconnect bridge late")?;
    until(lab, one, "network inspect bridge", |said| !said.contains("late"))?;
    let line = format!("exec proxy timeout 3 wget -qO- http://{late}/");
    ensure!(docker(one, &line).is_err(), "it has left the default network");
    docker(one, "rm -f proxy near far late")?;
    docker(one, "network rm side").map(drop)
}
