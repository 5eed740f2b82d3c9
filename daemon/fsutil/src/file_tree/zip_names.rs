//! The names in zip archives. Programs of Windows write them in the system's code page, and the archive does not say in which.

use model::errdefs::Error;
use oem_cp::code_table::DECODING_TABLE_CP_MAP;
use rawzip::ZipFileHeaderRecord;
use rawzip::extra_fields::ExtraFieldId;

/// The code page that the format prescribes.
pub(super) const DEFAULT_CODE_PAGE: u16 = 437;

/// The name in the field that some programs add, unless the entry has been renamed since.
pub(super) fn unicode_name(record: &ZipFileHeaderRecord<'_>) -> Option<String> {
    let (_, field) = record
        .extra_fields()
        .find(|(id, _)| *id == ExtraFieldId::INFO_ZIP_UNICODE_PATH)?;
    let (checksum, name) = field.strip_prefix(&[1])?.split_first_chunk::<4>()?;

    let is_current = u32::from_le_bytes(*checksum) == rawzip::crc32(record.file_path().as_bytes());
    String::from_utf8(name.to_vec())
        .ok()
        .filter(|name| is_current && !name.is_empty())
}

/// Decodes a name.
///
/// # Errors
/// If the code page is unknown.
pub(super) fn decode(name: &[u8], code_page: u16) -> Result<String, Error> {
    let encoding = match code_page {
        932 => encoding_rs::SHIFT_JIS,
        936 => encoding_rs::GBK,
        949 => encoding_rs::EUC_KR,
        950 => encoding_rs::BIG5,
        65001 => encoding_rs::UTF_8,
        _ => {
            let unknown = || {
                Error::Invalid(format!(
                    "unknown code page {code_page}: use the number that chcp shows on that Windows, such as 850, 866 or 932"
                ))
            };
            let table = DECODING_TABLE_CP_MAP.get(&code_page).ok_or_else(unknown)?;
            return Ok(table.decode_string_lossy(name));
        }
    };
    Ok(encoding.decode_without_bom_handling(name).0.into_owned())
}

/// True of the Finder's notes on a file, which only macOS can use.
pub(super) fn is_of_finder(name: &[u8]) -> bool {
    name.starts_with(b"__MACOSX/")
}
