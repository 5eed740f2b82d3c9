# A manager that was restored to a new card without a volume does not start that volume's service empty.
boards 1
create postgres replicas=1 image=ok mount=db
pass 10s
card 1 new
kill postgres
pass 1s
pass 30s
show postgres
  postgres.1 ok on n1: shutdown, is failed (task: non-zero exit (1))
  postgres.1 ok on nowhere: running, is pending (volume db was on board-1, which now has another card. "bramble volume start-empty db" continues without the files, as the cluster knows no backup of them)
# The volume is restored.
files db 1
pass 1s
pass 10s
show postgres
  postgres.1 ok on n1: shutdown, is failed (task: non-zero exit (1))
  postgres.1 ok on n1: running, is running

# A volume that a user has removed is forgotten.
remove postgres
pass 10s
discard db 1
pass 10s
show data
