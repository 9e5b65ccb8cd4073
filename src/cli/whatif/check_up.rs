//! `sim whatif` without a change.

use std::ffi::OsString;
use std::path::Path;

use clustersim_base::text::{printable, quoted};
use clustersim_report::ReportError;
use clustersim_report::files::{make_folder, remove, write_whole};
use clustersim_scenario::{InputError, name_from};
use clustersim_tools::sweep::plan::Seeds;
use clustersim_whatif::answer::Verdict;
use clustersim_whatif::change::experiment::Experiment;
use clustersim_whatif::check_up::{CheckUp, TopicResult, patches};
use clustersim_whatif::output::check_up::{MOST_PAGES, page_file};
use clustersim_whatif::output::picture;

use super::{JSON_FILE, PICTURE, Whatif, command, fitting, no_answer};
use crate::interrupt::{self, watched};
use crate::{Outcome, lacking, print_errors, print_out};

const FIXES: &str = "fixes";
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
        let jobs = fitting(&cluster, std::thread::available_parallelism().map_or(1, usize::from) as u64)?;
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

    fn write_check_up(&self, check_up: &CheckUp, json: &str, command: &str, jobs: usize) -> Result<(), Outcome> {
        let name = name_from(self.named().trim_end_matches(".gz"), &check_up.cluster);
        let folder = self.out.clone().unwrap_or_else(|| Path::new("output").join(format!("{name}-check-up")));
        write_results(&folder, check_up, json).map_err(lacking)?;
        let mut places = String::new();
        if !check_up.patches.is_empty() {
            let script = quoted(&folder.join(FIXES).join(patches::SCRIPT).to_string_lossy());
            let context = quoted(self.context.as_deref().unwrap_or("NAME"));
            places += &format!("patches: read them, then run: sh {script} --context {context}\n");
        }
        if !self.no_plots {
            for (number, (mut page, answer)) in
                check_up.pages(command, jobs).map_err(no_answer)?.into_iter().enumerate()
            {
                page.title.clone_from(&name);
                write_whole(&folder, &page_file(number), |path| std::fs::write(path, page.html())).map_err(lacking)?;
                if number == 0 {
                    write_whole(&folder, PICTURE, |path| picture::draw(&answer).save(path)).map_err(lacking)?;
                }
            }
            places += &crate::view::line(&folder.join(page_file(0)));
        }
        if !self.json {
            print_out(&places);
        }
        Ok(())
    }
}

/// Writes the JSON and the patches, and removes the files of an earlier check-up.
fn write_results(folder: &Path, check_up: &CheckUp, json: &str) -> Result<(), ReportError> {
    let fixes = folder.join(FIXES);
    make_folder(folder)?;
    for file in patches::files_in(&std::fs::read(folder.join(JSON_FILE)).unwrap_or_default()) {
        remove(&fixes, &file)?;
    }
    for file in (0..MOST_PAGES).map(page_file).chain([PICTURE.to_owned()]) {
        remove(folder, &file)?;
    }
    write_whole(folder, JSON_FILE, |path| std::fs::write(path, json))?;
    for (file, text) in patches::files(&check_up.patches) {
        make_folder(&fixes)?;
        write_whole(&fixes, &file, |path| std::fs::write(path, text))?;
    }
    Ok(())
}
