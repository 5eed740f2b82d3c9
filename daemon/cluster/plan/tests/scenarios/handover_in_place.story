# The new task is prepared on the ports, reservations and devices of the old one, and takes them when that has stopped.
boards 1
create dns replicas=1 image=ok host-port=53
create each global image=ok host-port=80
create large replicas=2 image=ok memory=400 parallelism=0
create single replicas=1 image=ok max=1
create eye replicas=1 image=ok camera=1
pass 10s
update dns image=stuck
update each image=stuck
update large image=stuck
update single image=stuck
update eye image=stuck
pass 10s
show dns
  update updating: update in progress
  dns.1 ok on n1: running, is running
  dns.1 stuck on n1: ready, is preparing
show each
  update updating: update in progress
  each.n1 ok on n1: running, is running
  each.n1 stuck on n1: ready, is preparing
show large
  update updating: update in progress
  large.1 ok on n1: running, is running
  large.1 stuck on n1: ready, is preparing
  large.2 ok on n1: running, is running
  large.2 stuck on n1: ready, is preparing
show single
  update updating: update in progress
  single.1 ok on n1: running, is running
  single.1 stuck on n1: ready, is preparing
show eye
  update updating: update in progress
  eye.1 ok on n1: running, is running
  eye.1 stuck on n1: ready, is preparing
# Both tasks of a slot count as one: the rest of the board is free for others.
create small replicas=1 image=ok memory=200
update dns image=new
update each image=new
update large image=new
update single image=new
update eye image=new
pass 30s
show dns
  update completed: update completed
  dns.1 ok on n1: shutdown, is shutdown
  dns.1 stuck on n1: shutdown, is shutdown
  dns.1 new on n1: running, is running
show each
  update completed: update completed
  each.n1 ok on n1: shutdown, is shutdown
  each.n1 stuck on n1: shutdown, is shutdown
  each.n1 new on n1: running, is running
show large
  update completed: update completed
  large.1 ok on n1: shutdown, is shutdown
  large.1 stuck on n1: shutdown, is shutdown
  large.1 new on n1: running, is running
  large.2 ok on n1: shutdown, is shutdown
  large.2 stuck on n1: shutdown, is shutdown
  large.2 new on n1: running, is running
show single
  update completed: update completed
  single.1 ok on n1: shutdown, is shutdown
  single.1 stuck on n1: shutdown, is shutdown
  single.1 new on n1: running, is running
show eye
  update completed: update completed
  eye.1 ok on n1: shutdown, is shutdown
  eye.1 stuck on n1: shutdown, is shutdown
  eye.1 new on n1: running, is running
show small
  small.1 ok on n1: running, is running
# A new task that does not fit even without the old one is never placed.
update large memory=900
pass 11m
show large
  update paused: update paused due to failure or early termination of task ID: it did not run within 10 min and is pending: no suitable node (insufficient resources on 1 node)
  large.1 ok on n1: shutdown, is shutdown
  large.1 stuck on n1: shutdown, is shutdown
  large.1 new on n1: running, is running
  large.1 new on nowhere: ready, is pending (no suitable node (insufficient resources on 1 node))
  large.2 ok on n1: shutdown, is shutdown
  large.2 stuck on n1: shutdown, is shutdown
  large.2 new on n1: running, is running
  large.2 new on nowhere: ready, is pending (no suitable node (insufficient resources on 1 node))
