# A new task that can't be prepared leaves the old one running, whatever the failure action.
boards 2
create pauses replicas=2 image=ok action=pause
create returns replicas=2 image=ok action=rollback
create continues replicas=2 image=ok action=continue
create once replicas=1 image=ok restart=none
pass 10s
update pauses image=missing
update returns image=missing
update continues image=missing
update once image=missing
pass 20s
show pauses
show returns
show continues
show once
# An update without a change resumes the paused one, and retries its slot at once.
update pauses
pass 5s
show pauses
# A rollback restarts nothing.
rollback pauses
update continues image=new
pass 1m
show pauses
show continues
