//! ring's SHA-256 behind the interface of RustCrypto's `sha2`, in that crate's place.
//!
//! `rustic_core` hashes each byte of a backup twice, and takes no other hash function. Without SHA instructions, as on a Pi 3 or 4, `sha2` has
//! only portable code, and ring has assembly. Both use the instructions where they exist.

pub use digest::{self, Digest};

use digest::block_api::{
    Block, BlockSizeUser, Buffer, BufferKindUser, Eager, FixedOutputCore, OutputSizeUser, UpdateCore,
};
use digest::consts::{U32, U64};
use digest::{HashMarker, Output};
use ring::digest::{Context, SHA256};

digest::buffer_fixed!(
    /// SHA-256.
    pub struct Sha256(Blocks);
    impl: BaseFixedTraits Default Clone HashMarker;
);

/// The hash of whole blocks, on which HMAC builds.
#[derive(Clone)]
pub struct Blocks(Context);

impl Default for Blocks {
    fn default() -> Self {
        Self(Context::new(&SHA256))
    }
}

impl HashMarker for Blocks {}

impl BlockSizeUser for Blocks {
    type BlockSize = U64;
}

impl BufferKindUser for Blocks {
    type BufferKind = Eager;
}

impl OutputSizeUser for Blocks {
    type OutputSize = U32;
}

impl UpdateCore for Blocks {
    fn update_blocks(&mut self, blocks: &[Block<Self>]) {
        self.0.update(Block::<Self>::slice_as_flattened(blocks));
    }
}

impl FixedOutputCore for Blocks {
    fn finalize_fixed_core(&mut self, rest: &mut Buffer<Self>, out: &mut Output<Self>) {
        self.0.update(rest.get_data());
        out.copy_from_slice(self.0.clone().finish().as_ref());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_does_not_depend_on_how_its_input_is_split() {
        let input: Vec<u8> = (0..=255).collect();
        for (length, piece) in [(0, 1), (55, 7), (64, 64), (65, 64), (256, 100)] {
            let mut hash = Sha256::new();
            input[..length].chunks(piece).for_each(|piece| hash.update(piece));
            assert_eq!(
                &hash.finalize()[..],
                ring::digest::digest(&SHA256, &input[..length]).as_ref()
            );
        }
    }
}
