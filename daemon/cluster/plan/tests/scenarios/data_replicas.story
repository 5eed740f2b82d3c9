# Replicas and global services have a volume on each board. A slot prefers the one that it had.
boards 3
create web replicas=2 image=ok mount=cache
create agent global image=ok mount=state
pass 10s
create noise replicas=6 image=ok constraint=node.hostname!=board-3
pass 10s
update web image=new
pass 1m
show web
  update completed: update completed
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: running, is running
  web.2 ok on n2: shutdown, is shutdown
  web.2 new on n2: running, is running
show data
  cache: n1 files, n2 files
  state: n1 files, n2 files, n3 files
down 2
pass 30s
show web
  update completed: update completed
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: running, is running
  web.2 ok on n2: shutdown, is shutdown
  web.2 new on n2: shutdown, is running
  web.2 new on n3: running, is running

# A name with the slot in it gives each slot data of its own, which it needs.
up 2
create shard replicas=3 image=ok mount=shard-{{.Task.Slot}}
pass 20s
down 3
pass 30s
show shard
  shard.1 ok on n2: running, is running
  shard.2 ok on n3: shutdown, is running
  shard.2 ok on nowhere: running, is pending (volume shard-2 is on board-3, which is down. Switch board-3 on. If it is lost: "bramble volume start-empty shard-2" continues without the files, as the cluster knows no backup of them)
  shard.3 ok on n1: running, is running
