# Swarm's way, for caches: by a label, or for all services without one.
boards 3
create cache replicas=1 image=ok mount=tiles label:bramble.volume_affinity=false constraint=node.hostname!=board-3
create thumbs replicas=1 image=ok mount=thumbs
create postgres replicas=1 image=ok mount=db label:bramble.volume_affinity=true constraint=node.hostname==board-1
pass 10s
down 1
pass 20s
show cache
  cache.1 ok on n1: shutdown, is running
  cache.1 ok on n2: running, is running
setting bramble.volume_affinity=false
down 2
pass 20s
show thumbs
  thumbs.1 ok on n2: shutdown, is running
  thumbs.1 ok on n3: running, is running
show postgres
  postgres.1 ok on n1: shutdown, is running
  postgres.1 ok on nowhere: running, is pending (volume db is on board-1, which is down. Switch board-1 on. If it is lost: "bramble volume start-empty db" continues without the files, as the cluster knows no backup of them)
