# The volumes of a drained board move with their services, which run on until the files are copied.
boards 3
create app replicas=1 image=ok mount=db mount=uploads
create cron replicas=1 image=ok mount=uploads
pass 10s
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: app scales up to 1: 1 more
  0 s: cron scales up to 1: 1 more
  0 s: app.1 ID is assigned to board-1
  0 s: cron.1 ID is assigned to board-1
drain 1
pass 30s
why
  10 s: move db, uploads from board-1 to board-2: started because a service has to leave its board
  10 s: move db, uploads from board-1 to board-2: measuring
  11 s: move db, uploads from board-1 to board-2: pulling
  12 s: move db, uploads from board-1 to board-2: copying
  13 s: move db, uploads from board-1 to board-2: stopping
  14 s: move db, uploads from board-1 to board-2: syncing
  15 s: move db, uploads from board-1 to board-2: finishing
  15 s: app.1 follows its volume to another board; replaced by ID
  15 s: cron.1 follows its volume to another board; replaced by ID
  15 s: app.1 ID is assigned to board-2
  15 s: cron.1 ID is assigned to board-2
  16 s: cron.1 may start
  16 s: app.1 may start
  20 s: move db, uploads from board-1 to board-2: done
show data
  db: n2 files chosen
  uploads: n2 files chosen
active 1

# A new constraint moves them too.
remove cron
update app constraint=node.hostname==board-3
pass 40s
show app
  update completed: update completed
  app.1 ok on n1: shutdown, is shutdown
  app.1 ok on n2: shutdown, is shutdown
  app.1 ok on n3: running, is running
show data
  db: n3 files chosen
  uploads: n3 files chosen

# Without room the service waits and says why, and the move is retried.
update app constraint=node.role==worker
full 1
full 2
drain 3
pass 30s
show app
  app.1 ok on n1: shutdown, is shutdown
  app.1 ok on n2: shutdown, is shutdown
  app.1 ok on n3: shutdown, is shutdown
  app.1 ok on nowhere: running, is pending (volume db is on board-3, which is drained, and can't move: n1 has no room; n2 has no room. End the drain (docker node update --availability active board-3), or fix what blocks the move)
roomy 2
pass 11m
show app
  app.1 ok on n1: shutdown, is shutdown
  app.1 ok on n2: shutdown, is shutdown
  app.1 ok on n3: shutdown, is shutdown
  app.1 ok on n2: running, is running
show operations
  move db, uploads from board-1 to board-2: done
  move db, uploads from board-2 to board-3: done
  move db, uploads from board-3 to board-1: failed (n1 has no room)
  move db, uploads from board-3 to board-2: done

# A drain that ends before the task was stopped moves nothing.
active 3
roomy 1
stall copying
drain 2
pass 10s
active 2
pass 10s
show app
  app.1 ok on n1: shutdown, is shutdown
  app.1 ok on n2: shutdown, is shutdown
  app.1 ok on n3: shutdown, is shutdown
  app.1 ok on n2: running, is running
show operations
  move db, uploads from board-1 to board-2: done
  move db, uploads from board-2 to board-3: done
  move db, uploads from board-3 to board-1: failed (n1 has no room)
  move db, uploads from board-3 to board-2: done
  move db, uploads from board-2 to board-1: cancelled
