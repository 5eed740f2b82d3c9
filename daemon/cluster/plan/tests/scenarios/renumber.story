# A new router's LAN has addresses that networks of the cluster have had all along.
boards 3
network net
network mine 10.0.7.0/24
create web replicas=2 image=ok network=net network=mine
pass 5s
show addresses
  ingress 10.0.0.0/24: n1 10.0.0.2, n2 10.0.0.3, n3 10.0.0.4
  mine 10.0.7.0/24: n1 10.0.7.130, n2 10.0.7.131, web 10.0.7.211/24, web.1 10.0.7.2/24, web.2 10.0.7.3/24
  net 10.0.1.0/24: n1 10.0.1.5, n2 10.0.1.6, web 10.0.1.2/24, web.1 10.0.1.3/24, web.2 10.0.1.4/24
why
  0 s: network ingress gets subnet 10.0.0.0/24, VNI 4096
  0 s: network mine gets subnet 10.0.7.0/24, VNI 3355732
  0 s: network net gets subnet 10.0.1.0/24, VNI 113054
  0 s: web scales up to 2: 2 more
  0 s: web.1 ID is assigned to board-1
  0 s: web.2 ID is assigned to board-2
# One that is there for a moment only changes nothing.
lan 1 10.0.0.0/16 10.0.0.1/32
pass 3s
lan 1 192.168.1.0/24 192.168.1.1/32
pass 20s
why
# One that lasts gets them. Everybody keeps the number in the subnet; a subnet that a user chose stays.
lan 1 10.0.0.0/16 10.0.0.1/32
lan 2 10.0.0.0/16 10.0.0.1/32
pass 20s
why
  33 s: network ingress is renumbered to 10.1.0.0/24: a board's LAN overlaps 10.0.0.0/24
  33 s: network net is renumbered to 10.1.1.0/24: a board's LAN overlaps 10.0.1.0/24
show addresses
  ingress 10.1.0.0/24: n1 10.1.0.2, n2 10.1.0.3, n3 10.1.0.4
  mine 10.0.7.0/24: n1 10.0.7.130, n2 10.0.7.131, web 10.0.7.211/24, web.1 10.0.7.2/24, web.2 10.0.7.3/24
  net 10.1.1.0/24: n1 10.1.1.5, n2 10.1.1.6, web 10.1.1.2/24, web.1 10.1.1.3/24, web.2 10.1.1.4/24
show web
  web.1 ok on n1: running, is running
  web.2 ok on n2: running, is running
# Back and forth between two LANs: no network gets what it had to leave.
lan 1 10.1.0.0/24
lan 2 10.1.0.0/24
pass 20s
lan 1 10.0.0.0/24
lan 2 10.0.0.0/24
pass 20s
why
  53 s: network ingress is renumbered to 10.0.2.0/24: a board's LAN overlaps 10.1.0.0/24
show addresses
  ingress 10.0.2.0/24: n1 10.0.2.2, n2 10.0.2.3, n3 10.0.2.4
  mine 10.0.7.0/24: n1 10.0.7.130, n2 10.0.7.131, web 10.0.7.211/24, web.1 10.0.7.2/24, web.2 10.0.7.3/24
  net 10.1.1.0/24: n1 10.1.1.5, n2 10.1.1.6, web 10.1.1.2/24, web.1 10.1.1.3/24, web.2 10.1.1.4/24
lan 1 10.1.1.0/24 10.1.2.0/24
pass 60s
why
  93 s: network net is renumbered to 10.0.3.0/24: a board's LAN overlaps 10.1.1.0/24
