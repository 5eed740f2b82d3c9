# A user moves a volume. Constraints that name the old board follow, also in the spec that a rollback restores.
boards 3
create postgres replicas=1 image=ok mount=db constraint=node.hostname==board-1 restart=none
pass 10s
update postgres force
pass 20s
run tool image=ok mount=db mount=scratch constraint=node.id==n1
pass 10s
start move db 1 2
  refused: container tool uses volume scratch too, and needs all its volumes on one board: move them together (bramble volume move db scratch board-2)
start move db,scratch 1 2
start move db 1 3
  refused: volume db is in use by the operation "move db, scratch from board-1 to board-2": wait for it (bramble operation follow ID), or cancel it
pass 1m
show postgres
  update completed: update completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: running, is running
show tool
  tool.1 ok on n2: running, is running
rollback postgres
pass 1m
show postgres
  update rollback_completed: rollback completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on n2: running, is running
show data
  db: n2 files chosen
  scratch: n2 files chosen
show operations
  move db, scratch from board-1 to board-2: done

# A container of docker run stays on a drained board, and so does its volume.
update postgres restart=any
pass 30s
drain 2
pass 30s
show postgres
  update completed: update completed
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on n2: shutdown, is shutdown
  postgres.1 ok on nowhere: running, is pending (volume db is on board-2, which is drained, and can't move: container tool also uses the volume, and only moves with bramble volume move db scratch BOARD. End the drain (docker node update --availability active board-2), or fix what blocks the move)
