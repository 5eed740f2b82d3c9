# A replicated volume stays open for the old task while the new one is prepared, also on another board.
boards 3
volume db
volume only copies=1
pass 1s
create postgres replicas=1 image=ok mount=db
create redis replicas=1 image=ok mount=only
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step
  only: open on n3; n3 in step
update postgres image=stuck constraint=node.hostname==board-2
pass 30s
show postgres
  update updating: update in progress
  postgres.1 ok on n1: running, is running
  postgres.1 stuck on n2: ready, is preparing
show volumes
  db: open on n1; n1 in step, n2 in step
  only: open on n3; n3 in step
update postgres image=new
pass 30s
show postgres
  update completed: update completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 stuck on n2: shutdown, is shutdown
  postgres.1 new on n2: running, is running
show volumes
  db: open on n2; n1 in step, n2 in step
  only: open on n3; n3 in step
# A new task that waits for its volume leaves the old one running.
update redis image=new constraint=node.hostname==board-1
pass 30m
show redis
  update paused: update paused due to failure or early termination of task ID: it did not run within 10 min and is pending: no suitable node (scheduling constraints not satisfied on 2 nodes; volume only is in step only on board-3)
  redis.1 ok on n3: running, is running
  redis.1 new on nowhere: ready, is pending (no suitable node (scheduling constraints not satisfied on 2 nodes; volume only is in step only on board-3))
show volumes
  db: open on n2; n1 in step, n2 in step
  only: open on n3; n3 in step
