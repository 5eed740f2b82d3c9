//! `docker service logs` while boards and tasks come and go.

use anyhow::Result;
use bramble_e2e::{TIMEOUT, contains, docker, leader, settled};
use lab::Lab;

pub fn who_follows_a_service_misses_nothing(lab: &Lab) -> Result<()> {
    lab.part("later tasks", || who_follows_a_service_sees_its_later_tasks(lab))?;
    docker(lab.board(1), "service rm web")?;
    lab.part("a dead board", || a_dead_board_hides_nobodys_lines(lab))
}

/// The docker command stops at the first error that it is sent: what one board can't tell must come after all others' lines.
fn a_dead_board_hides_nobodys_lines(lab: &Lab) -> Result<()> {
    let ask = leader(lab, lab.board(1))?;
    let (board, gone) = (lab.board(ask), lab.board(ask % 3 + 1));
    docker(board, "service create -d --name web --mode global nginx:1.10")?;
    settled(lab, board, "web", 3)?;
    let follower = board.docker_spawn(&["service", "logs", "-f", "web"])?;
    let lines_of = |said: &str, name: &str| {
        let lines = said.lines().filter(|line| line.contains("serving on port 80"));
        lines.filter(|line| line.contains(&format!("@{name} "))).count()
    };
    lab.wait_for("a line of each board", TIMEOUT, || {
        let said = follower.said();
        let all = lab
            .boards()
            .iter()
            .all(|board| lines_of(&said, &board.name()) == 1);
        Ok(Some(()).filter(|()| all))
    })?;

    gone.power_off()?;
    let ran = board.docker(&["service", "logs", "web"]);
    for there in lab.boards().iter().filter(|board| board.name() != gone.name()) {
        assert_eq!(lines_of(&ran.stdout, &there.name()), 1, "{ran:?}");
    }
    let said = ran.fails()?;
    contains(&said, &format!("node {} is not available", gone.name()))?;
    assert_eq!(said.matches("error from daemon in stream").count(), 1, "{said}");

    // Who follows hears its task again, and nothing twice.
    gone.start()?;
    lab.wait_for("a line of the board that is back", TIMEOUT, || {
        Ok(Some(()).filter(|()| lines_of(&follower.said(), &gone.name()) == 2))
    })?;
    let said = follower.stop();
    for there in lab.boards().iter().filter(|board| board.name() != gone.name()) {
        assert_eq!(lines_of(&said, &there.name()), 1, "{said}");
    }
    Ok(())
}

/// Followed from the moment on that the service is made, and while it is scaled up.
fn who_follows_a_service_sees_its_later_tasks(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "service create -d --name web nginx:1.10")?;
    let follower = board.docker_spawn(&["service", "logs", "-f", "web"])?;
    let shows = |task: &str| {
        lab.wait_for(&format!("a line of {task}"), TIMEOUT, || {
            Ok(Some(()).filter(|()| follower.said().contains(task)))
        })
    };
    shows("web.1.")?;
    docker(board, "service scale -d web=2")?;
    shows("web.2.")?;
    Ok(())
}
