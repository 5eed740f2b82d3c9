//! A set of inodes of fixed size. It may contain inodes that were never added, which only costs a look at their files.

/// One MiB.
const BITS: u64 = 1 << 23;

#[derive(Clone, Default)]
pub(super) struct Inodes {
    /// Empty until the first inode is added.
    bits: Vec<u8>,
}

fn position(inode: u64) -> (usize, u8) {
    ((inode % BITS / 8) as usize, 1 << (inode % 8))
}

impl Inodes {
    pub fn add(&mut self, inode: u64) {
        if self.bits.is_empty() {
            self.bits = vec![0; (BITS / 8) as usize];
        }
        let (index, bit) = position(inode);
        if let Some(byte) = self.bits.get_mut(index) {
            *byte |= bit;
        }
    }

    /// The inode's lower half is enough.
    pub fn may_contain(&self, inode: u64) -> bool {
        let (index, bit) = position(inode);
        self.bits.get(index).is_some_and(|byte| byte & bit != 0)
    }
}
