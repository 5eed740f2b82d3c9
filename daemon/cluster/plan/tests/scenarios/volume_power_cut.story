# Both boards of a volume lose power. The last writes may be on the writer's card only, so the task waits for that board.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
down 1
down 2
pass 1h
up 2
pass 4m
show volumes
  db: open on n1; n1 in step, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (no suitable node (volume db waits a few minutes for board-1: the copy on board-2 may be missing the latest writes after a power cut; 1 node not available for new tasks))
up 1
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step

# The copies have met since: the loss of the writer's board alone is no reason to wait.
down 1
pass 10s
show volumes
  db: open on n2; n1 outdated, n2 in step
up 1
pass 10s

# The writer's board stays away: after five minutes the task starts with the other copy. A new leader begins the wait anew.
down 1
down 2
pass 10s
up 1
pass 4m
leader
pass 4m
show volumes
  db: open on n2; n1 in step, n2 in step
pass 70s
show volumes
  db: open on n1; n1 in step, n2 outdated
up 2
pass 10s

# A person ends the wait by draining the lost board.
down 1
down 2
pass 10s
up 2
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step
drain 1
pass 10s
show volumes
  db: open on n2; n1 outdated, n2 in step
