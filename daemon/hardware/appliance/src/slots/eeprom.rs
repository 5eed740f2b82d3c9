//! The boot EEPROM of a Pi 4 and newer, which performs trial boots. A Pi 3 and a Zero 2 W use the image's `bootcode.bin` for that.

use crate::slots::running::number;
use crate::slots::{Error, Paths};
use model::{Condition, ConditionKind, Timestamp};

/// The flag for `tryboot_a_b` in `/chosen/bootloader/capabilities` ("Device tree" in Raspberry Pi's documentation).
const TRYBOOT_A_B: u32 = 1 << 2;
/// The first build that knows the section `[tryboot]` of `autoboot.txt`: that of 2022-10-18 (rpi-eeprom's release notes).
const FIRST_BUILD: u32 = 1_666_051_200;
/// 2025-05-08. Raspberry Pi OS replaces any older EEPROM of a Pi 5 by itself, so Raspberry Pi's kernels may rely on this build.
const OLDEST_FOR_PI_5: u32 = 1_746_662_400;

/// The condition of a Pi 5 whose EEPROM is outdated. Its EEPROM holds all of its firmware, which system updates do not replace.
pub(crate) fn outdated(paths: &Paths) -> Option<Condition> {
    let built = number(&paths.eeprom_built()).filter(|built| *built < OLDEST_FOR_PI_5)?;
    let names = std::fs::read_to_string(paths.compatible()).ok()?;
    names.split('\0').find(|name| *name == "brcm,bcm2712")?;
    let day = Timestamp::from_second(built.into()).ok()?.strftime("%Y-%m-%d");
    let message = format!(
        "the boot EEPROM dates from {day}: newer kernels may not start with one from before May 2025"
    );
    let advice = "update the EEPROM with Raspberry Pi Imager (Misc utility images, Bootloader)";
    Some(Condition::new(ConditionKind::EepromOutdated, message).advise(advice))
}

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
    fn only_a_pi_5_with_an_eeprom_before_may_2025_has_a_condition() {
        let (pi_4, pi_5) = (
            "raspberrypi,4-model-b\0brcm,bcm2711\0",
            "raspberrypi,5-model-b\0brcm,bcm2712\0",
        );
        for (board, built, day) in [
            (pi_5, 1_698_684_310, Some("2023-10-30")),
            (pi_5, 1_746_713_597, None),
            (pi_4, 1_698_684_310, None),
        ] {
            let (_dir, paths) = empty_board();
            std::fs::create_dir_all(paths.eeprom_built().parent().unwrap()).unwrap();
            put(paths.release(), "VERSION=1\n");
            put(
                paths.autoboot(),
                crate::slots::autoboot::render(crate::slots::Slot::A),
            );
            put(paths.compatible(), board);
            put(paths.eeprom_built(), u32::to_be_bytes(built));
            let found = crate::report::system_conditions(&paths);
            assert_eq!(found.len(), usize::from(day.is_some()), "{found:?}");
            assert!(day.is_none_or(|day| found[0].message.contains(day)), "{found:?}");
        }
    }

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
