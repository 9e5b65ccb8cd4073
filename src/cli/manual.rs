//! `sim manual`: writes the manual pages for the archives of a release.

use std::path::PathBuf;

use clap::{Args, Command};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, roman};
use clustersim_report::files::{ReportError, make_folder, write_whole};
use clustersim_report::folder::Clash;

use super::{Outcome, lacking};

/// Write the manual pages: sim.1, and one for each subcommand, such as sim-run.1.
#[derive(Args)]
pub struct Manual {
    /// The folder for the pages. It is created if it is missing.
    folder: PathBuf,
    /// The date at the foot of each page.
    #[arg(long, value_name = "YYYY-MM-DD")]
    date: String,
}

impl Manual {
    /// Writes the pages of `program` and of its verbs, except hidden ones.
    pub fn run(self, program: Command) -> Outcome {
        self.write_all(program).map_or_else(lacking, |()| Outcome::Held)
    }

    fn write_all(&self, program: Command) -> Result<(), ReportError> {
        let mut program = program.disable_help_subcommand(true).subcommand_help_heading("SUBCOMMANDS");
        // This gives the verbs their full names, such as `sim run` and `sim-run`.
        program.build();
        let mut pages = vec![self.page(&program, "")];
        for verb in program.get_subcommands().filter(|verb| !verb.is_hide_set()) {
            pages.push(self.page(verb, ".SH \"SEE ALSO\"\n.BR sim (1)\n"));
        }
        // These pages go into archives, so their folder has no ledger.
        let is_ours = |text: String| text.lines().any(|line| line.starts_with(".TH") && line.contains("clustersim"));
        for path in pages.iter().map(|(name, _)| self.folder.join(name)) {
            if path.symlink_metadata().is_ok() && !std::fs::read_to_string(&path).is_ok_and(is_ours) {
                return Err(Clash::Foreign.error(&path));
            }
        }
        make_folder(&self.folder)?;
        pages.iter().try_for_each(|(name, text)| write_whole(&self.folder, name, |path| std::fs::write(path, text)))
    }

    /// The file name and the text of one command's page, followed by `ending`, which is in roff.
    fn page(&self, command: &Command, ending: &str) -> (String, String) {
        let page = Man::new(command.clone().after_help(None).after_long_help(None))
            .title(command.get_display_name().unwrap_or(command.get_name()).to_uppercase())
            .date(&self.date)
            .source(concat!("clustersim ", env!("CARGO_PKG_VERSION")))
            .manual("User Commands");
        let mut roff = Vec::new();
        page.render(&mut roff).expect("writing to memory does not fail");
        // Hyphenation and justification would change flags and examples.
        let roff = String::from_utf8_lossy(&roff).replacen(".SH NAME\n", ".nh\n.ad l\n.SH NAME\n", 1);
        (page.get_filename(), roff + &notes(command) + ending)
    }
}

/// The end of a command's help as a section in roff. Unlike clap_mangen's section, it keeps the
/// line breaks, which examples in YAML need.
fn notes(command: &Command) -> String {
    let Some(text) = command.get_after_long_help().or(command.get_after_help()) else { return String::new() };
    let mut roff = Roff::new();
    roff.control("SH", ["NOTES"]);
    for line in text.to_string().lines() {
        roff.text([roman(line)]).control("br", []);
    }
    roff.render()
}

#[cfg(test)]
mod tests {
    use crate::Outcome;

    fn manual(folder: &std::path::Path) -> Outcome {
        crate::run(&["sim".into(), "manual".into(), "--date=2026-01-31".into(), folder.into()])
    }

    #[test]
    fn the_first_page_lists_the_verbs_and_each_verb_has_a_page() {
        let folder = tempfile::tempdir().unwrap();
        let pages = folder.path().join("man1");
        assert_eq!(manual(&pages), Outcome::Held);
        let read = |name: &str| std::fs::read_to_string(pages.join(name)).unwrap().replace("\\-", "-");
        for (verb, flag) in [("run", "--seed"), ("whatif", "--drain"), ("import", "--complete")] {
            assert!(read("sim.1").contains(&format!("sim-{verb}(1)")), "{verb}");
            let page = read(&format!("sim-{verb}.1"));
            for part in [flag, "2026-01-31", "\n.nh\n", ".SH NOTES", "SEE ALSO"] {
                assert!(page.contains(part), "{part} is missing from\n{page}");
            }
        }
        assert!(read("sim-new.1").contains("\nversion: 1\n.br\n"), "the example keeps its lines");
        assert!(!pages.join("sim-manual.1").exists(), "hidden verbs have no page");
    }

    #[test]
    fn a_folder_that_cannot_be_created_is_an_error_of_the_environment() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert_eq!(manual(file.path()), Outcome::Lacking);
    }
}
