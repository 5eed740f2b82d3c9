# A standalone container keeps its board, whatever happens to that.
boards 3
run keeps image=ok
run fails image=crash:2
run goes --rm image=done:10
pass 5s
show keeps
  keeps.1 ok on n3: running, is running
show fails
  fails.1 crash:2 on n1: running, is running
show goes
  goes.1 done:10 on n2: running, is running
drain 1
down 2
drain 3
pass 60s
show keeps
  keeps.1 ok on n3: running, is running
show fails
  fails.1 crash:2 on n1: running, is failed (task: non-zero exit (1))
show goes
  goes.1 done:10 on n2: running, is running
active 1
active 3
up 2
# Only with its board it goes for good.
leave 1
leave 2
leave 3
pass 5s
show keeps
  no service keeps
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: fails.1 ID is assigned to board-1
  0 s: goes.1 ID is assigned to board-2
  0 s: keeps.1 ID is assigned to board-3
  65 s: container fails is removed with its board
  65 s: container goes is removed with its board
  65 s: container keeps is removed with its board
  65 s: keeps.1 is removed with its service
  65 s: fails.1 is removed with its service
  65 s: goes.1 is removed with its service
  65 s: keeps.1 ID is removed from the store
  65 s: fails.1 ID is removed from the store
  65 s: goes.1 ID is removed from the store
