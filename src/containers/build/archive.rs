//! Reads tar archives, as `ADD` does when it unpacks them.

use std::io::Read;

use super::files::{Entry, Node, Tree, clean, digest_of};

/// The files of an archive. `None`: the bytes are no archive. `Some(Err)`: an archive whose
/// compression is not supported, or a broken one.
pub fn unpack(bytes: &[u8]) -> Option<Result<Tree, String>> {
    if bytes.starts_with(&[0x1f, 0x8b]) {
        let mut unpacked = Vec::new();
        // An ordinary file may be compressed, too: then it is copied as it is.
        flate2::read::MultiGzDecoder::new(bytes).read_to_end(&mut unpacked).ok()?;
        return is_tar(&unpacked).then(|| read(&unpacked));
    }
    let others: [(&[u8], &str); 3] =
        [(b"BZh", "bzip2"), (&[0xfd, b'7', b'z', b'X', b'Z', 0], "xz"), (&[0x28, 0xb5, 0x2f, 0xfd], "zstd")];
    if let Some((_, name)) = others.iter().find(|(magic, _)| bytes.starts_with(magic)) {
        return Some(Err(format!("archives compressed with {name} are not read")));
    }
    is_tar(bytes).then(|| read(bytes))
}

/// Whether the first header is valid: its sum of bytes is right.
fn is_tar(bytes: &[u8]) -> bool {
    let Some(header) = bytes.get(..512) else { return false };
    let stored = std::str::from_utf8(&header[148..156]).unwrap_or_default();
    let stored = u32::from_str_radix(stored.trim_matches(['\0', ' ']), 8);
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    let field: u32 = header[148..156].iter().map(|byte| u32::from(*byte)).sum();
    stored == Ok(sum - field + 8 * u32::from(b' '))
}

fn read(bytes: &[u8]) -> Result<Tree, String> {
    let text = |error: std::io::Error| error.to_string();
    let mut tree = Tree::new();
    let mut archive = tar::Archive::new(bytes);
    for entry in archive.entries().map_err(text)? {
        let mut entry = entry.map_err(text)?;
        let path = clean(&String::from_utf8_lossy(&entry.path_bytes()));
        let header = entry.header();
        let (mode, kind) = (header.mode().map_err(text)? & 0o7777, header.entry_type());
        let owner = |id: std::io::Result<u64>| id.ok().and_then(|id| u32::try_from(id).ok()).unwrap_or(0);
        let (uid, gid) = (owner(header.uid()), owner(header.gid()));
        let link = entry.link_name_bytes().map(|name| String::from_utf8_lossy(&name).into_owned());
        let node = match link {
            _ if kind.is_dir() => Node::Folder,
            Some(target) if kind.is_symlink() => Node::Link(target),
            Some(target) if kind.is_hard_link() => match tree.get(&clean(&target)) {
                Some(Entry { node, .. }) => node.clone(),
                None => return Err(format!("{path} links to {target}, which the archive doesn't have")),
            },
            _ => {
                let mut content = Vec::new();
                entry.read_to_end(&mut content).map_err(text)?;
                Node::File { size: content.len() as u64, content: digest_of(&content) }
            }
        };
        if !path.is_empty() {
            tree.insert(path, Entry { node, mode, uid, gid });
        }
    }
    Ok(tree)
}
