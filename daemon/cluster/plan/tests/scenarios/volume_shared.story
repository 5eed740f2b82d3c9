# Two services with one volume run on one board, and go to another one together.
boards 3
volume db
pass 1s
create postgres replicas=2 image=ok mount=db
create backup replicas=1 image=ok mount=db
pass 10s
show postgres
  postgres.1 ok on n1: running, is running
  postgres.2 ok on n1: running, is running
show backup
  backup.1 ok on n1: running, is running

# A service that may not be there says why it waits.
create report replicas=1 image=ok mount=db constraint=node.id==n3
pass 5s
show report
  report.1 ok on nowhere: running, is pending (no suitable node (scheduling constraints not satisfied on 2 nodes; volume db is in use on board-1))
remove report
drain 1
pass 15s
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: running, is running
  postgres.2 ok on n1: shutdown, is shutdown
  postgres.2 ok on n2: running, is running
show backup
  backup.1 ok on n1: shutdown, is shutdown
  backup.1 ok on n2: running, is running
show volumes
  db: open on n2; n1 in step, n2 in step
