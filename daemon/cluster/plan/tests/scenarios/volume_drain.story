# The tasks of a drained board stop, the volume is closed there, and opened where the other copy is.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  1 s: volume db: gets a copy on board-1
  1 s: volume db: gets a copy on board-2
  1 s: postgres scales up to 1: 1 more
  1 s: postgres.1 ID is assigned to board-1
  1 s: volume db: is opened on board-1
drain 1
pass 10s
why
  11 s: postgres.1 leaves its board, which is drained; replaced by ID
  11 s: postgres.1 ID is assigned to board-2
  12 s: postgres.1 may start
  12 s: volume db: is closed on board-1
  13 s: volume db: is opened on board-2
show volumes
  db: open on n2; n1 in step, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: running, is running

# An update of a board takes minutes. One that stays drained gives its copy up for another, whatever else changes on it.
pass 29m
show volumes
  db: open on n2; n1 in step, n2 in step
label 1 room=attic
pass 2m
show volumes
  db: open on n2; n2 in step, n3 in step
