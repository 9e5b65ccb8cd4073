//! The files that `sim whatif` writes for a change.

use std::path::{Path, PathBuf};

use clustersim_canvas::Canvas;
use clustersim_manifest::inputs;
use clustersim_report::folder::{self, pictures};
use clustersim_report::page::{self, Page};
use clustersim_whatif::NoAnswer;
use clustersim_whatif::answer::Answer;
use clustersim_whatif::output::picture;

use super::{GRAPH_FILE, JSON_FILE, PICTURE, Whatif, no_answer};
use crate::files::append_markdown;
use crate::{Outcome, lacking, print_out, unwritten};

impl Whatif {
    /// Appends to the file of `--markdown`.
    pub(super) fn append_report(&self, report: &dyn Fn() -> String) -> Result<(), Outcome> {
        append_markdown(self.markdown.as_deref(), report)
    }

    fn folder(&self, cluster: &str) -> PathBuf {
        self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{cluster}-whatif")))
    }

    /// Fails if the results would replace a file that is not ours.
    pub(super) fn check_folder(&self, cluster: &str) -> Result<(), Outcome> {
        if self.no_output {
            return Ok(());
        }
        let dir = self.folder(cluster);
        let mut files = vec![JSON_FILE.to_owned()];
        if !self.changes.savings && !keeps_graph(&dir) {
            files.push(GRAPH_FILE.to_owned());
        }
        if !self.no_plots {
            files.extend(pictures::files(PICTURE));
            files.push(page::FILE.to_owned());
        }
        folder::check(&dir, &files).map_err(lacking)
    }

    /// Writes the files of an answer. `title` says what its picture shows.
    pub(super) fn write_folder(
        &self,
        answer: &Answer,
        json: &str,
        title: &str,
        page: &dyn Fn() -> Result<Page, NoAnswer>,
    ) -> Result<(), Outcome> {
        self.write_files((&answer.cluster, answer.graph.file()), json, title, page, &|| picture::draw(answer))
    }

    pub(super) fn write_files(
        &self,
        (cluster, graph): (&str, Option<&str>),
        json: &str,
        title: &str,
        page: &dyn Fn() -> Result<Page, NoAnswer>,
        draw: &dyn Fn() -> Canvas,
    ) -> Result<(), Outcome> {
        if self.no_output {
            return Ok(());
        }
        let dir = self.folder(cluster);
        folder::write_bytes(&dir, JSON_FILE, json.as_bytes()).map_err(unwritten)?;
        pictures::remove(&dir, PICTURE).and(folder::remove(&dir, page::FILE)).map_err(unwritten)?;
        if let Some(graph) = graph
            && !keeps_graph(&dir)
        {
            folder::write_bytes(&dir, GRAPH_FILE, graph.as_bytes()).map_err(unwritten)?;
        }
        if self.no_plots {
            return Ok(());
        }
        let drawn = pictures::write(&dir, PICTURE, draw);
        let mut page = page().map_err(no_answer)?;
        page.title = clustersim_scenario::name_from(self.cluster.as_deref().unwrap_or_default(), &page.title);
        drawn.and(folder::write_bytes(&dir, page::FILE, page.html().as_bytes())).map_err(unwritten)?;
        if !self.json {
            print_out(&crate::view::line(&dir.join(page::FILE)));
            print_out(&format!("{title}: {}\n", dir.join(PICTURE).display()));
        }
        Ok(())
    }
}

/// Whether the user has corrected the graph in this folder, and passed it with `--graph`.
fn keeps_graph(dir: &Path) -> bool {
    inputs::contains(&dir.join(GRAPH_FILE))
}
