# In a network without a free address, one old task at a time stops first to free its address.
boards 1
network small 10.5.0.0/29
create web replicas=3 image=ok network=small parallelism=0
pass 10s
show addresses
why
update web image=new
pass 1m
why
show web
