//! The boot EEPROM of a Pi 4 and newer, which performs trial boots. A Pi 3 and a Zero 2 W use the image's `bootcode.bin` for that.

use crate::slots::running::number;
use crate::slots::{Error, Paths};

/// The flag for `tryboot_a_b` in `/chosen/bootloader/capabilities` ("Device tree" in Raspberry Pi's documentation).
const TRYBOOT_A_B: u32 = 1 << 2;
/// The first build that knows the section `[tryboot]` of `autoboot.txt`: that of 2022-10-18 (rpi-eeprom's release notes).
const FIRST_BUILD: u32 = 1_666_051_200;

/// Checks that this board's EEPROM supports trial boots, if it reports its version or capabilities.
///
/// # Errors
/// If it does not.
pub(crate) fn check(paths: &Paths) -> Result<(), Error> {
    let built = number(&paths.eeprom_built());
    let capabilities = number(&paths.eeprom_capabilities());
    if built.is_none_or(|built| built >= FIRST_BUILD)
        && capabilities.is_none_or(|flags| flags & TRYBOOT_A_B != 0)
    {
        return Ok(());
    }
    Err(Error::Refused(
        "this board's boot EEPROM is older than October 2022 and does not support trial boots, so every \
         update would roll back. Update the EEPROM with Raspberry Pi Imager (Misc utility images, \
         Bootloader), then boot this card again"
            .to_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use crate::slots::testing::{empty_board, put};

    #[test]
    fn an_eeprom_that_can_t_try_a_slot_is_refused_with_what_to_do() {
        for (built, capabilities, good) in [
            // A Pi 3 tells neither.
            (None, None, true),
            (Some(1_736_437_000), Some(0x7f), true),
            (Some(1_619_698_000), None, false),
            (Some(1_619_698_000), Some(0x7f), false),
            (Some(1_736_437_000), Some(0x3), false),
        ] {
            let (_dir, paths) = empty_board();
            std::fs::create_dir_all(paths.eeprom_built().parent().unwrap()).unwrap();
            put(paths.mailbox(), "");
            for (path, value) in [
                (paths.eeprom_built(), built),
                (paths.eeprom_capabilities(), capabilities),
            ] {
                if let Some(value) = value {
                    std::fs::write(path, u32::to_be_bytes(value)).unwrap();
                }
            }
            let refused = crate::slots::restart::firmware(&paths)
                .err()
                .map(|error| error.to_string());
            assert_eq!(refused.is_none(), good, "{built:?} {capabilities:?}");
            assert!(refused.is_none_or(|why| why.contains("Imager")));
        }
    }
}
