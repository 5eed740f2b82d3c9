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
pass 5m
show web
show stays
show db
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
