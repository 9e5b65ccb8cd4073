//! Writes the files of a run that grow with its number of pods: four [`tables`], and the record.
//! It also decompresses records. This crate is optimised, so that `report` and `saved` need not be.

pub mod sheet;
pub mod tables;

use std::io::{self, BufWriter, Write};

use clustersim_simulator::engine::record::Record;
use serde::Serialize;

/// [`encode`] for a record. A caller's own copy of that generic function would not be optimised.
#[inline(never)]
pub fn encode_record(record: &Record, output: &mut dyn Write) -> io::Result<()> {
    encode(record, output)
}

/// The bytes in a zstd frame. Like [`encode_record`], it spares its caller a copy of generic code.
#[inline(never)]
pub fn decompress(frame: &[u8]) -> io::Result<Vec<u8>> {
    zstd::decode_all(frame)
}

/// Writes a value as MessagePack, with the names of its fields and variants.
pub fn encode(value: &impl Serialize, output: &mut dyn Write) -> io::Result<()> {
    let mut buffer = BufWriter::with_capacity(1 << 17, output);
    // The kind of an I/O error shows whether the disk is full.
    rmp_serde::encode::write_named(&mut buffer, value).map_err(|error| match error {
        rmp_serde::encode::Error::InvalidValueWrite(error) => error.into(),
        other => io::Error::other(other),
    })?;
    buffer.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
}
