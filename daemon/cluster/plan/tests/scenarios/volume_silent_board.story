# A volume fails over as soon as two boards find its writer silent, and the writer's copy is outdated in the same step.
boards 3
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
silent 1
pass 5s
show volumes
  db: open on n2; n1 outdated, n2 in step

# Without another copy that is in step, the task waits for its board.
silent 2
pass 5s
show volumes
  db: open on n2; n1 outdated, n2 in step
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on n2: running, is running
