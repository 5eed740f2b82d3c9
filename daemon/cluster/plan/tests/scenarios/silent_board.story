# Two boards find a board silent. Only tasks that can run elsewhere leave it before its heartbeats are overdue.
boards 1
create web replicas=1 image=ok
create postgres replicas=1 image=ok mount=db
create pinned replicas=1 image=ok constraint=node.hostname==board-1
create agent global image=ok
pass 10s
join 2
join 3
pass 10s
silent 1
pass 5s
show web
  web.1 ok on n1: shutdown, is running
  web.1 ok on n2: running, is running
show postgres
  postgres.1 ok on n1: running, is running
show pinned
  pinned.1 ok on n1: running, is running
show agent
  agent.n1 ok on n1: running, is running
  agent.n2 ok on n2: running, is running
  agent.n3 ok on n3: running, is running

# Its cable is back in time.
up 1
pass 10s
show postgres
  postgres.1 ok on n1: running, is running

# A move outlasts the silence, and then waits ten minutes for the board.
stall copying
start move db 1 2
pass 5s
silent 1
pass 5s
show operations
  move db from board-1 to board-2: running
overdue 1
pass 5s
show operations
  move db from board-1 to board-2: running
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (volume db is on board-1, which is down. Switch board-1 on. If it is lost: "bramble volume start-empty db" continues without the files, as the cluster knows no backup of them)
show pinned
  pinned.1 ok on n1: shutdown, is running
  pinned.1 ok on nowhere: running, is pending (no suitable node (scheduling constraints not satisfied on 2 nodes; 1 node not available for new tasks))
show agent
  agent.n1 ok on n1: shutdown, is running
  agent.n2 ok on n2: running, is running
  agent.n3 ok on n3: running, is running
pass 10m
show operations
  move db from board-1 to board-2: failed (board-1 does not answer)
