# The service of a lost board waits for a user's decision, also after the node's removal.
boards 4
create postgres replicas=1 image=ok mount=db
pass 10s
empty db
  refused: volume db is on no board that is down or removed, nor on a missing disk, so no task waits for it. To discard its files, remove them on their board
down 1
pass 48h
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (volume db is on board-1, which is down. Switch board-1 on. If it is lost: "bramble volume start-empty db" continues without the files, as the cluster knows no backup of them)
empty db
pass 20s
show postgres
  postgres.1 ok on n2: running, is running

# The board returns. Its files are kept, and are not taken for the volume.
up 1
pass 20s
show data
  db: n1 files superseded, n2 files chosen
update postgres constraint=node.hostname==board-1
pass 30s
show postgres
  update updating: update in progress
  postgres.1 ok on n2: running, is running
  postgres.1 ok on nowhere: ready, is pending (volume db is on board-2, which does not meet the service's constraints, and can't move: board-1 already has a volume db that contains files or is in use: see docker volume inspect board-1/db; postgres.1 can't run on board-3: scheduling constraints not satisfied on 1 node; postgres.1 can't run on board-4: scheduling constraints not satisfied on 1 node. Change the service's constraints to allow board-2, or fix what blocks the move)

# A user goes back to them.
use db 1
pass 30s
show data
  db: n1 files chosen, n2 files superseded
show postgres
  update completed: update completed
  postgres.1 ok on n1: running, is running

create redis replicas=1 image=ok mount=cache constraint=node.hostname!=board-2
pass 10s
down 3
leave 3
pass 20s
show redis
  redis.1 ok on n3: shutdown, is running
  redis.1 ok on nowhere: running, is pending (volume cache was on board-3, which was removed from the cluster. "bramble volume start-empty cache" continues without the files, as the cluster knows no backup of them)
