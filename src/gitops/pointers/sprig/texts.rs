//! Sprig's functions for strings, paths and regular expressions. Lengths count bytes.

use clustersim_manifest::go_template::Data::{Bool, Int, Text};
use clustersim_manifest::go_template::{Data, LONGEST};
use regex_lite::{NoExpand, Regex};

use super::Outcome;

/// The longest name of an object.
const LONGEST_NAME: usize = 253;
/// The default length of `slugify`.
const SLUG: i64 = 50;

pub fn call(name: &str, arguments: &[&Data]) -> Outcome {
    Some(Ok(match (name, arguments) {
        ("abbrev", [Int(width), Text(text)]) if *width < 4 || text.len() as i64 <= *width => text.as_str().into(),
        ("abbrev", [Int(width), Text(text)]) => format!("{}...", truncated(text, width - 3)?).into(),
        ("base", [Text(path)]) => base(path).into(),
        ("clean", [Text(path)]) => cleaned(path).into(),
        ("contains", [Text(part), Text(text)]) => text.contains(part).into(),
        ("dir", [Text(path)]) => cleaned(&path[..path.rfind('/').map_or(0, |slash| slash + 1)]).into(),
        ("ext", [Text(path)]) => {
            path.rfind('.').map(|dot| &path[dot..]).filter(|it| !it.contains('/')).unwrap_or("").into()
        }
        ("hasPrefix", [Text(prefix), Text(text)]) => text.starts_with(prefix).into(),
        ("hasSuffix", [Text(suffix), Text(text)]) => text.ends_with(suffix).into(),
        ("indent", [Int(spaces), Text(text)]) => indented(text, *spaces)?.into(),
        ("lower", [Text(text)]) => text.to_lowercase().into(),
        ("nindent", [Int(spaces), Text(text)]) => format!("\n{}", indented(text, *spaces)?).into(),
        ("normalize", [Text(text)]) => normalized(text).into(),
        ("nospace", [Text(text)]) => text.replace(char::is_whitespace, "").into(),
        ("repeat", [Int(times), Text(text)]) => repeated(text, *times)?.into(),
        ("replace", [Text(old), Text(new), Text(text)]) if is_affordable(text, new) => text.replace(old, new).into(),
        ("slugify", [Text(text)]) => slug(text, SLUG, true)?.into(),
        ("slugify", [Int(length), Text(text)]) => slug(text, *length, true)?.into(),
        ("slugify", [Int(length), Bool(at_word), Text(text)]) => slug(text, *length, *at_word)?.into(),
        ("split", [Text(between), Text(text)]) => numbered(parts(text, between, usize::MAX)),
        ("splitList", [Text(between), Text(text)]) => list(parts(text, between, usize::MAX)),
        ("splitn", [Text(between), Int(most), Text(text)]) => numbered(parts(text, between, limit(*most))),
        ("substr", [Int(start), Int(end), Text(text)]) => {
            text.get(usize::try_from(*start).unwrap_or(0)..limit(*end).min(text.len()))?.into()
        }
        ("title", [Text(text)]) => title(text).into(),
        ("trim", [Text(text)]) => text.trim().into(),
        ("trimAll", [Text(letters), Text(text)]) => text.trim_matches(|letter| letters.contains(letter)).into(),
        ("trimPrefix", [Text(prefix), Text(text)]) => text.strip_prefix(prefix).unwrap_or(text).into(),
        ("trimSuffix", [Text(suffix), Text(text)]) => text.strip_suffix(suffix).unwrap_or(text).into(),
        ("trunc", [Int(length), Text(text)]) => truncated(text, *length)?.into(),
        ("upper", [Text(text)]) => text.to_uppercase().into(),
        _ => return None,
    }))
}

pub fn call_with_regex(name: &str, arguments: &[&Data]) -> Outcome {
    let name = name.strip_prefix("regex").or_else(|| name.strip_prefix("mustRegex"))?;
    let [Text(expression), Text(text), rest @ ..] = arguments else { return None };
    let regex = match Regex::new(expression) {
        Ok(regex) => regex,
        Err(error) => return Some(Err(error.to_string())),
    };
    Some(Ok(match (name, rest) {
        ("Find", []) => regex.find(text).map_or("", |found| found.as_str()).into(),
        ("FindAll", [Int(most)]) => Data::texts(regex.find_iter(text).take(limit(*most)).map(|found| found.as_str())),
        ("Match", []) => regex.is_match(text).into(),
        ("ReplaceAll", [Text(new)]) if is_affordable(text, new) => regex.replace_all(text, new).into_owned().into(),
        ("ReplaceAllLiteral", [Text(new)]) if is_affordable(text, new) => {
            regex.replace_all(text, NoExpand(new)).into_owned().into()
        }
        ("Split", [Int(most)]) if !regex.is_match("") => list(regex.splitn(text, limit(*most)).collect()),
        _ => return None,
    }))
}

/// `SanitizeName` of Argo CD.
pub fn normalized(name: &str) -> String {
    let mut valid = name.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '.', "-");
    valid.truncate(LONGEST_NAME);
    valid.trim_matches(['-', '.']).to_owned()
}

/// `SlugifyName` of Argo CD. With `at_word`, a long name is cut between two words.
fn slug(name: &str, length: i64, at_word: bool) -> Option<String> {
    let length = usize::try_from(length).ok()?;
    let mut name = normalized(name);
    if !at_word {
        name.truncate(length);
    }
    let mut slug = Vec::from_iter(name.split(['-', '.']).filter(|word| !word.is_empty())).join("-");
    if length > 0 && slug.len() > length {
        slug.truncate(slug[..=length].rfind('-').unwrap_or(length));
    }
    Some(slug)
}

/// A negative number is no limit.
fn limit(most: i64) -> usize {
    usize::try_from(most).unwrap_or(usize::MAX)
}

/// Whether a text stays within bounds if each of its characters is replaced.
fn is_affordable(text: &str, replacement: &str) -> bool {
    text.len().saturating_mul(replacement.len()) <= 16 * LONGEST
}

/// A negative length keeps the end.
fn truncated(text: &str, length: i64) -> Option<&str> {
    let kept = usize::try_from(length.unsigned_abs()).ok()?.min(text.len());
    if length < 0 { text.get(text.len() - kept..) } else { text.get(..kept) }
}

fn repeated(text: &str, times: i64) -> Option<String> {
    let times = usize::try_from(times).ok().filter(|times| times.saturating_mul(text.len()) <= LONGEST)?;
    Some(text.repeat(times))
}

fn indented(text: &str, spaces: i64) -> Option<String> {
    let padding = repeated(" ", spaces).filter(|padding| is_affordable(text, padding))?;
    Some(format!("{padding}{}", text.replace('\n', &format!("\n{padding}"))))
}

fn title(text: &str) -> String {
    let mut result = String::new();
    let mut begins_word = true;
    for letter in text.chars() {
        if begins_word {
            result.extend(letter.to_uppercase());
        } else {
            result.push(letter);
        }
        begins_word = !letter.is_alphanumeric() && letter != '_';
    }
    result
}

/// `strings.SplitN`. An empty separator gives the characters.
fn parts<'t>(text: &'t str, between: &str, most: usize) -> Vec<&'t str> {
    if between.is_empty() { text.split_inclusive(|_| true).collect() } else { text.splitn(most, between).collect() }
}

fn list(parts: Vec<&str>) -> Data {
    Data::List(parts.into_iter().map(Data::from).collect())
}

/// A map with the keys `_0`, `_1` and so on.
fn numbered(parts: Vec<&str>) -> Data {
    Data::Map(parts.into_iter().enumerate().map(|(index, part)| (format!("_{index}"), part.into())).collect())
}

/// `path.Base`
fn base(path: &str) -> &str {
    match path.trim_end_matches('/').rsplit('/').next() {
        _ if path.is_empty() => ".",
        Some("") | None => "/",
        Some(name) => name,
    }
}

/// `path.Clean`
fn cleaned(path: &str) -> String {
    let is_absolute = path.starts_with('/');
    let mut names: Vec<&str> = Vec::new();
    for name in path.split('/').filter(|name| !["", "."].contains(name)) {
        if name != ".." || (names.pop_if(|last| *last != "..").is_none() && !is_absolute) {
            names.push(name);
        }
    }
    match (is_absolute, names.join("/")) {
        (true, path) => format!("/{path}"),
        (false, path) if path.is_empty() => ".".to_owned(),
        (false, path) => path,
    }
}
