# Services that name one volume run on one board, also if they are created at once, or the reader comes first.
boards 3
create app replicas=1 image=ok mount=files
create cron replicas=1 image=ok mount=files
create viewer replicas=1 image=ok ro=pages
pass 10s
create editor replicas=1 image=ok mount=pages
create proxy replicas=2 image=ok ro=files
pass 10s
show data
  files: n1 files chosen
  pages: n2 files chosen
show app
  app.1 ok on n1: running, is running
show cron
  cron.1 ok on n1: running, is running
show proxy
  proxy.1 ok on n1: running, is running
  proxy.2 ok on n1: running, is running
show viewer
  viewer.1 ok on n2: running, is running
show editor
  editor.1 ok on n2: running, is running

# A task whose volumes are on two boards waits.
create both replicas=1 image=ok mount=files mount=pages
pass 10s
show both
  both.1 ok on nowhere: running, is pending (volume pages is on board-2 and volume files is on board-1, but a task needs both on the same board. Move the volume: bramble volume move pages board-1)
start move pages 2 1
pass 30s
show both
  both.1 ok on n1: running, is running
show viewer
  viewer.1 ok on n2: shutdown, is shutdown
  viewer.1 ok on n1: running, is running
show operations
  move pages from board-2 to board-1: done
