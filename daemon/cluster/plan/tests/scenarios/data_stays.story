# A service with one task runs where it has written, though other boards are emptier.
boards 3
create postgres replicas=1 image=ok mount=db label:bramble.rebalance=true
pass 10s
create noise replicas=4 image=ok constraint=node.hostname==board-1
pass 2m
show data
  db: n1 files chosen
update postgres image=new
pass 20s
kill postgres
pass 1s
pass 20s
show postgres
  update completed: update completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 new on n1: shutdown, is failed (task: non-zero exit (1))
  postgres.1 new on n1: running, is running
update postgres replicas=0
pass 20s
update postgres replicas=1
pass 20s
show postgres
  postgres.1 new on n1: running, is running
# As by docker stack rm and deploy, with another leader in between.
remove postgres
pass 20s
leader
create postgres replicas=1 image=ok mount=db
pass 20s
show postgres
  postgres.1 ok on n1: running, is running

# Scaled up by mistake and down again, it has the files from before.
update postgres replicas=2
pass 20s
show data
  db: n1 files chosen, n2 files
update postgres replicas=1
pass 20s
show postgres
  postgres.1 ok on n1: running, is running

# A board that is hot still takes the task, as no other has its data.
ails 1 hot
kill postgres
pass 1s
pass 30s
show postgres
  postgres.1 ok on n1: shutdown, is failed (task: non-zero exit (1))
  postgres.1 ok on n1: running, is running
