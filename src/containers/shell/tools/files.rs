//! Tools that change files.

use clustersim_base::Duration;
use clustersim_objects::images::{File, account};

use super::arguments::Arguments;
use super::{Call, bytes};
use crate::docker::images::written::{placeholder, size_of};
use crate::shell::disk::{Disk, Outcome, base_name, copy_below, is_within, parent};

/// The time in which `dd` fills a buffer, per MiB.
const FILL_PER_MIB: Duration = Duration::from_micros(400);
/// The most files that copies may make.
const MOST_FILES: usize = 20_000;
const FORBIDDEN: &str = "Operation not permitted";

/// Applies a change to the absolute form of each path.
fn for_each(call: &mut Call, paths: &[&str], change: &dyn Fn(&mut Disk, &str) -> Outcome) -> Option<()> {
    for path in paths {
        let whole = call.disk.resolve(path);
        let needs_folder = path.ends_with('/') && call.name == "touch";
        let outcome = if path.is_empty() || needs_folder && !call.disk.is_folder(&whole) {
            Err(crate::shell::disk::MISSING)
        } else {
            change(&mut call.disk, &whole)
        };
        call.check(path, outcome);
    }
    (!paths.is_empty()).then_some(())
}

pub(super) fn touch(call: &mut Call) -> Option<()> {
    let paths = Arguments::read(call.words, "", "")?.operands;
    for_each(call, &paths, &|disk, path| if disk.is_folder(path) { Ok(()) } else { disk.write(path, "", true) })
}

pub(in crate::shell) fn make_folder(disk: &mut Disk, path: &str) -> Outcome {
    if disk.file(path).is_some() || disk.is_folder(path) {
        return Err("File exists");
    }
    disk.check_entry(path)?;
    let path = format!("{path}/");
    let folder = disk.created(&path, File::folder(0));
    disk.files.insert(path, folder);
    Ok(())
}

pub(super) fn mkdir(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "p parents", "")?;
    let with_parents = |disk: &mut Disk, path: &str| {
        for end in path.match_indices('/').skip(1).map(|(end, _)| end).chain([path.len()]) {
            let folder = &path[..end];
            // A folder that can't be made may be there already.
            if !disk.is_folder(folder)
                && let Err(why) = make_folder(disk, folder)
                && (disk.is_complete(folder) || disk.file(folder).is_some() || disk.check_mount(path).is_err())
            {
                disk.rely_on_absence(folder);
                return Err(why);
            }
        }
        Ok(())
    };
    for_each(call, &given.operands, if given.has("p parents") { &with_parents } else { &make_folder })
}

fn remove(disk: &mut Disk, path: &str) -> Outcome {
    disk.check_entry(path)?;
    disk.files.retain(|other, _| !is_within(other, path));
    // A folder of the image may have been known only by its files.
    if !disk.is_folder(parent(path)) {
        disk.files.insert(format!("{}/", parent(path)), File::folder(disk.user()));
    }
    if disk.is_folder(path) { Err("Device or resource busy") } else { Ok(()) }
}

pub(super) fn rm(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "f r R", "")?;
    for_each(call, &given.operands, &|disk, path| match disk.is_folder(path) {
        true if !given.has("r R") => Err("is a directory"),
        false if disk.file(parent(path)).is_some() => Err("Not a directory"),
        false if disk.file(path).is_none() => {
            if given.has("f") {
                Ok(())
            } else {
                Err(disk.rely_on_absence(path))
            }
        }
        true | false => remove(disk, path),
    })
}

pub(super) fn rmdir(call: &mut Call) -> Option<()> {
    for_each(call, &Arguments::read(call.words, "", "")?.operands, &|disk, path| match disk.is_folder(path) {
        true if disk.names(path).is_empty() => remove(disk, path),
        true => Err("Directory not empty"),
        false => disk.read(path).and(Err("Not a directory")),
    })
}

/// `cp` and `mv`.
pub(super) fn copy(call: &mut Call) -> Option<()> {
    if call.disk.files.len() >= MOST_FILES {
        return None;
    }
    let given = Arguments::read(call.words, "a f p r R", "")?;
    let (written, sources) = given.operands.split_last()?;
    let target = call.disk.resolve(written);
    let moves = call.name == "mv";
    if !call.disk.is_folder(&target) && (sources.len() > 1 || written.ends_with('/'))
        || sources.iter().any(|path| path.ends_with('.'))
    {
        return None;
    }
    for_each(call, sources, &|disk, source| {
        let target = if disk.is_folder(&target) {
            disk.resolve(&format!("{target}/{}", base_name(source)))
        } else {
            target.clone()
        };
        if !disk.is_folder(source) {
            disk.read(source)?;
        } else if !moves && !given.has("a r R") {
            return Err("omitting directory");
        }
        if is_within(&target, source) {
            return if moves && target == source { Ok(()) } else { Err("Invalid argument") };
        }
        if moves {
            disk.check_entry(source)?;
        }
        copy_one(disk, source, &target)?;
        if moves { remove(disk, source) } else { Ok(()) }
    })
}

fn copy_one(disk: &mut Disk, source: &str, target: &str) -> Outcome {
    if !disk.is_folder(source) {
        let file = disk.file(source).cloned().unwrap_or_else(|| File::new(""));
        disk.charge(file.text.len() as u64)?;
        *disk.open(target)? = disk.created(target, file);
        return Ok(());
    } else if !disk.is_folder(target) {
        make_folder(disk, target)?;
    }
    disk.rely_on_absence(source);
    for (rest, file) in
        copy_below(disk.files, source).into_iter().chain(copy_below(&disk.inside.interior.files, source))
    {
        disk.charge((target.len() + rest.len() + file.text.len()) as u64)?;
        let path = format!("{target}{rest}");
        let copy = disk.created(&path, file);
        disk.files.insert(path, copy);
    }
    Ok(())
}

/// Changes the mode or the owner of a path, which only its owner and root may.
fn change(disk: &mut Disk, path: &str, is_recursive: bool, change: &dyn Fn(&mut File)) -> Outcome {
    disk.check_mount(path)?;
    let user = disk.user();
    let folder = format!("{}/", path.trim_end_matches('/'));
    if disk.is_folder(path) {
        disk.files.entry(folder.clone()).or_insert_with(|| File::folder(0));
    } else if disk.file(path).is_none() {
        return Err(disk.rely_on_absence(path));
    }
    for (_, file) in disk
        .files
        .iter_mut()
        .filter(|(other, _)| *other == path || **other == folder || is_recursive && other.starts_with(&folder))
    {
        if user != 0 && user != file.owner {
            return Err(FORBIDDEN);
        }
        change(file);
    }
    Ok(())
}

/// The bits that a mode such as `755` or `u+x` clears, and those that it sets.
fn mode_change(mode: &str) -> Option<(u32, u32)> {
    let Some((who, what)) = mode.split_once(['+', '-']) else {
        return Some((0o7777, u32::from_str_radix(mode, 8).ok()?));
    };
    let bits = |letters: &str, names: &str, values: &[u32]| {
        letters.chars().try_fold(0, |sum, letter| Some(sum | values[names.find(letter)?]))
    };
    let users = if who.is_empty() { 0o755 } else { bits(who, "ugoa", &[0o700, 0o70, 0o7, 0o777])? };
    let changed = users & bits(what, "rwx", &[0o444, 0o222, 0o111])?;
    Some(if mode.contains('+') { (0, changed) } else { (changed, 0) })
}

pub(super) fn chmod(call: &mut Call) -> Option<()> {
    let words = Vec::from_iter(call.words.iter().map(String::as_str).filter(|word| *word != "-R"));
    let (cleared, set) = mode_change(words.first()?)?;
    let is_recursive = words.len() < call.words.len();
    for_each(call, &words[1..], &|disk, path| {
        change(disk, path, is_recursive, &|file| file.mode = file.mode & !cleared | set)
    })
}

/// Also `chgrp`.
pub(super) fn chown(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "R", "")?;
    let first = given.operands.first()?;
    let (owner, group) = if call.name == "chgrp" { ("", *first) } else { first.split_once(':').unwrap_or((first, "")) };
    let number = |name: &str| if name.is_empty() { Some(None) } else { account(name).map(Some) };
    let owner = number(owner)?;
    let group = number(if group == "nogroup" { "nobody" } else { group })?;
    for_each(call, &given.operands[1..], &|disk, path| {
        let privileges = &disk.inside.interior.privileges;
        let is_own = owner.is_none_or(|owner| owner == disk.user()) && group.is_none_or(|it| privileges.has_group(it));
        if !is_own && (disk.user() != 0 || privileges.lacks("CHOWN")) {
            return Err(FORBIDDEN);
        }
        change(disk, path, given.has("R"), &|file| {
            file.owner = owner.unwrap_or(file.owner);
            file.group = group.unwrap_or(file.group);
        })
    })
}

pub(super) fn dd(call: &mut Call) -> Option<()> {
    let option = |name: &str| call.words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let source = option("if").unwrap_or("-");
    let target = option("of").unwrap_or("-");
    if option("seek").or(option("skip")).is_some() {
        return None;
    }
    let block = option("bs").map_or(Some(512), bytes)?;
    let count = option("count").map(bytes);
    let size = block.saturating_mul(count.unwrap_or(Some(1))?);
    call.effect.after += FILL_PER_MIB.scale(size >> 10, 1024);
    call.effect.memory = block;
    let content = match (["/dev/zero", "/dev/urandom", "/dev/random"].contains(&source), count) {
        (true, Some(_)) => placeholder(size),
        (true, None) => return (target == "/dev/null").then(|| call.effect.after = Duration::MAX),
        (false, _) => call.text(&[source]).filter(|text| count.is_none() || size_of(text) <= size)?,
    };
    if call.effect.code == 0 {
        call.save(target, &content, false);
    }
    Some(())
}
