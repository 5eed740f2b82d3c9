# Copies are where there is room, on boards with different labels, and fewest of them first.
boards 4
room 1 50
label 2 shelf=top
label 3 shelf=top
label 4 shelf=bottom
volume db spread=shelf
pass 5s
show volumes
  db: closed; n2 in step, n4 in step
volume web
volume mail copies=1
pass 5s
show volumes
  db: closed; n2 in step, n4 in step
  mail: closed; n3 in step
  web: closed; n2 in step, n3 in step

# A volume that nobody has written to yet goes where its tasks can run.
create inbox replicas=1 image=ok mount=mail constraint=node.id==n2
pass 10s
show volumes
  db: closed; n2 in step, n4 in step
  mail: open on n2; n2 in step
  web: closed; n2 in step, n3 in step
show inbox
  inbox.1 ok on n2: running, is running

# No board has room.
volume films size=5000
create cinema replicas=1 image=ok mount=films
pass 5s
show volumes
  db: closed; n2 in step, n4 in step
  films: closed; no copy
  mail: open on n2; n2 in step
  web: closed; n2 in step, n3 in step
show cinema
  cinema.1 ok on nowhere: running, is pending (no suitable node (no board can hold volume films: see docker volume inspect films))
