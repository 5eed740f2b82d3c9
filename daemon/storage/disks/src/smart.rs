//! A disk's SMART data, from `smartctl`.

use fsutil::program;
use model::DiskHealth;
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(20);
/// The ATA attributes 197 and 198, which count pending and uncorrectable sectors. `smartctl` has other names for them on models that
/// count something else there.
const BAD_SECTORS: [&str; 2] = ["Current_Pending_Sector", "Offline_Uncorrectable"];

/// None if the board lacks the program, the disk or its enclosure has no SMART, or the disk sleeps.
pub(crate) async fn read(disk: &str) -> Option<DiskHealth> {
    let words = ["--json", "--nocheck", "standby", "--health", "--attributes", disk];
    // Its exit status is not 0 for a failing disk either.
    parse(
        &program::output("smartctl", &words, "", TIMEOUT)
            .await
            .ok()?
            .stdout,
    )
}

fn parse(output: &[u8]) -> Option<DiskHealth> {
    let all: Value = serde_json::from_slice(output).ok()?;
    let attributes = all["ata_smart_attributes"]["table"]
        .as_array()
        .into_iter()
        .flatten();
    let bad = attributes.filter(|one| {
        one["name"]
            .as_str()
            .is_some_and(|name| BAD_SECTORS.contains(&name))
    });
    Some(DiskHealth {
        smart_passed: Some(all["smart_status"]["passed"].as_bool()?),
        temperature: all["temperature"]["current"]
            .as_u64()
            .filter(|degrees| *degrees > 0),
        percent_used: all["nvme_smart_health_information_log"]["percentage_used"].as_u64(),
        // Some makers keep other counters in the upper bytes.
        bad_sectors: bad
            .filter_map(|one| one["raw"]["value"].as_u64())
            .map(|raw| raw & 0xffff)
            .max(),
        io_errors: 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdicts_of_ata_and_nvme_disks_are_read() {
        let summary = |rest: &str| {
            parse(format!("{{{rest}}}").as_bytes())
                .unwrap_or_default()
                .summary()
        };
        let passed = r#""smart_status":{"passed":true},"temperature":{"current":41}"#;
        assert_eq!(summary(passed), "good, 41 °C");
        let ata = r#""ata_smart_attributes":{"table":[{"id":9,"raw":{"value":900}},{"id":197,"name":"Current_Pending_Sector","raw":{"value":8}}]}"#;
        assert_eq!(summary(&format!("{passed},{ata}")), "8 unreadable sectors, 41 °C");
        let crucial = ata.replace("Current_Pending_Sector", "Current_Pending_ECC_Cnt");
        assert_eq!(summary(&format!("{passed},{crucial}")), "good, 41 °C");
        let nvme = r#""nvme_smart_health_information_log":{"percentage_used":103}"#;
        assert_eq!(
            summary(&format!("{passed},{nvme}")),
            "103 % of its lifetime used, 41 °C"
        );
        assert_eq!(
            summary(r#""smart_status":{"passed":false}"#),
            "SMART predicts its failure"
        );
        assert_eq!(summary(r#""smartctl":{"exit_status":1}"#), "no SMART data");
    }
}
