# After an update from a release without local volumes, no task moves. Of twins, the one in use is the volume.
boards 3
trial 1 yes
manager 1
files db 1
files db 3
files idle 2
files idle 3
create postgres replicas=1 image=ok mount=db constraint=node.hostname==board-3
pass 10s
update postgres constraint=node.role==worker
pass 10s
# While a manager may return to a release that could not read them, each plan derives the objects anew. The rule holds all the same.
show store
  format First
leader
down 3
pass 20s
show postgres
  postgres.1 ok on n3: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (volume db is on board-3, which is down. Switch board-3 on. If it is lost: "bramble volume start-empty db" continues without the files, as the cluster knows no backup of them)
up 3
pass 20s
start move db 3 2
  refused: board-1 runs an older release, or has a new one on trial: update it first (bramble update)
trial 1 no
pass 10s
show store
  format Operations
show data
  db: n1 files, n3 files chosen
  idle: n2 files, n3 files
show postgres
  postgres.1 ok on n3: shutdown, is shutdown
  postgres.1 ok on n3: running, is running
