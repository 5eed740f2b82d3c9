# A database's board dies. Another board has a copy with everything in it, and opens that.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step
show postgres
  postgres.1 ok on n1: running, is running
down 1
pass 10s
show volumes
  db: open on n2; n1 outdated, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on n2: running, is running

# It is back in time: it gets what it lacks.
up 1
pass 10s
show volumes
  db: open on n2; n1 in step, n2 in step
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  1 s: volume db: gets a copy on board-1
  1 s: volume db: gets a copy on board-2
  1 s: postgres scales up to 1: 1 more
  1 s: postgres.1 ID is assigned to board-1
  1 s: volume db: is opened on board-1
  11 s: postgres.1 lost its board, which is down; replaced by ID
  11 s: postgres.1 may start
  11 s: postgres.1 ID is assigned to board-2
  11 s: volume db: the copy on board-1 is outdated
  11 s: volume db: is opened on board-2
  22 s: volume db: the copy on board-1 is in step
