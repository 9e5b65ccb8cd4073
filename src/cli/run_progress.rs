//! What `sim run` shows on standard error while it runs.

use std::io::IsTerminal;

use clustersim_base::Duration;
use clustersim_simulator::host::sim::Progress;
use indicatif::{HumanDuration, ProgressBar, ProgressState, ProgressStyle};

/// A progress bar on a terminal.
pub struct RunProgress {
    bar: ProgressBar,
    /// Asking the bar would take a system call for each virtual second.
    has_bar: bool,
}

impl RunProgress {
    pub fn new(length: Duration, is_wanted: bool) -> RunProgress {
        let has_bar = is_wanted && std::io::stderr().is_terminal();
        let bar = if has_bar { ProgressBar::new(length.as_secs()) } else { ProgressBar::hidden() };
        let template = "{bar:40} {percent:>3}%  {msg}";
        bar.set_style(ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar()));
        RunProgress { bar, has_bar }
    }

    pub fn show(&self, Progress { elapsed, .. }: Progress) {
        if self.has_bar {
            self.bar.set_position(elapsed.as_secs());
            let speed = elapsed.as_secs_f64() / self.bar.elapsed().as_secs_f64().max(1e-6);
            self.bar.set_message(format!("{} · {speed:.0}x real time", clock(elapsed)));
        }
    }

    pub fn finish(self) {
        self.bar.finish_and_clear();
    }
}

/// Virtual time as minutes and seconds: `5:30`.
fn clock(elapsed: Duration) -> String {
    format!("{}:{:02}", elapsed.as_secs() / 60, elapsed.as_secs() % 60)
}

/// A progress bar of `length` steps, followed by `template`. `None` unless standard error is a
/// terminal.
pub fn bar(length: usize, template: &str) -> Option<ProgressBar> {
    let style = ProgressStyle::with_template(&format!("{{bar:40}} {template}")).expect("the template is valid");
    let style = style.with_key("eta", |state: &ProgressState, text: &mut dyn std::fmt::Write| {
        let left = if state.pos() == 0 { "?".to_owned() } else { format!("{:#}", HumanDuration(state.eta())) };
        let _ = text.write_str(&left);
    });
    std::io::stderr().is_terminal().then(|| ProgressBar::new(length as u64).with_style(style))
}
