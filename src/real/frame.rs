//! Frames, in which the processes of a run send all their data to each other. A frame is a length
//! (four bytes, little-endian) and that many bytes.

use std::io::{self, Read, Write};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Maximum length of a frame in bytes. The longest frames are lists of all objects. Even for the
/// largest cluster that fits on one machine, they are far shorter.
const LENGTH_MAX: u32 = 1 << 28;

/// Reads the body of a frame. Returns `None` if the stream ends between two frames, and an error if
/// it ends within one.
pub fn read(from: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut length = [0; 4];
    let mut got = 0;
    while got < length.len() {
        match from.read(&mut length[got..]) {
            Ok(0) if got == 0 => return Ok(None),
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(more) => got += more,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    let length = u32::from_le_bytes(length);
    if length > LENGTH_MAX {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("a frame of {length} bytes exceeds the maximum of {LENGTH_MAX}"),
        ));
    }
    let mut body = vec![0; length as usize];
    from.read_exact(&mut body)?;
    Ok(Some(body))
}

/// Encodes a value as a complete frame.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let body = postcard::to_vec(value).expect("every message between processes can be encoded");
    let length = u32::try_from(body.len()).expect("a frame is shorter than 4 GiB");
    [&length.to_le_bytes()[..], &body].concat()
}

/// Bytes that are copied at once. A `Vec<u8>` has the same encoding, but serde visits each of its
/// bytes.
pub struct Bytes(pub Vec<u8>);

impl Serialize for Bytes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> serde::Deserialize<'de> for Bytes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
        <&[u8]>::deserialize(deserializer).map(|bytes| Bytes(bytes.to_vec()))
    }
}

pub fn write(to: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    to.write_all(&encode(value))
}

/// Decodes the body of a frame.
pub fn value<T: DeserializeOwned>(body: &[u8]) -> io::Result<T> {
    postcard::from_bytes(body)
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "a frame is cut off or malformed"))
}

/// Reads and decodes a frame. Returns `None` if the stream ends between two frames.
pub fn next<T: DeserializeOwned>(from: &mut impl Read) -> io::Result<Option<T>> {
    read(from)?.map(|body| value(&body)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_can_be_read_back_and_a_torn_frame_is_an_error() {
        let mut bytes = encode(&(7u32, "seven".to_owned()));
        bytes.extend(encode(&(8u32, "eight".to_owned())));
        let mut from = &bytes[..];
        assert_eq!(next::<(u32, String)>(&mut from).expect("a frame can be read"), Some((7, "seven".to_owned())));
        assert_eq!(next::<(u32, String)>(&mut from).expect("a frame can be read"), Some((8, "eight".to_owned())));
        assert_eq!(next::<(u32, String)>(&mut from).expect("the stream ends between two frames"), None);
        let torn = &bytes[..bytes.len() - 1];
        let mut from = torn;
        next::<(u32, String)>(&mut from).expect("the first frame is complete");
        assert!(next::<(u32, String)>(&mut from).is_err());
        assert!(read(&mut &[255u8, 255, 255, 255][..]).is_err(), "the length exceeds the maximum");
    }
}
