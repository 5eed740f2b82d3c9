//! Groups of things that are connected by what they share.

/// The groups in which each item is linked to the others, directly or not, in the order of their first items.
pub fn connected_groups<T>(items: Vec<T>, are_linked: impl Fn(&T, &T) -> bool) -> Vec<Vec<T>> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    for item in items {
        let is_linked = |group: &Vec<T>| group.iter().any(|other| are_linked(other, &item));
        let at = groups.iter().position(is_linked).unwrap_or(groups.len());
        let mut merged: Vec<T> = groups
            .extract_if(.., |group| is_linked(group))
            .flatten()
            .collect();
        merged.push(item);
        groups.insert(at, merged);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_item_joins_two_groups() {
        let share = |one: &&str, other: &&str| one.chars().any(|letter| other.contains(letter));
        let groups = connected_groups(vec!["ab", "x", "cd", "bc"], share);
        assert_eq!(groups, [vec!["ab", "cd", "bc"], vec!["x"]]);
    }
}
