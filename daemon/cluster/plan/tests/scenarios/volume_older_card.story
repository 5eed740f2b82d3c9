# A board's card is replaced by an older copy of it, while nobody uses the volume. What it has is not opened, and gets all from the other.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
update postgres replicas=0
pass 10s
show volumes
  db: closed; n1 in step, n2 in step
down 1
card 2 older
update postgres replicas=1
pass 10s
show volumes
  db: closed; n1 in step, n2 outdated
show postgres
  postgres.1 ok on nowhere: running, is pending (no suitable node (volume db is in step only on board-1; 1 node not available for new tasks))
up 1
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step
show postgres
  postgres.1 ok on n1: running, is running
