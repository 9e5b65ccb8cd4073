//! The folder that a server of static files serves.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::images::{Contents, File, Rejection, Server};
use clustersim_objects::pod::surroundings::UNKNOWN;

use crate::shell::disk::{Disk, absolute, files_below, is_of_system, is_within};
use crate::shell::interior::{INVENTED, is_unknown};
use crate::shell::network::{Reply, Response};

const INDEX: &str = "index.html";

/// The names in a served folder, at one time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Site {
    pub root: String,
    /// The status for a folder without an index. `None` if any path may exist.
    folder_status: Option<u16>,
    /// As root, the server reads files with the rights of another user.
    changes_user: bool,
    /// Whether the server may read each file. The path of a folder ends with a slash.
    files: SortedMap<String, bool>,
    /// Whether all files below these paths are known. The longest path counts.
    places: SortedMap<String, bool>,
    /// The files of the image that are not among those of a container.
    hidden: SortedSet<String>,
}

/// The page that a well-known image has in its folder of static files.
pub fn default_page(image: &Contents) -> Option<(String, File)> {
    let text = format!("{INVENTED}[simulated] the default page of the image\n");
    Some((absolute(image.web_root.as_ref()?, INDEX), File::new(text)))
}

impl Site {
    /// Unless the server `is_alone`, other programs may write files.
    pub fn new(root: &str, server: &Server, is_alone: bool) -> Site {
        let folder_status = if is_alone { server.folder_status } else { None };
        Site { folder_status, changes_user: server.is_nginx, ..Site::unchecked(root) }
    }

    pub fn unchecked(root: &str) -> Site {
        Site { root: root.to_owned(), ..Site::default() }
    }

    pub fn look(&mut self, disk: &Disk) {
        let interior = &disk.inside.interior;
        let image = &interior.image;
        let is_stranger = self.changes_user && interior.user == Some(0) && !image.has_unknown_steps;
        self.files.clear();
        for (rest, file) in files_below(disk.files, &self.root).chain(files_below(&interior.files, &self.root)) {
            let is_private = is_stranger && file.owner == 0 && file.group == 0 && file.mode & 0o4 == 0;
            self.files.insert(format!("{}{rest}", self.root.trim_end_matches('/')), !is_private);
        }
        // Only the images of the table, and those that were built from them, have a size.
        let is_image_known = image.size.is_some() && !image.has_unknown_steps;
        self.places.clear();
        let own_root = image.web_root.as_deref().or_else(|| image.server.as_ref()?.empty_root.as_deref());
        for path in ["/", "/tmp"].into_iter().chain(own_root).filter(|it| disk.mount(it).is_none()) {
            self.places.insert(path.to_owned(), is_image_known);
        }
        for (path, _) in &interior.mounts {
            self.places.insert(path.clone(), disk.mount(path) == Some(true));
        }
        let of_image = image.web_root.iter().map(|root| absolute(root, "50x.html"));
        self.hidden = of_image.filter(|path| self.changes_user && disk.mount(path).is_none()).collect();
    }

    /// The path of the file for a request.
    pub fn find(&self, asked: &str) -> Result<String, Rejection> {
        // No path leads out of the root.
        let whole = absolute(&self.root, &absolute("/", asked)[1..]);
        let is_folder = whole == self.root
            || !self.files.contains_key(&whole)
                && self.files.keys().chain(self.places.keys()).any(|path| is_within(path, &whole));
        let path = if is_folder { absolute(&whole, INDEX) } else { whole };
        let Some(folder_status) = self.folder_status else { return Ok(path) };
        let status = if is_folder { folder_status } else { 404 };
        let has_other_index = is_folder && self.files.contains_key(path.trim_end_matches('l'));
        match self.files.get(&path) {
            Some(true) => Ok(path),
            Some(false) => Err(Rejection::Unreadable { path }),
            None if status == 200 || has_other_index || !self.is_known(&path) => Ok(path),
            None => Err(Rejection::NoFile { path, status }),
        }
    }

    /// Whether a request succeeds only because its file may exist.
    pub fn assumes(&self, asked: &str) -> bool {
        let Ok(path) = self.find(asked) else { return false };
        !self.files.contains_key(&path) && (self.folder_status.is_none() || !self.is_known(&path))
    }

    fn is_known(&self, path: &str) -> bool {
        let place = self.places.iter().rfind(|(place, _)| is_within(path, place));
        place.is_some_and(|(place, is_known)| *is_known && (place != "/" || !is_of_system(path)))
            && !(self.hidden.contains(path) || path.contains('%') || is_unknown(path))
    }
}

/// The response for a file that exists, or may exist.
pub(super) fn reply(disk: &Disk, path: String, answers: String) -> Reply {
    let is_default =
        |file: &File| default_page(&disk.inside.interior.image).is_some_and(|(_, it)| it.text == file.text);
    match disk.file(&path) {
        Some(file) if is_default(file) => Reply::status(200, answers),
        Some(file) if file.text.contains('\0') || file.text.contains(UNKNOWN) => {
            Reply::status(200, format!("{answers}; the content of {path} is not known"))
        }
        Some(file) => {
            let file = Some((path, file.text.clone()));
            Reply::Response(Response { status: 200, words: answers, file, ..Response::default() })
        }
        None if disk.mount(&path) == Some(false) => {
            Reply::status(200, format!("{answers}; the files that are mounted for {path} are not known"))
        }
        None if path.ends_with(INDEX) => Reply::status(200, answers),
        None => Reply::status(200, format!("{answers}; {path} is assumed to exist")),
    }
}
