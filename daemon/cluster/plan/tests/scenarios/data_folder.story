# A service stays on the board where it had a folder. A socket, or a folder that it only reads, does not hold it.
boards 3
create media replicas=1 image=ok mount=/srv/media
create proxy replicas=1 image=ok mount=/var/run/docker.sock ro=/srv/config
pass 10s
create noise replicas=4 image=ok constraint=node.hostname!=board-3
remove media
pass 10s
create media replicas=1 image=ok mount=/srv/media
pass 10s
show media
  media.1 ok on n1: running, is running
show data
  /srv/config: n2 files
  /srv/media: n1 files
drain 1
down 2
pass 30s
show media
  media.1 ok on n1: shutdown, is shutdown
  media.1 ok on nowhere: running, is pending (folder /srv/media is on board-1, which is drained. End the drain (docker node update --availability active board-1), or copy the folder to another board and run: bramble volume use /srv/media BOARD)
show proxy
  proxy.1 ok on n2: shutdown, is running
  proxy.1 ok on n3: running, is running
use /srv/media 3
pass 20s
show media
  media.1 ok on n1: shutdown, is shutdown
  media.1 ok on n3: running, is running
