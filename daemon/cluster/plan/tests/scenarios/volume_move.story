# A person moves a volume to another board: that one gets a copy, and the task follows once it has everything.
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
move db 3
pass 10s
why
  11 s: volume db: gets a copy on board-3
  12 s: volume db: the copy on board-3 is in step
  12 s: postgres.1 follows its volume to another board; replaced by ID
  12 s: postgres.1 ID is assigned to board-3
  13 s: postgres.1 may start
  13 s: volume db: is closed on board-1
  14 s: volume db: is opened on board-3
  15 s: volume db: no longer has a copy on board-1
  15 s: volume db: has moved to board-3
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n3: running, is running

# Of two copies, the one that is not in use makes room for the new one.
volume web
pass 1s
create nginx replicas=1 image=ok mount=web
pass 10s
show volumes
  db: open on n3; n3 in step
  web: open on n1; n1 in step, n2 in step
move web 3
pass 10s
show volumes
  db: open on n3; n3 in step
  web: open on n3; n1 in step, n3 in step

# A service that may not run on the chosen board stays, and so does its volume until a person gives the move up.
volume files copies=1
create nas replicas=1 image=ok mount=files constraint=node.id==n2
pass 10s
move files 1
pass 20s
show volumes
  db: open on n3; n3 in step
  files: open on n2; n2 in step, n1 in step
  web: open on n3; n1 in step, n3 in step
show nas
  nas.1 ok on n2: running, is running
move files 2
pass 10s
show volumes
  db: open on n3; n3 in step
  files: open on n2; n2 in step
  web: open on n3; n1 in step, n3 in step
