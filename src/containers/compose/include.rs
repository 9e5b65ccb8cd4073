//! The section `include`: other projects, each with its own folder and variables.

use clustersim_manifest::{Node, Path, Value};

use super::keys::INCLUDES;
use super::limits::MAX_CHAIN;
use super::load::{Loaded, Loader, Reading, Replaced, check_shape, count_services, named_at, one};
use super::sources::{folder_of, join};
use super::tree::{empty_map, entries_at, get_mut, index_of, items, items_at, put, remove, remove_all, scalar, wrong};
use super::variables::{EnvFiles, Scope};
use super::{merge, paths};

/// The sections that an included file adds to.
const SECTIONS: [&str; 6] = ["services", "volumes", "networks", "secrets", "configs", "models"];

impl Loader<'_> {
    /// Adds what the files below `include` define. `chain` has the files that lead to this one.
    pub fn include(&mut self, root: &mut Node, replaced: &Replaced, scope: &Scope, chain: &[String]) -> Loaded<()> {
        let Some(included) = remove(root, "include").filter(|node| node.value != Value::Null) else { return Ok(()) };
        let at = Path::new("include");
        check_shape(&included, INCLUDES, &at)?;
        for (index, entry) in items(&included).iter().enumerate() {
            let path = at.index(index);
            let Some(reading) = self.reading(entry, &path, scope, chain)? else { continue };
            if !self.included.contains_key(&reading) {
                let model = self.files(&reading.0, &reading.1, chain).map_err(|all| named_at(all, entry, &path))?;
                self.included.insert(reading.clone(), model);
            }
            self.spend_on(&self.included[&reading], entry.place, &path)?;
            let mut model = self.included[&reading].clone();
            for section in SECTIONS {
                let Some(added) = remove(&mut model, section) else { continue };
                // Looking up the names costs less than copying their values.
                let spent = self.sources.budget.spend(entries_at(root, section).len() / 4, 0);
                spent.map_err(|message| one(wrong(entry.place, &path, message)))?;
                self.import(root, section, added, replaced)?;
            }
            count_services(root)?;
        }
        Ok(())
    }

    /// The files of an entry, with their folder and variables. `None` if it names no file.
    fn reading(&mut self, entry: &Node, path: &Path, scope: &Scope, chain: &[String]) -> Loaded<Option<Reading>> {
        let refuse = |message: String| Err(one(wrong(entry.place, path, message)));
        let several = |key: &str| items_at(entry, key).iter().map(scalar).collect::<Vec<_>>();
        let written = if entry.as_str().is_some() { vec![scalar(entry)] } else { several("path") };
        let files: Vec<String> = written.iter().map(|file| join(&scope.folder, file)).collect();
        let Some(main) = files.first() else { return Ok(None) };
        // An address can have a token, so it is not quoted.
        if written.iter().any(|file| paths::is_remote(file)) {
            return refuse("this is not a local file, and sim reads no other ones".to_owned());
        }
        if chain.len() > MAX_CHAIN {
            return refuse(format!("more than {MAX_CHAIN} files include each other in a row"));
        }
        if chain.contains(main) {
            return refuse(format!("include cycle detected: {} include {main}", chain.join(" include ")));
        }
        let folder = match entry.get("project_directory") {
            Some(folder) => join(&scope.folder, &scalar(folder)),
            None => folder_of(main).to_owned(),
        };
        let env_files = match several("env_file") {
            given if given.is_empty() => EnvFiles::Usual(join(&folder, ".env")),
            given => EnvFiles::Given(
                given.iter().filter(|file| *file != "/dev/null").map(|file| join(&scope.folder, file)).collect(),
            ),
        };
        let environment = self.environments.read(&self.sources, env_files, scope.environment);
        let environment = environment.map_err(|error| named_at(one(error), entry, path))?;
        Ok(Some((files, Scope { folder, environment })))
    }

    /// Adds a section of an included project. If a name is taken, its settings so far are merged
    /// over those that are added.
    fn import(&self, root: &mut Node, section: &str, added: Node, replaced: &Replaced) -> Loaded<()> {
        if root.get(section).is_none_or(|node| node.value == Value::Null) {
            put(root, section, Node { place: added.place, ..empty_map() });
        }
        let (Some(Value::Map(into)), Value::Map(added)) = (get_mut(root, section).map(|it| &mut it.value), added.value)
        else {
            return Ok(());
        };
        let known = index_of(into);
        for mut entry in added {
            let Some(own) = known.get(&entry.key).map(|index| &mut into[*index]) else {
                into.push(entry);
                continue;
            };
            let path = Path::new(section).key(&entry.key);
            self.spend_on(&own.node, own.key_place, &path)?;
            if own.node.to_json() != entry.node.to_json() {
                remove_all(&mut entry.node, &path, replaced);
                let over = std::mem::replace(&mut own.node, entry.node);
                merge::resource(&mut own.node, over, section, &entry.key).map_err(one)?;
            }
        }
        Ok(())
    }
}
