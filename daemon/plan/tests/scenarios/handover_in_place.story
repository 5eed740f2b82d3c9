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
show each
show large
show single
show eye
# Both tasks of a slot count as one: the rest of the board is free for others.
create small replicas=1 image=ok memory=200
update dns image=new
update each image=new
update large image=new
update single image=new
update eye image=new
pass 30s
show dns
show each
show large
show single
show eye
show small
# A new task that does not fit even without the old one is never placed.
update large memory=900
pass 11m
show large
# An earlier release would reject the new task for its port, so there the old task stops first.
release 1 old
update dns image=stuck
pass 10s
show dns
