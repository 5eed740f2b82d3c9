# A local volume becomes a replicated one, which then moves.
boards 3
create postgres replicas=1 image=ok mount=db
pass 10s
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: postgres scales up to 1: 1 more
  0 s: postgres.1 ID is assigned to board-1
start replicate db 1
pass 30s
why
  10 s: replicate db on board-1: measuring
  11 s: replicate db on board-1: creating
  12 s: replicate db on board-1: opening
  12 s: volume replicating-ID: gets a copy on board-1
  12 s: volume replicating-ID: gets a copy on board-2
  12 s: volume replicating-ID: is opened on board-1
  13 s: replicate db on board-1: copying
  14 s: replicate db on board-1: stopping
  15 s: replicate db on board-1: syncing
  16 s: replicate db on board-1: closing
  16 s: volume replicating-ID: is closed on board-1
  17 s: replicate db on board-1: finishing
  17 s: volume db: is opened on board-1
  18 s: replicate db on board-1: done
show volumes
  db: open on n1; n1 in step, n2 in step
show data
start move-replicated db 3
pass 1m
show volumes
  db: open on n3; n1 in step, n3 in step
show postgres
  postgres.1 ok on n1: shutdown, is shutdown
  postgres.1 ok on n3: running, is running
show operations
  replicate db on board-1: done
  move db to board-3: done
