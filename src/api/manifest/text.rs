//! Decodes the bytes of input files. All text input goes through [`text`].

use std::borrow::Cow;

use super::{InputError, Place};

/// Decodes a file that is saved as UTF-8, or as UTF-16, which PowerShell's `>` and Notepad write.
///
/// A byte-order mark at the beginning determines the encoding and is removed. UTF-16 without a mark
/// is recognized by a zero byte in the first character, which no other text has. An error contains
/// the position of the first invalid character.
pub fn text<'b>(file: &str, bytes: &'b [u8]) -> Result<Cow<'b, str>, InputError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(InputError::new(file, None, "", "the file is UTF-32 text".to_owned()).expecting("UTF-8"))
        }
        [0xff, 0xfe, rest @ ..] => utf16(file, rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(file, rest, u16::from_be_bytes),
        [1..=u8::MAX, 0, ..] => utf16(file, bytes, u16::from_le_bytes),
        [0, 1..=u8::MAX, ..] => utf16(file, bytes, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8(file, rest),
        _ => utf8(file, bytes),
    }
}

fn utf8<'b>(file: &str, bytes: &'b [u8]) -> Result<Cow<'b, str>, InputError> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let before = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        let message = format!("the byte 0x{:02x} is not UTF-8 text", bytes[error.valid_up_to()]);
        InputError::new(file, Some(end_of(&before)), "", message).expecting("a file that is saved as UTF-8")
    })
}

fn utf16(file: &str, bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'static, str>, InputError> {
    let (pairs, odd) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for letter in char::decode_utf16(pairs.iter().map(|pair| unit(*pair))) {
        match letter {
            Ok(letter) => text.push(letter),
            Err(_) => return Err(not_utf16(file, &text)),
        }
    }
    if odd.is_empty() { Ok(Cow::Owned(text)) } else { Err(not_utf16(file, &text)) }
}

fn not_utf16(file: &str, before: &str) -> InputError {
    let message = "the file begins as UTF-16 text, but this character is not valid UTF-16".to_owned();
    InputError::new(file, Some(end_of(before)), "", message).expecting("a file that is saved as UTF-8")
}

/// The position directly after `text`, which is the beginning of a file.
fn end_of(text: &str) -> Place {
    let line = text.matches('\n').count() as u32 + 1;
    let column = text.rsplit('\n').next().unwrap_or("").chars().count() as u32 + 1;
    Place { line, column }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(bytes: &[u8]) -> Result<String, String> {
        text("x.yaml", bytes).map(Cow::into_owned).map_err(|error| error.to_string())
    }

    #[test]
    fn a_byte_order_mark_decides_how_a_file_is_read() {
        let wanted = "name: käse 🧀\n";
        let units = || wanted.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        let marked = |mark: &[u8], rest: &[u8]| [mark, rest].concat();
        for bytes in [
            wanted.as_bytes().to_vec(),
            marked(b"\xef\xbb\xbf", wanted.as_bytes()),
            marked(b"\xff\xfe", &little),
            marked(b"\xfe\xff", &big),
            little,
            big,
        ] {
            assert_eq!(of(&bytes).as_deref(), Ok(wanted), "{bytes:02x?}");
        }
    }

    #[test]
    fn invalid_text_is_rejected_with_its_position() {
        assert_eq!(
            of(b"name: a\nk\xe4se: 1\n").unwrap_err(),
            "x.yaml:2:2: the byte 0xe4 is not UTF-8 text (expected a file that is saved as UTF-8)"
        );
        assert!(of(b"\xff\xfea\0b").unwrap_err().starts_with("x.yaml:1:2: "), "half a character");
        assert!(of(b"\xff\xfe\0\0a\0\0\0").unwrap_err().contains("UTF-32"));
        assert_eq!(of(b"").as_deref(), Ok(""));
    }
}
