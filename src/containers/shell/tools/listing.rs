//! `ls` and `stat`.

use clustersim_base::Order;
use clustersim_objects::images::File;

use super::Call;
use super::arguments::Arguments;
use crate::docker::images::written::size_of;
use crate::shell::disk::{Disk, SET_GROUP, absolute};

/// The size of a block of ext4 and XFS, in bytes.
const BLOCK: u64 = 4096;

/// A file or a folder whose mode and owner are known.
struct Entry {
    file: File,
    is_folder: bool,
}

impl Entry {
    fn at(disk: &Disk, path: &str) -> Option<Entry> {
        let file = disk.file(path).or_else(|| disk.files.get(&format!("{path}/")))?;
        Some(Entry { file: file.clone(), is_folder: disk.file(path).is_none() })
    }

    fn size(&self) -> u64 {
        if self.is_folder { BLOCK } else { size_of(&self.file.text) }
    }

    /// As in `-rw-r--r--`.
    fn permissions(&self) -> String {
        let mut text = String::from(if self.is_folder { 'd' } else { '-' });
        for (shift, special, letters) in [(6, 0o4000, b"-xSs"), (3, SET_GROUP, b"-xSs"), (0, 0o1000, b"-xTt")] {
            let bits = self.file.mode >> shift;
            text.push(if bits & 4 == 0 { '-' } else { 'r' });
            text.push(if bits & 2 == 0 { '-' } else { 'w' });
            text.push(letters[(bits & 1) as usize + 2 * usize::from(self.file.mode & special != 0)].into());
        }
        text
    }
}

/// Times and links are not simulated, so `-l` has question marks in their columns.
pub(super) fn ls(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "1 A a d h l n p", "")?;
    let mut paths = if given.operands.is_empty() { vec!["."] } else { given.operands.clone() };
    let is_opened = |disk: &Disk, path: &str| !given.has("d") && disk.is_folder(&disk.resolve(path));
    paths.order_by_key(|path| (is_opened(&call.disk, path), *path));
    for path in &paths {
        let whole = call.disk.resolve(path);
        if !is_opened(&call.disk, path) {
            list(call, &given, path, &whole);
            continue;
        } else if paths.len() > 1 {
            call.line(&format!("{}{path}:", if call.effect.output.is_empty() { "" } else { "\n" }));
        }
        let mut names = call.disk.names(&whole);
        if given.has("a") {
            names.extend([".", ".."].map(str::to_owned));
        }
        let names = Vec::from_iter(names.iter().filter(|name| given.has("a A") || !name.starts_with('.')));
        if given.has("l n") {
            let size = |name: &&String| Entry::at(&call.disk, &absolute(&whole, name)).map_or(BLOCK, |it| it.size());
            let bytes: u64 = names.iter().map(|name| size(name).next_multiple_of(BLOCK)).sum();
            call.line(&format!("total {}", bytes / 1024));
        }
        for name in names {
            list(call, &given, name, &absolute(&whole, name));
        }
    }
    if given.has("l n") && call.effect.output.contains('?') {
        call.explain("a question mark stands for a time, a count of links or a mode that is not known");
    }
    Some(())
}

fn list(call: &mut Call, given: &Arguments, name: &str, path: &str) {
    let is_folder = call.disk.is_folder(path);
    let named = |id: u64| if id == 0 && !given.has("n") { "root".to_owned() } else { id.to_string() };
    match Entry::at(&call.disk, path) {
        Some(entry) if given.has("l n") => {
            let [owner, group] = [entry.file.owner, entry.file.group].map(named);
            call.line(&format!("{} ? {owner:<8} {group:<8} {:>9} ? ? ? {name}", entry.permissions(), entry.size()));
        }
        None if !is_folder => call.fail(1, &format!("{name}: {}", call.disk.rely_on_absence(path))),
        None if given.has("l n") => call.line(&format!("d????????? ? {0:<8} {0:<8} {0:>9} ? ? ? {name}", "?")),
        Some(_) | None if is_folder && given.has("p") => call.line(&format!("{name}/")),
        Some(_) | None => call.line(name),
    }
}

pub(super) fn stat(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "", "c")?;
    for path in &given.operands {
        let whole = call.disk.resolve(path);
        let Some(entry) = Entry::at(&call.disk, &whole) else {
            if call.disk.is_folder(&whole) {
                return None;
            }
            call.fail(1, &format!("can't stat '{path}': {}", call.disk.rely_on_absence(&whole)));
            continue;
        };
        let mut shown =
            given.get("c").unwrap_or("  File: %n\n  Size: %s\nAccess: (0%a/%A)  Uid: (%u)  Gid: (%g)").to_owned();
        let fields = [
            ("%s", entry.size().to_string()),
            ("%a", format!("{:o}", entry.file.mode)),
            ("%A", entry.permissions()),
            ("%u", entry.file.owner.to_string()),
            ("%g", entry.file.group.to_string()),
            ("%n", path.to_string()),
        ];
        for (letter, value) in fields {
            shown = shown.replace(letter, &value);
        }
        if shown.contains('%') {
            return None;
        }
        call.line(&shown);
    }
    (!given.operands.is_empty()).then_some(())
}
