//! Finds out whether a chart reads the clock. Helm has no option that sets it.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

use flate2::read::GzDecoder;
use regex_lite::Regex;

use crate::files::has_ending;

/// The most bytes of an archive that are searched. Helm refuses a larger chart.
const LARGEST_CHART: u64 = 100 << 20;

/// Whether a template calls the function `now`.
pub fn is_read_in(text: &str) -> bool {
    static CALL: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?:^|[\s(|=])now(?:$|[\s)|])").expect("the expression is valid"));
    let mut actions = text.split("{{").skip(1).filter_map(|rest| Some(rest.split_once("}}")?.0));
    actions.any(|action| {
        let action = action.trim_matches('-').trim();
        let mut code = action.split('"').step_by(2);
        !action.starts_with("/*") && code.any(|piece| piece.contains("now") && CALL.is_match(piece))
    })
}

/// The same for a file, an archive, or all files below a folder.
pub fn is_read_below(path: &Path) -> bool {
    if path.is_dir() {
        // A link to a folder may lead back to its parent.
        let is_followed = |path: &Path| !(path.is_symlink() && path.is_dir());
        let mut children = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        return children.any(|child| is_followed(&child) && is_read_below(&child));
    } else if path.ends_with("NOTES.txt") || has_ending(path, &["md"]) {
        return false;
    }
    let mut bytes = fs::read(path).unwrap_or_default();
    if has_ending(path, &["tgz"]) {
        // The files of a tar archive stand in it as they are.
        let mut unpacked = Vec::new();
        _ = GzDecoder::new(&bytes[..]).take(LARGEST_CHART).read_to_end(&mut unpacked);
        bytes = unpacked;
    }
    is_read_in(&String::from_utf8_lossy(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_of_the_function_counts() {
        for (template, expected) in [
            ("at: {{ now | unixEpoch }}", true),
            ("at: {{now}}", true),
            ("{{- $at := now -}}", true),
            ("at: {{ date \"2006\" (now) | quote }}", true),
            ("now: {{ .Values.now }} now {{ $now }}", false),
            ("{{/* it is now a list */}}", false),
            ("{{ fail \"this is now a list\" }}", false),
            ("{{ unknown }}", false),
        ] {
            assert_eq!(is_read_in(template), expected, "{template}");
        }
    }
}
