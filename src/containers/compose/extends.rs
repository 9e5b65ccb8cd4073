//! The key `extends`: a service that begins with the settings of another one.

use clustersim_manifest::{Node, Path};

use super::keys::EXTENDS;
use super::limits::MAX_CHAIN;
use super::load::{Loaded, Loader, Replaced, check_shape, count_services, named_at, one};
use super::merge;
use super::sources::{folder_of, join};
use super::tree::{empty_map, entries_at, get_mut, remove, remove_all, scalar, wrong};
use super::variables::Scope;

/// A service and its file, for errors about services that extend each other.
#[derive(Clone, PartialEq)]
struct Extending {
    service: String,
    file: String,
}

/// The file whose services are extended.
#[derive(Clone, Copy)]
struct File<'a> {
    name: &'a str,
    scope: &'a Scope,
    replaced: &'a Replaced<'a>,
}

fn service<'a>(root: &'a mut Node, name: &str) -> Option<&'a mut Node> {
    get_mut(get_mut(root, "services")?, name)
}

impl Loader<'_> {
    /// Merges each service of a document with the one that it extends.
    pub fn extend_all(&mut self, root: &mut Node, replaced: &Replaced, name: &str, scope: &Scope) -> Loaded<()> {
        let extending = entries_at(root, "services").iter().filter(|entry| entry.node.get("extends").is_some());
        for service in extending.map(|entry| entry.key.clone()).collect::<Vec<_>>() {
            self.extend(root, &service, &mut Vec::new(), File { name, scope, replaced })?;
        }
        Ok(())
    }

    fn extend(&mut self, root: &mut Node, name: &str, chain: &mut Vec<Extending>, file: File) -> Loaded<()> {
        let Some(extends) = service(root, name).and_then(|it| it.get("extends")).cloned() else { return Ok(()) };
        let path = Path::new("services").key(name);
        let at = path.key("extends");
        let refuse = |message: String| one(wrong(extends.place, &at, message));
        check_shape(&extends, EXTENDS, &at)?;
        let this = Extending { service: name.to_owned(), file: file.name.to_owned() };
        let is_cycle = chain.contains(&this);
        chain.push(this);
        if is_cycle {
            let links: Vec<String> = chain.iter().map(|link| format!("{} in {}", link.service, link.file)).collect();
            return Err(refuse(format!("Circular reference: {}", links.join(" extends "))));
        }
        if chain.len() > MAX_CHAIN {
            return Err(refuse(format!("more than {MAX_CHAIN} services extend each other in a row")));
        }
        let wanted = extends.get("service").map_or_else(|| scalar(&extends), scalar);
        let other = extends.get("file").map(scalar);
        let base = match &other {
            None => {
                self.extend(root, &wanted, chain, file)?;
                service(root, &wanted).cloned()
            }
            Some(other) => {
                let other = join(&file.scope.folder, other);
                self.of_other_file(&other, &wanted, chain, file.scope).map_err(|all| named_at(all, &extends, &at))?
            }
        };
        chain.pop();
        let Some(mut base) = base else {
            let (own, other) = (file.name, other.map_or_else(String::new, |other| format!(" in {other}")));
            return Err(refuse(format!(
                "cannot extend service \"{name}\" in {own}: service \"{wanted}\" not found{other}"
            )));
        };
        self.spend_on(&base, extends.place, &at)?;
        remove_all(&mut base, &path, file.replaced);
        let Some(service) = service(root, name) else { return Ok(()) };
        base.place = service.place;
        let mut own = std::mem::replace(service, base);
        remove(&mut own, "extends");
        merge::resource(service, own, "services", name).map_err(one)
    }

    /// A service of another file, merged with those that it extends.
    fn of_other_file(
        &mut self,
        name: &str,
        wanted: &str,
        chain: &mut Vec<Extending>,
        outer: &Scope,
    ) -> Loaded<Option<Node>> {
        let scope = Scope { folder: folder_of(name).to_owned(), ..outer.clone() };
        let reading = (vec![name.to_owned()], scope.clone());
        let mut model = match self.extended.remove(&reading) {
            Some(model) => model,
            None => {
                let mut model = empty_map();
                for document in self.documents(name, &scope)? {
                    self.spend_on(&model, document.root.place, &Path::default())?;
                    merge::files(&mut model, document.root).map_err(one)?;
                }
                count_services(&model)?;
                model
            }
        };
        let documents = self.sources.documents(name)?;
        let tags: Vec<Path> = documents.iter().flat_map(|it| &it.tagged).map(|tagged| tagged.path.clone()).collect();
        self.sources.budget.spend(tags.len() / 4, 0).map_err(|message| one(wrong(None, &Path::default(), message)))?;
        let replaced = tags.iter().map(Path::as_str).collect();
        self.extend(&mut model, wanted, chain, File { name, scope: &scope, replaced: &replaced })?;
        let found = service(&mut model, wanted).cloned();
        self.extended.insert(reading, model);
        Ok(found)
    }
}
