//! The frames of SPDY/3 that the streams of Kubernetes use.

use clustersim_base::SortedMap;
use flate2::{Decompress, FlushDecompress};

/// SPDY's header block without a header: a stored block of zlib, and an empty one to flush it.
const NO_HEADERS: [u8; 14] = [0, 4, 0, 0xfb, 0xff, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

/// The constant with which both sides begin to compress headers ("SPDY Protocol, Draft 3",
/// 2.6.10.1).
const DICTIONARY: &[u8] = include_bytes!("spdy-dictionary.bin");
/// The bytes before zlib's first block: its header, and the checksum of the dictionary.
const ZLIB_HEADER: usize = 6;
const LONGEST_HEADERS: usize = 16 << 10;
/// In place of a stream: the control frame `SYN_REPLY`.
const REPLY: u32 = 0x8003_0002;

pub enum Frame<'a> {
    /// Its headers are compressed.
    Open {
        stream: u32,
        headers: &'a [u8],
    },
    Data {
        stream: u32,
        bytes: &'a [u8],
        is_last: bool,
    },
    Reset(u32),
    /// It has to be sent back.
    Ping,
    Other,
}

fn number(bytes: &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.first_chunk()?))
}

/// The first frame, and its length. `None` if it is not complete.
pub fn read(received: &[u8]) -> Option<(Frame<'_>, usize)> {
    let length = 8 + (number(received.get(4..)?)? & 0xff_ffff) as usize;
    let body = received.get(8..length)?;
    let frame = match (&received[..4], number(body)) {
        ([0x80, 3, 0, 1], Some(stream)) => Frame::Open { stream, headers: body.get(10..).unwrap_or_default() },
        ([0x80, 3, 0, 3], Some(stream)) => Frame::Reset(stream),
        ([0x80, 3, 0, 6], _) => Frame::Ping,
        ([0x80..=0xff, ..], _) => Frame::Other,
        _ => Frame::Data { stream: number(received)?, bytes: body, is_last: received[4] & 1 == 1 },
    };
    Some((frame, length))
}

/// `bytes` must be shorter than 16 MiB.
pub fn data(stream: u32, bytes: &[u8], is_last: bool) -> Vec<u8> {
    [&stream.to_be_bytes(), &(bytes.len() as u32 | u32::from(is_last) << 24).to_be_bytes(), bytes].concat()
}

/// The answer to [`Frame::Open`]. The first one of a connection begins the stream of zlib.
pub fn accept(stream: u32, is_first: bool) -> Vec<u8> {
    let start: &[u8] = if is_first { &[0x78, 1] } else { &[] };
    data(REPLY, &[&stream.to_be_bytes(), start, &NO_HEADERS].concat(), false)
}

/// Unpacks the headers of all streams of a connection, in their order.
#[derive(Default)]
pub struct Headers(Option<Decompress>);

impl Headers {
    pub fn is_unused(&self) -> bool {
        self.0.is_none()
    }

    /// `None` if they are damaged.
    pub fn read(&mut self, mut packed: &[u8]) -> Option<SortedMap<String, String>> {
        if self.is_unused() {
            // A stored block with the dictionary has the same effect as setting it.
            let length = DICTIONARY.len() as u16;
            self.unpack(&[&[0][..], &length.to_le_bytes(), &(!length).to_le_bytes(), DICTIONARY].concat())?;
            packed = packed.get(ZLIB_HEADER..)?;
        }
        let plain = self.unpack(packed)?;
        let mut rest = plain.get(4..)?;
        let mut text = || {
            let (own, after) = rest.get(4..)?.split_at_checked(number(rest)? as usize)?;
            rest = after;
            Some(String::from_utf8_lossy(own).into_owned())
        };
        Some(std::iter::from_fn(|| text().zip(text())).collect())
    }

    fn unpack(&mut self, packed: &[u8]) -> Option<Vec<u8>> {
        let mut plain = Vec::with_capacity(LONGEST_HEADERS);
        self.0
            .get_or_insert_with(|| Decompress::new(false))
            .decompress_vec(packed, &mut plain, FlushDecompress::Sync)
            .ok()?;
        Some(plain)
    }
}
