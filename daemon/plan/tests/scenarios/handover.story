# With stop-first, the old task runs until the new one is prepared.
boards 2
create web replicas=1 image=ok
pass 10s
why
update web image=new
pass 20s
why
# A slow pull is no downtime, and the next update replaces the task that is still pulling.
update web image=stuck
pass 5m
show web
update web image=newer
pass 20s
show web
# The old task crashes meanwhile: the new one is its replacement.
update web image=stuck
pass 10s
down 1
pass 10s
show web
