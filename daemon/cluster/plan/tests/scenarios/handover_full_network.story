# In a network without a free address, one old task at a time stops first to free its address.
boards 1
network small 10.5.0.0/29
create web replicas=3 image=ok network=small parallelism=0
pass 10s
show addresses
  ingress 10.0.0.0/24: n1 10.0.0.2
  small 10.5.0.0/29: n1 10.5.0.6, web 10.5.0.3/29, web.1 10.5.0.2/29, web.2 10.5.0.4/29, web.3 10.5.0.5/29
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: network small gets subnet 10.5.0.0/29, VNI 8914190
  0 s: web scales up to 3: 3 more
  0 s: web.1 ID is assigned to board-1
  0 s: web.2 ID is assigned to board-1
  0 s: web.3 ID is assigned to board-1
update web image=new
pass 1m
why
  10 s: web: update in progress
  10 s: web.1 is updated by ID
  10 s: web.2 is updated by ID
  10 s: web.3 is updated by ID
  10 s: web.2 is not placed: no available IPv4 addresses on this network's address pools: small (small)
  10 s: web.3 is not placed: no available IPv4 addresses on this network's address pools: small (small)
  10 s: web.1 is not placed: no available IPv4 addresses on this network's address pools: small (small)
  10 s: web.1 stops: its replacement is waiting to start
  11 s: web.1 may start
  11 s: web.1 ID is assigned to board-1
  11 s: web.2 stops: its replacement is waiting to start
  12 s: web.2 may start
  12 s: web.2 ID is assigned to board-1
  12 s: web.3 stops: its replacement is waiting to start
  13 s: web.3 may start
  13 s: web.3 ID is assigned to board-1
  23 s: web: update completed
show web
  update completed: update completed
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: running, is running
  web.2 ok on n1: shutdown, is shutdown
  web.2 new on n1: running, is running
  web.3 ok on n1: shutdown, is shutdown
  web.3 new on n1: running, is running
