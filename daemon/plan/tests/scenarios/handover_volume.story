# A replicated volume stays open for the old task while the new one is prepared, also on another board.
boards 3
volume db
volume only copies=1
pass 1s
create postgres replicas=1 image=ok mount=db
create redis replicas=1 image=ok mount=only
pass 10s
show volumes
update postgres image=stuck constraint=node.hostname==board-2
pass 30s
show postgres
show volumes
update postgres image=new
pass 30s
show postgres
show volumes
# The only copy of a volume moves to the board that the new task needs. The old task runs until then.
update redis image=new constraint=node.hostname==board-1
pass 30m
show redis
show volumes
# An earlier release prepares no task without its volumes, so the old task stops once the new one is placed there.
release 1 old
update postgres image=newer constraint=node.hostname==board-1
pass 30s
show postgres
# A new task that waits for a volume leaves the old one running.
room 1 0
room 2 0
room 3 0
volume more
update postgres mount=more
pass 11m
show postgres
