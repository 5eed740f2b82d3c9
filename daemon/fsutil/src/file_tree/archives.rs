//! Reads the members of tar and zip archives.

use super::access::{Access, ReopenedFile};
use super::unpacking::{MAX_PATH, Member, MemberKind, Progress, Unpacker, unreadable};
use super::zip_names::{self, DEFAULT_CODE_PAGE};
use crate::compressed::decompressed;
use crate::tar_limit::limit_headers;
use model::errdefs::Error;
use model::{FileAttributes, FileOwner, Timestamp, UnpackOptions, Unpacked};
use rawzip::time::UtcDateTime;
use rawzip::{CompressionMethod, CreatorSystem, ReaderAt, ZipFileHeaderRecord, ZipLocator};
use std::io::{self, BufReader, Read};
use tar::EntryType;

const ZIP_MAGIC: [u8; 4] = *b"PK\x03\x04";
/// The first bytes of formats that can't be read.
const OTHER_FORMATS: [(&[u8], &str); 4] = [
    (b"\xfd7zX", "xz"),
    (b"BZh9", "bzip2"),
    (b"7z\xbc\xaf", "7z"),
    (b"Rar!", "RAR"),
];

/// Unpacks a tar archive, which may be compressed by gzip or zstd.
///
/// # Errors
/// If the archive is damaged, leads out of its folder, or does not fit. The members before the error stay.
pub fn unpack_stream(
    files: &impl Access,
    options: &UnpackOptions,
    archive: &mut dyn Read,
) -> Result<Unpacked, Error> {
    let mut silent = |_: &Unpacked| -> Result<(), Error> { Ok(()) };
    let mut unpacker = Unpacker::new(files, options, &mut silent);
    let outcome = read_tar(&mut unpacker, archive);
    unpacker.finish(outcome)
}

/// Unpacks an archive that is in the tree. It may also be a zip archive, which can't be read as a stream.
///
/// # Errors
/// As [`unpack_stream`].
pub fn unpack_file(
    files: &impl Access,
    options: &UnpackOptions,
    path: &str,
    progress: Progress<'_>,
) -> Result<Unpacked, Error> {
    let missing = || Error::NotFound(format!("{path} does not exist"));
    let mut file = ReopenedFile::find(files, path)?.ok_or_else(missing)?;
    let mut magic = [0; 4];
    file.read_from(&mut magic, 0)?;
    if let Some((_, format)) = OTHER_FORMATS.iter().find(|(start, _)| *start == magic) {
        return Err(unreadable(format!(
            "its format is {format}: use zip, tar, tar.gz or tar.zst"
        )));
    }

    let mut unpacker = Unpacker::new(files, options, &mut *progress);
    let outcome = match magic == ZIP_MAGIC {
        true => read_zip(&mut unpacker, file, options.code_page),
        false => read_tar(&mut unpacker, &mut file),
    };
    unpacker.finish(outcome)
}

fn read_tar(unpacker: &mut Unpacker<'_, impl Access>, archive: &mut dyn Read) -> Result<(), Error> {
    let (plain, limit) = limit_headers(decompressed(archive).map_err(unreadable)?);
    let mut archive = tar::Archive::new(plain);
    for entry in archive.entries().map_err(unreadable)? {
        let mut entry = entry.map_err(unreadable)?;
        // The library would read the records of a stray extension header into memory, whatever their size.
        let kind = entry.header().entry_type();
        if kind.is_pax_global_extensions() || kind.is_pax_local_extensions() {
            continue;
        }
        // The holes of a sparse file are not in the archive.
        let stored = if kind.is_gnu_sparse() {
            entry.header().entry_size().map_err(unreadable)?
        } else {
            entry.size()
        };
        limit.add_entry(stored);
        let member = tar_member(&mut entry).map_err(unreadable)?;
        unpacker.add(member, &mut entry)?;
    }
    // The checksum of gzip follows the last member. BSD's tar pads its output with zeros, which look like a further, invalid stream.
    limit.add_entry(0);
    match io::copy(&mut archive.into_inner(), &mut io::sink()) {
        Err(error) if error.to_string() != "invalid gzip header" => Err(unreadable(error)),
        _ => Ok(()),
    }
}

fn tar_member(entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Member> {
    let time = crate::unpack::modified(entry);
    let (header, target) = (
        entry.header(),
        entry.link_name_bytes().unwrap_or_default().into_owned(),
    );
    let id = |number: io::Result<u64>| u32::try_from(number.ok()?).ok();
    Ok(Member {
        name: entry.path_bytes().into_owned(),
        kind: match header.entry_type() {
            EntryType::Directory => MemberKind::Folder,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                MemberKind::File(entry.size())
            }
            EntryType::Symlink => MemberKind::Symlink(target),
            EntryType::Link => MemberKind::HardLink(target),
            _ => MemberKind::Special,
        },
        attributes: FileAttributes {
            mode: Some(header.mode()?),
            owner: id(header.uid())
                .zip(id(header.gid()))
                .map(|(user, group)| FileOwner { user, group }),
            modified: Timestamp::new(time.tv_sec(), i32::try_from(time.tv_nsec()).unwrap_or_default()).ok(),
        },
    })
}

impl<A: Access> ReaderAt for ReopenedFile<'_, A> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read_from(buffer, offset)
    }
}

fn read_zip<A: Access>(
    unpacker: &mut Unpacker<'_, A>,
    file: ReopenedFile<'_, A>,
    code_page: Option<u16>,
) -> Result<(), Error> {
    let (mut buffer, size) = (vec![0; rawzip::RECOMMENDED_BUFFER_SIZE], file.size);
    let archive = ZipLocator::new()
        .locate_in_reader(file, &mut buffer, size)
        .map_err(|(_, error)| unreadable(error))?;
    let mut records = archive.entries(&mut buffer);
    while let Some(record) = records.next_entry().map_err(unreadable)? {
        if record.flags().is_encrypted() {
            return Err(unreadable("it has a password"));
        }
        let name = zip_name(unpacker, &record, code_page)?;
        if zip_names::is_of_finder(&name) {
            continue;
        }

        let entry = archive.get_entry(record.wayfinder()).map_err(unreadable)?;
        let stored = BufReader::with_capacity(crate::PIECE, entry.reader());
        let plain: Box<dyn Read + '_> = match record.compression_method() {
            CompressionMethod::STORE => Box::new(stored),
            CompressionMethod::DEFLATE => Box::new(flate2::bufread::DeflateDecoder::new(stored)),
            CompressionMethod::DEFLATE64 => Box::new(deflate64::Deflate64Decoder::with_buffer(stored)),
            other => {
                return Err(unreadable(format!(
                    "its compression is {other}, and only Deflate and Deflate64 are supported"
                )));
            }
        };
        let mut content = entry.verifying_reader(plain);
        let member = zip_member(&record, name, &mut content).map_err(unreadable)?;
        unpacker.add(member, &mut content)?;
    }
    Ok(())
}

fn is_from_unix(record: &ZipFileHeaderRecord<'_>) -> bool {
    matches!(
        record.version_made_by().creator_system(),
        CreatorSystem::UNIX | CreatorSystem::MACOS
    )
}

/// An entry's path, in UTF-8 unless it comes from a Unix file system, whose names are any bytes.
fn zip_name(
    unpacker: &mut Unpacker<'_, impl Access>,
    record: &ZipFileHeaderRecord<'_>,
    code_page: Option<u16>,
) -> Result<Vec<u8>, Error> {
    let stored = record.file_path();
    let stored = stored.as_bytes();
    let known = zip_names::unicode_name(record).or_else(|| String::from_utf8(stored.to_vec()).ok());

    let name = match (known, code_page) {
        (Some(name), _) => name,
        (None, Some(code_page)) => zip_names::decode(stored, code_page)?,
        (None, None) if is_from_unix(record) => return Ok(stored.to_vec()),
        (None, None) => {
            let name = zip_names::decode(stored, DEFAULT_CODE_PAGE)?;
            unpacker.note_guessed_name(&name);
            name
        }
    };

    // Some programs of Windows write its separator. Before the decoding, that byte may be half of a character.
    Ok(if is_from_unix(record) {
        name
    } else {
        name.replace('\\', "/")
    }
    .into_bytes())
}

fn zip_member(record: &ZipFileHeaderRecord<'_>, name: Vec<u8>, content: &mut dyn Read) -> io::Result<Member> {
    let is_unix = is_from_unix(record);
    let kind = if name.ends_with(b"/") {
        MemberKind::Folder
    } else if record.mode().is_symlink() {
        let mut target = Vec::new();
        Read::take(content, MAX_PATH as u64).read_to_end(&mut target)?;
        MemberKind::Symlink(target)
    } else {
        MemberKind::File(record.uncompressed_size_hint())
    };
    // A time without a zone is taken as UTC.
    let time = record.last_modified();
    let time = UtcDateTime::from_components(
        time.year(),
        time.month(),
        time.day(),
        time.hour(),
        time.minute(),
        time.second(),
        0,
    );
    let attributes = FileAttributes {
        mode: Some(record.mode().permissions() & 0o777).filter(|mode| is_unix && *mode != 0),
        owner: None,
        modified: time.and_then(|time| Timestamp::from_second(time.to_unix()).ok()),
    };
    Ok(Member {
        name,
        kind,
        attributes,
    })
}
