//! What the lifecycle hooks of a container do. Like its [script](super::script), they are rehearsed
//! before they run.

use clustersim_base::Duration;
use clustersim_containers::shell::survey::Survey;
use clustersim_containers::shell::survey::is_no_program;
use clustersim_objects::images::File;
use clustersim_objects::kinds::pod::HookAction;

use super::script::{Context, Files, Rehearsal, passes};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum HookScript {
    Command(HookCommand),
    /// A request, which the container answers like any other.
    Request,
}

/// The course of a hook's command. Times count from the end of the kubelet's own wait.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct HookCommand {
    /// `MAX` if it never ends.
    pub takes: Duration,
    pub success: bool,
    /// When it changes a file so that the readiness probe fails.
    pub unready_after: Option<Duration>,
    /// It calls unknown software, which is assumed to succeed at once. Each `sleep` counts once.
    pub is_assumed: bool,
}

impl HookScript {
    /// Rehearses a hook, which may change the container's `files`. `readiness` is the command of a
    /// probe that passes when the hook begins.
    pub fn read(
        action: &HookAction,
        context: &Context,
        files: &mut Files,
        readiness: Option<&(Vec<String>, u64)>,
    ) -> HookScript {
        let (words, waited) = match action {
            HookAction::Get(_) => return HookScript::Request,
            HookAction::Exec { words, sleep } => (words, Duration::from_secs(*sleep)),
        };
        let readiness = readiness.filter(|probe| add_files_to_pass(probe, context, files));
        let survey = Survey::within(words, context);
        if !survey.is_predictable_with(&files.keys().chain(&survey.writes).cloned().collect()) {
            let success = survey.may_succeed && !is_no_program(words);
            let takes = survey.sleeps.saturating_sub(waited);
            return HookScript::Command(HookCommand { takes, success, unready_after: None, is_assumed: success });
        }
        let mut rehearsal = Rehearsal::start(words, context, files.clone(), false);
        let mut unready_after = None;
        loop {
            if rehearsal.files() != files {
                files.clone_from(rehearsal.files());
                if unready_after.is_none() && readiness.is_some_and(|probe| !passes(probe, context, files)) {
                    unready_after = Some(rehearsal.age.saturating_sub(waited));
                }
            }
            if !rehearsal.step(Duration::MAX) {
                break;
            }
        }
        let takes = rehearsal.end.map_or(Duration::MAX, |end| end.after.saturating_sub(waited));
        let success = rehearsal.end.is_none_or(|end| end.code == 0);
        HookScript::Command(HookCommand { takes, success, unready_after, is_assumed: false })
    }

    pub fn command(self) -> Option<HookCommand> {
        match self {
            HookScript::Command(command) => Some(command),
            HookScript::Request => None,
        }
    }
}

/// Adds the files that a probe needs, which unknown software may have written. Returns whether the
/// probe depends only on files, and passes.
fn add_files_to_pass(probe: &(Vec<String>, u64), context: &Context, files: &mut Files) -> bool {
    let survey = Survey::within(&probe.0, context);
    if !survey.is_predictable_with(&survey.reads) {
        return false;
    }
    if !passes(probe, context, files) {
        for path in survey.reads {
            files.entry(path).or_insert_with(|| File::new(""));
        }
    }
    passes(probe, context, files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hook_has_a_duration_a_result_and_an_effect_on_readiness() {
        let shell = |script: &str| ["sh", "-c", script].map(str::to_owned).to_vec();
        for (script, probe, expected) in [
            ("false", "true", (0, false, None)),
            ("nginx -s quit; sleep 9", "true", (9, true, None)),
            ("notify; exit 1", "true", (0, false, None)),
            ("rm /ready; sleep 9", "cat /ready", (9, true, Some(0))),
            ("true; sleep 2; touch /drain; sleep 3", "test ! -f /drain", (5, true, Some(2))),
            ("touch /drain; sleep 3", "check /drain", (3, true, None)),
        ] {
            let action = HookAction::Exec { words: shell(script), sleep: 0 };
            let hook = HookScript::read(&action, &Context::default(), &mut Files::new(), Some(&(shell(probe), 1)))
                .command()
                .unwrap();
            assert_eq!(
                (hook.takes.as_secs(), hook.success, hook.unready_after.map(Duration::as_secs)),
                expected,
                "{script}"
            );
        }
    }
}
