# Both boards of a pair are lost one after the other. What the second one wrote alone is only there.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
down 1
pass 10s
show volumes
  db: open on n2; n1 outdated, n2 in step
down 2
pass 10s

# The first one is back, and its copy is outdated: the task waits for the second.
up 1
pass 10s
show volumes
  db: open on n2; n1 outdated, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (no suitable node (volume db is in step only on board-2; 1 node not available for new tasks))
up 2
pass 10s
show volumes
  db: open on n2; n1 in step, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on n2: running, is running
