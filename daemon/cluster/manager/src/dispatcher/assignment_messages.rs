//! A difference as messages that a node can take, however many and large its tasks are.

use super::assignments::AssignmentChanges;
use rpc::proto::Assign;
use std::iter::from_fn;

/// Tasks are gathered up to this size, in bytes. A larger one goes by itself.
const MAX_BATCH: usize = 1 << 20;

/// Assignments from the one after `number` on. Only a single first one can say that these are all tasks: in parts, the ones that the
/// node has beyond them are named as gone.
pub(super) fn assignments(changes: &AssignmentChanges, number: u64) -> impl Iterator<Item = Assign> {
    let tasks = changes.tasks.iter();
    let mut left = tasks.map(|task| rpc::encode(&**task)).peekable();
    let (mut at, mut over) = (number, false);
    from_fn(move || {
        if over {
            return None;
        }
        let (mut tasks, mut size) = (Vec::new(), 0);
        while let Some(task) = left.next_if(|task| tasks.is_empty() || size + task.len() <= MAX_BATCH) {
            size += task.len();
            tasks.push(task);
        }
        at += 1;
        over = left.peek().is_none();
        let (first, last) = (at == number + 1, over);
        let names = |wanted: bool, names: Vec<String>| if wanted { names } else { Vec::new() };
        Some(Assign {
            number: at,
            whole: at == 1 && last,
            complete: number == 0 && last,
            expected_marks: changes
                .marks
                .as_ref()
                .filter(|_| first)
                .map(rpc::encode)
                .unwrap_or_default(),
            tasks,
            // What ends makes room for what begins, and files are read until then.
            gone: names(first, changes.gone.iter().map(ToString::to_string).collect()),
            files_gone: names(last, changes.files_gone.iter().map(ToString::to_string).collect()),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn changes(tasks: usize, size: usize) -> AssignmentChanges {
        let task = |number: usize| {
            let mut task = model::Task {
                id: number.to_string().into(),
                ..model::Task::default()
            };
            task.status.message = "x".repeat(size);
            Arc::new(task)
        };
        AssignmentChanges {
            tasks: (0..tasks).map(task).collect(),
            gone: vec!["gone".into()],
            ..AssignmentChanges::default()
        }
    }

    #[test]
    fn few_tasks_are_one_message_and_at_the_beginning_all() {
        let all: Vec<Assign> = assignments(&changes(3, 10), 0).collect();
        assert_eq!(all.len(), 1);
        assert!(all[0].whole && all[0].tasks.len() == 3);
        let later: Vec<Assign> = assignments(&changes(0, 0), 4).collect();
        assert_eq!((later.len(), later[0].number, later[0].whole), (1, 5, false));
    }

    #[test]
    fn many_large_tasks_are_messages_of_bounded_size_none_of_which_ends_others() {
        let all: Vec<Assign> = assignments(&changes(40, 200_000), 0).collect();
        assert_eq!(all.iter().map(|part| part.tasks.len()).sum::<usize>(), 40);
        assert!(all.len() > 5);
        for (at, part) in all.iter().enumerate() {
            assert!(part.tasks.iter().map(bytes::Bytes::len).sum::<usize>() <= MAX_BATCH);
            assert!(!part.whole);
            assert_eq!(part.complete, at + 1 == all.len());
            assert_eq!(part.number, at as u64 + 1);
            assert_eq!(part.gone.is_empty(), at > 0);
        }
        assert_eq!(assignments(&changes(2, 2 * MAX_BATCH), 0).count(), 2);
    }
}
