# The only copy of a volume leaves a drained board at once. Its task goes on there until another board has everything.
boards 3
volume db copies=1
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  1 s: volume db: gets a copy on board-1
  1 s: postgres scales up to 1: 1 more
  1 s: postgres.1 ID is assigned to board-1
  1 s: volume db: is opened on board-1
drain 1
pass 10s
why
  11 s: volume db: gets a copy on board-2
  12 s: volume db: the copy on board-2 is in step
  12 s: postgres.1 leaves its board, which is drained; replaced by ID
  12 s: postgres.1 ID is assigned to board-2
  13 s: postgres.1 may start
  13 s: volume db: is closed on board-1
  14 s: volume db: is opened on board-2
  15 s: volume db: no longer has a copy on board-1
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: running, is running
active 1
pass 10s
show volumes
  db: open on n2; n2 in step

# No other board has room: the task stops, and waits until one has.
room 1 50
room 3 50
pass 1s
drain 2
pass 10s
show volumes
  db: closed; n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on nowhere: running, is pending (no suitable node (volume db is in step only on board-2; 1 node not available for new tasks))
room 3 1000
pass 1s
pass 20s
show volumes
  db: open on n3; n3 in step

# A service that may only run on a drained board waits for that, and the volume stays there.
room 1 1000
pass 1s
volume web copies=1
create nginx replicas=1 image=ok mount=web constraint=node.id==n1
pass 10s
drain 1
pass 20s
show volumes
  db: open on n3; n3 in step
  web: closed; n1 in step
active 1
pass 10s
show volumes
  db: open on n3; n3 in step
  web: open on n1; n1 in step
