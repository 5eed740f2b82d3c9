# The card of a database's board fails. The program has the files of the other copy, and moves there.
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
card 1 fails
pass 1s
pass 20s
why
  12 s: volume db: the copy on board-1 is outdated
  12 s: postgres.1 leaves its board, where the volume's copy is unusable; replaced by ID
  12 s: postgres.1 ID is assigned to board-2
  13 s: postgres.1 may start
  13 s: volume db: is closed on board-1
  14 s: volume db: is opened on board-2
show volumes
  db: open on n2; n1 outdated, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: running, is running

# It stays like that: another board gets the copy.
pass 29m
show volumes
  db: open on n2; n1 outdated, n2 in step
pass 2m
show volumes
  db: open on n2; n2 in step, n3 in step
card 1 works

# A card that takes no files when its board is to open the volume: the task waits only while no other board will do.
volume web
pass 1s
card 1 fails
drain 2
create nginx replicas=1 image=ok mount=web
pass 10s
show nginx
  nginx.1 ok on n1: running, is preparing
active 2
pass 1s
pass 20s
show volumes
  db: open on n3; n2 in step, n3 in step
  web: open on n2; n1 outdated, n2 in step
show nginx
  nginx.1 ok on n1: shutdown, is shutdown
  nginx.1 ok on n2: running, is running
