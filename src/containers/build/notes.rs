//! The assumptions on which an answer of `sim build` rests.

use std::path::{Path, PathBuf};

use clustersim_base::SortedSet;
use clustersim_base::words::at_most;
use clustersim_manifest::nearest;

use super::Options;
use super::buildkit::EPOCH;
use super::change::{Fate, Outlook};
use super::dockerfile::{Dockerfile, Instruction};
use super::image_file::fit;
use super::inputs::Inputs;
use super::outcome::{Built, Input, Kind};
use super::platform::Platform;
use super::since::{Doubt, Doubts};
use super::stages::Plan;

/// The notes below an answer.
#[derive(Default)]
pub struct Notes {
    pub lines: Vec<String>,
    /// Whether a real build may rebuild more than the answer shows.
    pub has_doubts: bool,
    /// The files and folders that the build uses, and whose past is unknown.
    pub unknown_files: Vec<String>,
    /// For each context: its folder, and the paths whose past is unknown.
    pub doubts: Vec<(PathBuf, Doubts)>,
    /// Whether a note already says that the earlier build was impossible.
    pub has_no_earlier_build: bool,
}

impl Notes {
    pub fn doubt(&mut self, line: String) {
        self.lines.push(line);
        self.has_doubts = true;
    }

    /// Names a Dockerfile or `.dockerignore` whose past is unknown.
    pub fn untracked(&mut self, path: &Path) {
        self.unknown_files.push(path.display().to_string());
        self.doubt(format!("Assumed unchanged, because the repository does not have it: {}", path.display()));
    }

    /// Points out a changed build argument that no `ARG` declares.
    pub fn argument(&mut self, name: &str, file: &Dockerfile) {
        let lines = file.arguments.iter().chain(file.stages.iter().flat_map(|stage| &stage.steps));
        let pairs =
            lines.filter_map(|line| if let Instruction::Arg(pairs) = &line.instruction { Some(pairs) } else { None });
        let declared: Vec<&str> = pairs.flatten().map(|(name, _)| name.as_str()).collect();
        if !declared.contains(&name) && name != EPOCH {
            let hint = nearest(name, declared).map(|name| format!(" (did you mean \"{name}\"?)"));
            self.lines.push(format!("Note: the Dockerfile has no ARG {name}{}", hint.unwrap_or_default()));
        }
    }

    pub fn same_arguments(&mut self, options: &Options) {
        let names: Vec<String> = options.arguments.iter().map(|(name, _)| name.clone()).collect();
        if !names.is_empty() {
            self.lines
                .push(format!("Assumed unchanged: the value of {} (see --change-arg)", at_most(&names, 5, "and")));
        }
    }

    /// Names what may rebuild more steps than the outlook shows.
    pub fn of_change(&mut self, outlook: &Outlook, pulls: bool) {
        if let Some(fault) = outlook.earlier_fault.as_ref().filter(|_| !self.has_no_earlier_build) {
            let message = &fault.message;
            self.lines.push(format!(
                "Note: the earlier build fails in line {} ({message}); later steps are not cached",
                fault.line
            ));
        }
        self.unknown_pasts(outlook);
        let cached = outlook.built.steps.iter().zip(&outlook.fates).filter(|(_, fate)| **fate == Fate::Cached);
        let downloads = cached.filter(|(step, _)| step.kind == Kind::Copy && !step.text.contains("--checksum"));
        let address = |input: &Input| if let Input::Source(address, _) = input { Some(address.clone()) } else { None };
        let addresses: Vec<String> = downloads.flat_map(|(step, _)| &step.inputs).filter_map(address).collect();
        if !addresses.is_empty() {
            self.doubt(format!("Assumed unchanged, because nothing is downloaded: {}", at_most(&addresses, 3, "and")));
        }
        if pulls {
            self.doubt("Assumed unchanged: the base images that --pull asks the registry for".to_owned());
        }
        if outlook.fates.iter().all(|fate| *fate == Fate::Cached) {
            if outlook.is_other_image {
                self.lines.push("The image still changes: it has another configuration or history".to_owned());
            } else if self.lines.is_empty() {
                self.lines.push("No step uses what changed".to_owned());
            }
        }
    }

    /// Names the files that steps use, and of which Git can't tell whether they changed.
    fn unknown_pasts(&mut self, outlook: &Outlook) {
        let mut used: Vec<(Doubt, String)> = Vec::new();
        for (index, (root, doubts)) in self.doubts.iter().enumerate().filter(|(_, (_, doubts))| !doubts.is_empty()) {
            if index > 0 {
                used.extend(doubts.values().map(|(doubt, name)| (*doubt, root.join(name).display().to_string())));
                continue;
            }
            for (step, fate) in outlook.built.steps.iter().zip(&outlook.fates) {
                let lists =
                    step.inputs.iter().filter_map(|it| if let Input::Files(files) = it { Some(files) } else { None });
                let found = lists.flat_map(|files| files.iter()).filter_map(|(path, _)| doubts.get(path));
                let is_rebuilt = matches!(fate, Fate::Rebuilt(_) | Fate::Reused(_));
                used.extend(found.filter(|(doubt, _)| *doubt == Doubt::Untracked || !is_rebuilt).cloned());
                used.dedup();
            }
        }
        for kind in [Doubt::Untracked, Doubt::Repository, Doubt::Mode] {
            let names: SortedSet<&String> =
                used.iter().filter(|(doubt, _)| *doubt == kind).map(|(_, name)| name).collect();
            let names: Vec<String> = names.into_iter().cloned().collect();
            if names.is_empty() {
                continue;
            }
            let list = at_most(&names, 5, "and");
            self.doubt(match kind {
                Doubt::Untracked => {
                    format!("Assumed unchanged, because Git does not track them: {list}")
                }
                Doubt::Repository => {
                    format!("Assumed unchanged: {list}, which most Git commands change (add it to .dockerignore)")
                }
                Doubt::Mode => {
                    format!("Assumed unchanged, because Git does not record them: the permissions of {list}")
                }
            });
            self.unknown_files.extend(names);
        }
    }

    /// Names the base images that no file describes, or only for another platform.
    pub fn of_bases(&mut self, built: &Built, inputs: &Inputs) {
        let Ok(plan) = Plan::new(&inputs.file, &inputs.options) else { return };
        let mut seen = SortedSet::new();
        for step in built.steps.iter().filter(|step| step.kind == Kind::Base) {
            let Some(Input::Source(name, _)) = step.inputs.first() else { continue };
            let (Some(name), platform) = (inputs.names.image(name), &plan.platforms[step.stage]) else { continue };
            let fits = |offered| Platform::parse(platform).map_or(true, |wanted| fit(&wanted, offered).is_some());
            let line = match inputs.images.find(name, platform).map(|loaded| &loaded.platform) {
                None => format!("Base image {name}: size and config unknown (--image FILE)"),
                Some(offered @ Some(other)) if !fits(offered) => {
                    format!("Base image {name}: its file is for {other}, not for {platform} (see --platform)")
                }
                Some(_) => continue,
            };
            if seen.insert(line.clone()) {
                self.lines.push(line);
            }
        }
    }
}
