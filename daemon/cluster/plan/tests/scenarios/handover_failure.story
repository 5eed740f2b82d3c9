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
  update paused: update paused due to failure or early termination of task ID: No such image: missing
  pauses.1 ok on n2: running, is running
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on nowhere: ready, is pending (backing off after 2 failures in a row: not before 08:00:31 UTC)
  pauses.2 ok on n1: running, is running
show returns
  update rollback_completed: rollback completed: update rolled back due to failure or early termination of task ID: No such image: missing
  returns.1 ok on n2: running, is running
  returns.1 missing on n2: shutdown, is rejected (No such image: missing)
  returns.2 ok on n1: running, is running
show continues
  update completed: update completed
  continues.1 ok on n1: running, is running
  continues.1 missing on n1: shutdown, is rejected (No such image: missing)
  continues.1 missing on n2: shutdown, is rejected (No such image: missing)
  continues.1 missing on nowhere: ready, is pending (backing off after 2 failures in a row: not before 08:00:31 UTC)
  continues.2 ok on n2: running, is running
  continues.2 missing on n2: shutdown, is rejected (No such image: missing)
  continues.2 missing on n2: shutdown, is rejected (No such image: missing)
  continues.2 missing on nowhere: ready, is pending (backing off after 2 failures in a row: not before 08:00:34 UTC)
show once
  update paused: update paused due to failure or early termination of task ID: No such image: missing
  once.1 ok on n1: running, is running
  once.1 missing on n2: shutdown, is rejected (No such image: missing)
# An update without a change resumes the paused one, and retries its slot at once.
update pauses
pass 5s
show pauses
  update paused: update paused due to failure or early termination of task ID: No such image: missing
  pauses.1 ok on n2: running, is running
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on nowhere: ready, is pending (backing off after a failure: not before 08:00:38 UTC)
  pauses.2 ok on n1: running, is running
# A rollback restarts nothing.
rollback pauses
update continues image=new
pass 1m
show pauses
  update rollback_completed: rollback completed
  pauses.1 ok on n2: running, is running
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.1 missing on n2: shutdown, is rejected (No such image: missing)
  pauses.2 ok on n1: running, is running
show continues
  update completed: update completed
  continues.1 ok on n1: shutdown, is shutdown
  continues.1 missing on n1: shutdown, is rejected (No such image: missing)
  continues.1 missing on n2: shutdown, is rejected (No such image: missing)
  continues.1 missing on n2: shutdown, is rejected (No such image: missing)
  continues.1 new on n1: running, is running
  continues.2 ok on n2: shutdown, is shutdown
  continues.2 missing on n2: shutdown, is rejected (No such image: missing)
  continues.2 missing on n2: shutdown, is rejected (No such image: missing)
  continues.2 missing on n2: shutdown, is rejected (No such image: missing)
  continues.2 new on n2: running, is running
