# With stop-first, the old task runs until the new one is prepared.
boards 2
create web replicas=1 image=ok
pass 10s
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: web scales up to 1: 1 more
  0 s: web.1 ID is assigned to board-1
update web image=new
pass 20s
why
  10 s: web: update in progress
  10 s: web.1 is updated by ID
  10 s: web.1 ID is assigned to board-1
  13 s: web.1 stops: its replacement is waiting to start
  14 s: web.1 may start
  20 s: web: update completed
# A slow pull is no downtime, and the next update replaces the task that is still pulling.
update web image=stuck
pass 5m
show web
  update updating: update in progress
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: running, is running
  web.1 stuck on n1: ready, is preparing
update web image=newer
pass 20s
show web
  update completed: update completed
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: shutdown, is shutdown
  web.1 stuck on n1: shutdown, is shutdown
  web.1 newer on n1: running, is running
# The board is lost meanwhile: the new task is replaced on another board, and waits for no predecessor.
update web image=stuck
pass 10s
down 1
pass 10s
show web
  update updating: update in progress
  web.1 new on n1: shutdown, is shutdown
  web.1 stuck on n1: shutdown, is shutdown
  web.1 newer on n1: shutdown, is running
  web.1 stuck on n1: shutdown, is preparing
  web.1 stuck on n2: running, is preparing
