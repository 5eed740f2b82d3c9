# A board is drained while the other one catches up, as in an update of all boards: the task goes on until it can run there.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
down 2
pass 10s
show volumes
  db: open on n1; n1 in step, n2 outdated
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  1 s: volume db: gets a copy on board-1
  1 s: volume db: gets a copy on board-2
  1 s: postgres scales up to 1: 1 more
  1 s: postgres.1 ID is assigned to board-1
  1 s: volume db: is opened on board-1
up 2
drain 1
pass 10s
why
  22 s: volume db: the copy on board-2 is in step
  22 s: postgres.1 leaves its board, which is drained; replaced by ID
  22 s: postgres.1 ID is assigned to board-2
  23 s: postgres.1 may start
  23 s: volume db: is closed on board-1
  24 s: volume db: is opened on board-2
