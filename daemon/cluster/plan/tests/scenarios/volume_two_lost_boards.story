# Both boards of a volume stay away for long. The one that has everything keeps its copy until another one has caught up.
boards 4
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
down 2
drain 1
pass 31m
show volumes
  db: open on n3; n3 in step, n4 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n3: running, is running
