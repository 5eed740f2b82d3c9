//! The board's own part of `GET /bramble/board`, to which its node adds the rest.

use crate::sensors::Hardware;
use crate::slots;
use crate::slots::Paths;
use crate::system;
use model::{BoardReport, Condition, ConditionKind};

/// The conditions of the card's two systems, and of the firmware that starts them. Reads the card.
pub fn system_conditions(slots: &Paths) -> Vec<Condition> {
    let Some(facts) = slots::facts(slots) else {
        return Vec::new();
    };
    let condition = |problem| {
        Condition::new(ConditionKind::SystemUpdate, problem)
            .advise("run bramble slot status on the board for details")
    };
    let of_systems = facts.problems.into_iter().map(condition);
    let of_firmware = [
        crate::system_move::condition(slots),
        slots::eeprom::outdated(slots),
    ];
    of_systems.chain(of_firmware.into_iter().flatten()).collect()
}

/// The board's model, software and readings.
pub fn gather(hardware: &Hardware) -> BoardReport {
    let mut report = BoardReport {
        model: hardware.facts.model.clone(),
        serial: hardware.facts.serial.clone(),
        system: system::system(),
        ..BoardReport::default()
    };
    if let Ok(serde_json::Value::Object(readings)) = serde_json::to_value(&hardware.readings) {
        report.readings = readings;
    }
    report
}
