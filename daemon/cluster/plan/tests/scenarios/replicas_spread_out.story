# Replicas without data return to boards that come back: soon if all are on one board, and never if their owner forbids it.
boards 3
create web replicas=3 image=ok
create stays replicas=3 image=ok label:bramble.rebalance=false
create db replicas=3 image=ok mount=data label:bramble.volume_affinity=false
pass 1m
down 2
down 3
pass 1m
up 2
up 3
pass 15s
show web
  web.1 ok on n1: running, is running
  web.2 ok on n2: shutdown, is shutdown
  web.2 ok on n1: shutdown, is shutdown
  web.2 ok on n2: running, is running
  web.3 ok on n3: shutdown, is shutdown
  web.3 ok on n1: running, is running
pass 5m
show web
  web.1 ok on n1: running, is running
  web.2 ok on n2: shutdown, is shutdown
  web.2 ok on n1: shutdown, is shutdown
  web.2 ok on n2: running, is running
  web.3 ok on n3: shutdown, is shutdown
  web.3 ok on n1: shutdown, is shutdown
  web.3 ok on n3: running, is running
show stays
  stays.1 ok on n1: running, is running
  stays.2 ok on n2: shutdown, is shutdown
  stays.2 ok on n1: running, is running
  stays.3 ok on n3: shutdown, is shutdown
  stays.3 ok on n1: running, is running
show db
  db.1 ok on n1: running, is running
  db.2 ok on n2: shutdown, is shutdown
  db.2 ok on n1: running, is running
  db.3 ok on n3: shutdown, is shutdown
  db.3 ok on n1: running, is running
# A replica that may have written to its image's volume stays.
create cache replicas=3 image=ok
pass 1m
down 2
pass 1s
anonymous 1
anonymous 3
pass 1m
up 2
pass 5m
show cache
  cache.1 ok on n2: shutdown, is shutdown
  cache.1 ok on n3: running, is running
  cache.2 ok on n3: running, is running
  cache.3 ok on n1: running, is running
