//! The record of a run in a file, `record.bin.zst`: a zstd frame that holds a version byte and the
//! record.
//!
//! | version | encoding |
//! | --- | --- |
//! | 1 | never released |
//! | 2 | postcard, which depends on the order of variants and fields ([`format2`]) |
//! | 3 | MessagePack with the names of variants and fields |
//!
//! Version 3 is written. It allows new variants, and new fields with `#[serde(default)]`. A renamed
//! variant or field keeps its old name as `#[serde(alias = "...")]`. [`reasons`] completes records
//! that were written before 0.4.0.

mod format2;
pub(crate) mod reasons;

use std::fs;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use clustersim_simulator::engine::record::Record;
use serde::Serialize;

use super::files::{ReportError, write_whole};

/// The file's name in an output folder.
pub const FILE: &str = "record.bin.zst";
/// The version that is written. It is the first byte inside the frame.
pub const VERSION: u8 = 3;
/// The fastest of zstd's usual levels.
const LEVEL: i32 = 1;

/// Saves a record, completely or not at all.
pub fn save(record: &Record, path: &Path) -> Result<(), ReportError> {
    let dir = path.parent().unwrap_or(Path::new("."));
    let name = path.file_name().map_or_else(|| FILE.to_string(), |name| name.to_string_lossy().into_owned());
    write_whole(dir, &name, |path| export(record, path))
}

pub(crate) fn export(record: &Record, path: &Path) -> io::Result<()> {
    pack(VERSION, record, fs::File::create(path)?)
}

/// Writes a zstd frame with a checksum. It holds `version` and `value`, in MessagePack with names.
pub fn pack(version: u8, value: &impl Serialize, output: impl Write) -> io::Result<()> {
    let mut encoder = zstd::Encoder::new(output, LEVEL)?;
    encoder.include_checksum(true)?;
    let mut buffer = BufWriter::new(encoder);
    buffer.write_all(&[version])?;
    // The kind of an I/O error shows whether the disk is full.
    rmp_serde::encode::write_named(&mut buffer, value).map_err(|error| match error {
        rmp_serde::encode::Error::InvalidValueWrite(error) => error.into(),
        other => io::Error::other(other),
    })?;
    buffer.into_inner()?.finish().map(drop)
}

/// Reads a record of any released version.
pub fn read(path: &Path) -> Result<Record, ReportError> {
    let malformed = |why: String| ReportError::Malformed { path: path.to_path_buf(), why };
    clustersim_manifest::inputs::note(path);
    let file = fs::read(path).map_err(|source| ReportError::Read { path: path.to_path_buf(), source })?;
    let bytes = zstd::decode_all(file.as_slice()).map_err(|error| malformed(error.to_string()))?;
    let mut record: Record = match bytes.split_first() {
        Some((3, body)) => rmp_serde::from_slice(body).map_err(|error| malformed(error.to_string())),
        Some((2, body)) => {
            let body = format2::to_format_3(body).map_err(|error| malformed(error.to_string()))?;
            rmp_serde::from_slice(&body).map_err(|error| malformed(error.to_string()))
        }
        Some((version, _)) => Err(malformed(format!("it has version {version}, this program reads versions 2 and 3"))),
        None => Err(malformed("it is empty".to_string())),
    }?;
    if !record.has_reasons {
        reasons::restore(&mut record);
    }
    Ok(record)
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;
    use crate::synthetic::Full;

    #[test]
    fn an_error_of_the_output_keeps_its_kind() {
        let mut stream = Seed(1).stream("numbers");
        // The short list reaches the output only when the frame ends.
        for length in [100, 100_000] {
            let numbers: Vec<u64> = (0..length).map(|_| stream.next_u64()).collect();
            assert_eq!(pack(1, &numbers, Full).unwrap_err().kind(), io::ErrorKind::StorageFull, "{length}");
        }
    }
}
