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
mod reasons;

use std::io::{self, Write};

use clustersim_simulator::engine::record::Record;
use serde::Serialize;

/// The file's name in an output folder.
pub const FILE: &str = "record.bin.zst";
/// The version that is written. It is the first byte inside the frame.
pub const VERSION: u8 = 3;
/// The fastest of zstd's usual levels.
const LEVEL: i32 = 1;

/// Writes a record in the current version.
pub fn write(record: &Record, output: &mut dyn Write) -> io::Result<()> {
    frame(VERSION, output, &|body| clustersim_bulk::encode_record(record, body))
}

/// Writes a zstd frame with a checksum. It holds `version` and `value`, in MessagePack with names.
pub fn pack(version: u8, value: &impl Serialize, mut output: impl Write) -> io::Result<()> {
    frame(version, &mut output, &|body| clustersim_bulk::encode(value, body))
}

fn frame(version: u8, output: &mut dyn Write, encode: &dyn Fn(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let mut encoder = zstd::Encoder::new(output, LEVEL)?;
    encoder.include_checksum(true)?;
    encoder.write_all(&[version])?;
    encode(&mut encoder)?;
    encoder.finish().map(drop)
}

/// Reads a record of any released version. The error says what is wrong with the bytes.
pub fn unpack(file: &[u8]) -> Result<Record, String> {
    let bytes = clustersim_bulk::decompress(file).map_err(|error| error.to_string())?;
    let mut record: Record = match bytes.split_first() {
        Some((3, body)) => rmp_serde::from_slice(body).map_err(|error| error.to_string()),
        Some((2, body)) => {
            let body = format2::to_format_3(body).map_err(|_| "its data is cut off or malformed")?;
            rmp_serde::from_slice(&body).map_err(|error| error.to_string())
        }
        Some((version, _)) => Err(format!("it has version {version}, this program reads versions 2 and 3")),
        None => Err("it is empty".to_string()),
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

    #[test]
    fn an_error_of_the_output_keeps_its_kind() {
        let mut stream = Seed(1).stream("numbers");
        // The short list reaches the output only when the frame ends.
        for length in [100, 100_000] {
            let numbers: Vec<u64> = (0..length).map(|_| stream.next_u64()).collect();
            let without_room: &mut [u8] = &mut [];
            assert_eq!(pack(1, &numbers, without_room).unwrap_err().kind(), io::ErrorKind::WriteZero, "{length}");
        }
    }
}
