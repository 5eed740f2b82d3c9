//! New and typed keys of repositories.

use model::backup_key;

pub use backup_key::typed;

/// A new key.
///
/// # Errors
/// If the system gives no random bytes.
pub(super) fn new() -> anyhow::Result<String> {
    let random = model::password::random_bytes().map_err(anyhow::Error::msg)?;
    Ok(backup_key::generate(random))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_be_typed_in_many_ways() {
        let key = new().unwrap();
        assert_eq!((key.len(), key.split('-').count()), (34, 7));
        assert_ne!(key, new().unwrap());
        let ways = [
            key.clone(),
            format!(" {}\n", key.to_lowercase()),
            key.replace('-', ""),
            key.replace('-', " "),
        ];
        for way in ways {
            assert_eq!(typed(&way), key);
        }
        // The key of a repository created by restic.
        assert_eq!(typed("my Secret-1\n"), "my Secret-1");
    }
}
