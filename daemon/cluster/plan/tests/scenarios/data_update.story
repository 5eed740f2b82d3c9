# A board that restarts, or that bramble update drains, is waited for.
boards 3
create postgres replicas=1 image=ok mount=db
pass 10s
label 1 bramble.updating=active
drain 1
pass 30s
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on nowhere: running, is pending (volume db is on board-1, which is being updated)
down 1
pass 2m
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on nowhere: running, is pending (volume db is on board-1, which is being updated)
up 1
active 1
pass 30s
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n1: running, is running
show operations
