# An update goes on after a power cut: the time without a leader does not count against its new tasks.
boards 2
create web replicas=2 image=ok action=rollback
pass 30s
update web image=new
pass 2s
leaderless 1h
leader
pass 30s
show web
  update completed: update completed
  web.1 ok on n1: shutdown, is shutdown
  web.1 new on n1: running, is running
  web.2 ok on n2: shutdown, is shutdown
  web.2 new on n2: running, is running
