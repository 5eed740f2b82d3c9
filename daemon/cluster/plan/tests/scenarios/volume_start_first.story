# With start-first the new task runs beside the old one, so it has to be on the same board.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok order=start-first mount=db
pass 10s
update postgres image=new
pass 30s
show postgres
  update completed: update completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 new on n1: running, is running
show volumes
  db: open on n1; n1 in step, n2 in step
