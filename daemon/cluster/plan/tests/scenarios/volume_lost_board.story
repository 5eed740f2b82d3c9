# A board with a copy never comes back: after half an hour the copy is made anew elsewhere.
boards 4
volume db
pass 1s
create postgres replicas=1 image=ok mount=db
pass 10s
show volumes
  db: open on n1; n1 in step, n2 in step
down 2
pass 29m
show volumes
  db: open on n1; n1 in step, n2 outdated
pass 2m
show volumes
  db: open on n1; n1 in step, n3 in step

# The only board with everything in it is removed: nobody opens what is left, as it lacks something.
down 3
pass 10s
down 1
leave 1
up 3
pass 10s
show volumes
  db: closed; n3 outdated
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (no suitable node (no copy of volume db is in step: see docker volume inspect db; 1 node not available for new tasks))
