//! `sim whatif` without a change.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clustersim_base::text::{printable, quoted};
use clustersim_report::ReportError;
use clustersim_report::{folder, page};
use clustersim_scenario::{InputError, name_from};
use clustersim_tools::sweep::plan::Seeds;
use clustersim_whatif::answer::Verdict;
use clustersim_whatif::change::experiment::Experiment;
use clustersim_whatif::check_up::patches::{self, FIXES};
use clustersim_whatif::check_up::{CheckUp, QUESTIONS, TopicResult};
use clustersim_whatif::output::picture;

use super::{JSON_FILE, PICTURE, Whatif, command, fitting, no_answer};
use crate::interrupt::{self, watched};
use crate::{Outcome, lacking, print_errors, print_out, unwritten};

/// With more nodes, each count is printed as soon as it is known.
const FEW_NODES: usize = 20;

impl Whatif {
    pub(super) fn check_up(
        &self,
        (cluster, mut seeds): (Experiment, Seeds),
        words: &[OsString],
    ) -> Result<Verdict, Outcome> {
        if self.seeds.is_none() {
            seeds.count = 1;
        }
        let jobs = fitting(&cluster, crate::memory::cores() as u64)?;
        let bar = crate::run_progress::bar(1, "{pos} of at least {len} runs");
        let report = |topic: &TopicResult| {
            if cluster.plan.nodes.len() > FEW_NODES && !self.json {
                let print = || eprintln!("so far: {}", printable(&topic.news()));
                bar.as_ref().map_or_else(print, |bar| bar.suspend(print));
            }
        };
        let show = |bar: &indicatif::ProgressBar| interrupt::set(bar, cluster.progress.runs());
        let work = || CheckUp::run(&cluster, &Vec::from_iter(seeds.iter()), jobs, &report);
        let Some(check_up) = watched(bar.as_ref(), &show, &|| cluster.progress.so_far(), work).map_err(no_answer)?
        else {
            let place = if self.namespace.is_some() { "the namespace" } else { "the cluster" };
            let error = InputError::new(self.named(), None, "", format!("{place} has no workload to check"));
            return Err(print_errors(&[error.expecting("Deployments, StatefulSets or DaemonSets")]));
        };
        let json = serde_json::to_string_pretty(&check_up).expect("a check-up is plain data") + "\n";
        print_out(&if self.json { json.clone() } else { check_up.text(self.verbose) });
        self.append_report(&|| check_up.markdown(&command(words)))?;
        if !self.no_output {
            self.write_check_up(&check_up, &json, &command(words), jobs)?;
        }
        Ok(check_up.verdict)
    }

    fn named(&self) -> &str {
        self.context.as_ref().or(self.cluster.as_ref()).or(self.base.as_ref()).map_or("", String::as_str)
    }

    fn check_up_name(&self, cluster: &str) -> String {
        name_from(self.named().trim_end_matches(".gz"), cluster)
    }

    fn check_up_folder(&self, cluster: &str) -> PathBuf {
        let default = || Path::new("output").join(format!("{}-check-up", self.check_up_name(cluster)));
        self.out.clone().unwrap_or_else(default)
    }

    /// Fails if the results could replace a file that is not ours.
    pub(super) fn check_check_up_folder(&self, cluster: &str) -> Result<(), Outcome> {
        if self.no_output {
            return Ok(());
        }
        let dir = self.check_up_folder(cluster);
        let mut files = vec![JSON_FILE.to_owned()];
        files.extend([FIXES, QUESTIONS].map(|subfolder| format!("{subfolder}/{}", patches::SCRIPT)));
        let of_questions = folder::entries(&dir.join(QUESTIONS)).into_iter().map(|name| format!("{QUESTIONS}/{name}"));
        for subfolder in of_questions.chain([FIXES.to_owned()]) {
            let names = folder::entries(&dir.join(&subfolder)).into_iter().filter(|name| patches::may_be_written(name));
            files.extend(names.map(|name| format!("{subfolder}/{name}")));
        }
        if !self.no_plots {
            files.extend(page_and_picture());
        }
        folder::check(&dir, &files).map_err(lacking)
    }

    fn write_check_up(&self, check_up: &CheckUp, json: &str, command: &str, jobs: usize) -> Result<(), Outcome> {
        let name = self.check_up_name(&check_up.cluster);
        let folder = self.check_up_folder(&check_up.cluster);
        write_results(&folder, check_up, json).map_err(lacking)?;
        let mut places = String::new();
        let context = quoted(self.context.as_deref().unwrap_or("NAME"));
        let path = |subfolder: &str| quoted(&folder.join(subfolder).to_string_lossy());
        let run =
            |subfolder: &str| format!("sh {} --context {context}", path(&format!("{subfolder}/{}", patches::SCRIPT)));
        if patches::has_script(&check_up.patches) {
            places += &format!("patches: read them, then run: {}\n", run(FIXES));
        } else if !check_up.patches.is_empty() {
            places += &format!("patches: copy the fields in {} into your manifests\n", path(FIXES));
        }
        for repair in check_up.repairs.iter().take(3) {
            places += &match patches::has_script(&repair.patches) {
                true => format!("repair: read the patch, then run: {}\n", run(&repair.folder)),
                false => format!("repair: copy the fields in {} into your manifest\n", path(&repair.folder)),
            };
        }
        if !check_up.questions.is_empty() || check_up.repairs.len() > 3 {
            places +=
                &format!("questions: each has a folder; read it, then run: {}\n", run(&format!("{QUESTIONS}/FOLDER")));
        }
        if !self.no_plots {
            let (mut pages, answers): (Vec<_>, Vec<_>) =
                check_up.pages(command, jobs).map_err(no_answer)?.into_iter().unzip();
            pages.iter_mut().for_each(|page| page.title.clone_from(&name));
            let written = folder::write_bytes(&folder, page::FILE, page::html_of_cases(&pages).as_bytes());
            written.and(folder::pictures::write(&folder, PICTURE, || picture::draw(&answers[0]))).map_err(unwritten)?;
            places += &crate::view::line(&folder.join(page::FILE));
        }
        if !self.json {
            print_out(&places);
        }
        Ok(())
    }
}

/// Writes the JSON and the patches, and removes the files of an earlier check-up.
fn write_results(dir: &Path, check_up: &CheckUp, json: &str) -> Result<(), ReportError> {
    let files = check_up.files();
    folder::check(dir, &Vec::from_iter(files.iter().map(|(name, _)| name.clone())))?;
    let has_patches = |name: &String| [FIXES, QUESTIONS].iter().any(|folder| Path::new(name).starts_with(folder));
    let earlier_fixes = folder::written(dir).into_iter().filter(has_patches);
    for file in earlier_fixes.chain(page_and_picture()) {
        folder::remove(dir, &file)?;
    }
    folder::write_bytes(dir, JSON_FILE, json.as_bytes())?;
    for (file, text) in files {
        folder::write_bytes(dir, &file, text.as_bytes())?;
    }
    Ok(())
}

fn page_and_picture() -> impl Iterator<Item = String> {
    [page::FILE.to_owned()].into_iter().chain(folder::pictures::files(PICTURE))
}
