//! `test` and `expr`.

use super::Call;
use crate::shell::disk::{Disk, EXECUTE, READ, WRITE};

pub(super) fn succeed(_: &mut Call) -> Option<()> {
    Some(())
}

pub(super) fn fail(call: &mut Call) -> Option<()> {
    call.effect.code = 1;
    Some(())
}

pub(super) fn test(call: &mut Call) -> Option<()> {
    let mut words: Vec<&str> = call.words.iter().map(String::as_str).collect();
    for word in words.iter() {
        call.disk.inside.rely_on(word);
    }
    if call.name == "[" && words.pop() != Some("]") {
        call.fail(2, "missing ]");
    } else if !holds(call, &words)? && call.effect.code == 0 {
        call.effect.code = 1;
    }
    Some(())
}

fn holds(call: &mut Call, words: &[&str]) -> Option<bool> {
    Some(match words {
        _ if words.len() > 32 => return None,
        [] => false,
        [text] | ["-n", text] => !text.is_empty(),
        ["-z", text] => text.is_empty(),
        [left, "=" | "==", right] => left == right,
        [left, "!=", right] => left != right,
        [left, relation @ ("-eq" | "-ne" | "-lt" | "-le" | "-gt" | "-ge"), right] => {
            let (Ok(left), Ok(right)) = (left.trim().parse::<i64>(), right.trim().parse::<i64>()) else {
                call.fail(2, "bad number");
                return Some(false);
            };
            match *relation {
                "-eq" => left == right,
                "-ne" => left != right,
                "-lt" => left < right,
                "-le" => left <= right,
                "-gt" => left > right,
                _ => left >= right,
            }
        }
        _ if let Some(at) = words.iter().position(|word| *word == "-o") => {
            holds(call, &words[..at])? | holds(call, &words[at + 1..])?
        }
        _ if let Some(at) = words.iter().position(|word| *word == "-a") => {
            holds(call, &words[..at])? & holds(call, &words[at + 1..])?
        }
        ["!", rest @ ..] => !holds(call, rest)?,
        [option @ ("-e" | "-f" | "-d" | "-s" | "-r" | "-w" | "-x"), path] => {
            !path.is_empty() && test_file(&call.disk, option, path)
        }
        ["=" | "!=" | "-eq" | "-ne" | "-lt" | "-le" | "-gt" | "-ge", operand] => {
            call.fail(2, &format!("{operand}: unknown operand"));
            false
        }
        _ => return None,
    })
}

pub(in crate::shell) fn test_file(disk: &Disk, option: &str, path: &str) -> bool {
    let path = disk.resolve(path);
    match (disk.file(&path), option) {
        (Some(file), "-s") => !file.text.is_empty(),
        (Some(file), "-r") => disk.allows(file, READ),
        (Some(file), "-w") => disk.allows(file, WRITE),
        (Some(file), "-x") => disk.allows(file, EXECUTE),
        (Some(_), _) => option != "-d",
        (None, _) if !disk.is_folder(&path) => {
            disk.rely_on_absence(&path);
            false
        }
        (None, "-f") if disk.is_unknown_mount(&path) => {
            disk.rely_on_absence(&path);
            true
        }
        (None, "-w") => disk.check_entry(&format!("{path}/any")).is_ok(),
        (None, _) => option != "-f",
    }
}

pub(super) fn expr(call: &mut Call) -> Option<()> {
    let [left, operator, right] = call.words else { return None };
    let left: i64 = left.parse().ok()?;
    let right: i64 = right.parse().ok()?;
    let value = match operator.as_str() {
        "+" => left.checked_add(right),
        "-" => left.checked_sub(right),
        "*" => left.checked_mul(right),
        "/" => left.checked_div(right),
        "%" => left.checked_rem(right),
        _ => None,
    }?;
    call.line(&value.to_string());
    call.effect.code = i32::from(value == 0);
    Some(())
}
