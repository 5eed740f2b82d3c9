# An update whose tasks wait for another service goes on once that runs. It does not fail for it.
boards 2
create db replicas=1 image=ok
create web replicas=1 image=ok action=rollback label:bramble.depends_on=db
pass 30s
update db replicas=0
update web image=new
pass 12m
show web
  update updating: update in progress
  web.1 ok on n2: running, is running
  web.1 new on nowhere: ready, is pending (waits for service db, of which no task runs)
update db replicas=1
pass 1m
show web
  update completed: update completed
  web.1 ok on n2: shutdown, is shutdown
  web.1 new on n2: running, is running
