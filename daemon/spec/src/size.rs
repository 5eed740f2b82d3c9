//! Sizes as the docker command and people write them.

/// `64m`, `1.5g`, `2 TiB` and the like, in bytes. Units are powers of 1024, however they are written.
pub fn bytes(text: &str) -> Option<u64> {
    let text = text.trim().to_lowercase();
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.');
    let (number, unit) = text.split_at(end.unwrap_or(text.len()));
    let shift = match unit.trim_start() {
        "" | "b" => 0,
        "k" | "kb" | "kib" => 10,
        "m" | "mb" | "mib" => 20,
        "g" | "gb" | "gib" => 30,
        "t" | "tb" | "tib" => 40,
        "p" | "pb" | "pib" => 50,
        _ => return None,
    };
    let (whole, part) = number.split_once('.').unwrap_or((number, "0"));
    let whole = whole.parse::<u64>().ok()?.checked_mul(1 << shift)?;
    // Further digits are ignored: nobody means them.
    let digits = part.get(..part.len().min(9))?;
    let parts = 10u128.pow(u32::try_from(digits.len()).ok()?);
    let part = (digits.parse::<u128>().ok()? << shift) / parts;
    whole.checked_add(u64::try_from(part).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_are_powers_of_1024() {
        for (text, size) in [
            ("7", 7),
            ("1k", 1024),
            ("64M", 64 << 20),
            (" 2gb ", 2 << 30),
            ("4GiB", 4 << 30),
            ("4 GB", 4 << 30),
            ("1.5g", 3 << 29),
            ("0.25t", 1 << 38),
            ("1.0b", 1),
        ] {
            assert_eq!(bytes(text), Some(size), "{text}");
        }
        for bad in [
            "",
            "m",
            "-1",
            "1.",
            ".5g",
            "1.2.3g",
            "1,5g",
            "4gg",
            "4gi",
            "4é",
            "1e3",
            "99999999999g",
            "16384p",
        ] {
            assert_eq!(bytes(bad), None, "{bad}");
        }
    }
}
