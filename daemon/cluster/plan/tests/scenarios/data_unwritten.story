# A volume that nobody has written to binds no task once its board has said so.
boards 3
create idle replicas=1 image=idle mount=unused
create reader replicas=1 image=ok ro=nothing
pass 10s
show data
  nothing: n2 empty
  unused: n1 files chosen
update idle replicas=0
pass 10s
show data
  nothing: n2 empty
  unused: n1 empty
down 1
down 2
update idle replicas=1
pass 20s
show idle
  idle.1 idle on n3: running, is running
show reader
  reader.1 ok on n2: shutdown, is running
  reader.1 ok on n3: running, is running

# While its task can write, a board that is lost may have files that it never reported.
up 1
down 3
pass 20s
show idle
  idle.1 idle on n3: shutdown, is running
  idle.1 idle on nowhere: running, is pending (volume unused is on board-3, which is down. Switch board-3 on. If it is lost: "bramble volume start-empty unused" continues without the files, as the cluster knows no backup of them)
