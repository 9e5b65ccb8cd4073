//! `sim validate --kubeconfig`: compare a simulation with a cluster for tests.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use clustersim_base::words::count;
use clustersim_real::kubectl::Kubectl;
use clustersim_tools::validate::cluster::{self, ClusterOptions, Switch, undo};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;

use crate::real::Validate;
use crate::{Outcome, lacking, print_out};

impl Validate {
    /// Each step prints its own errors.
    pub(super) fn on_cluster(&self, kubeconfig: &Path, context: &str) -> Result<Outcome, Outcome> {
        let kubectl = Kubectl::new(kubeconfig, context).map_err(|error| {
            fail!("{error}");
            if error.kind() == io::ErrorKind::InvalidInput { Outcome::BadInput } else { Outcome::Lacking }
        })?;
        let state = undo_folder().ok_or_else(|| lacking("the undo log needs HOME or XDG_STATE_HOME"))?;
        let Some(name) = &self.scenario else {
            let runs = undo::clean(&state, &kubectl).map_err(lacking)?;
            print_out(&format!("removed what {} had left in {context}\n", count(runs, "run")));
            warn_of_leftovers();
            return Ok(Outcome::Held);
        };
        let (_, loaded) = self.read(name)?;
        let flags = &self.cluster;
        let Some(load_image) = flags.load_image.clone() else {
            fail!("--kubeconfig needs --load-image, such as 'kind load image-archive --name test $ARCHIVE'");
            return Err(Outcome::BadInput);
        };
        warn_of_leftovers();
        let switch = |off: &Option<String>, on: &Option<String>| Some(Switch { off: off.clone()?, on: on.clone()? });
        let options = ClusterOptions {
            kubectl,
            load_image,
            repository: flags.repository.clone(),
            power: switch(&flags.power_off, &flags.power_on),
            network: switch(&flags.disconnect, &flags.reconnect),
            out: self.folder(&loaded),
            state,
            is_interrupted: watch_signals().map_err(lacking)?,
        };
        let validation = cluster::validate(&loaded, &self.wanted(), &options, &|line| eprintln!("{line}"));
        Ok(self.conclude(validation, Some(&options.out)))
    }
}

/// The first signal sets the flag, and a second Ctrl-C ends the program. No signal is blocked,
/// since the user's commands would inherit that.
fn watch_signals() -> io::Result<Arc<AtomicBool>> {
    let is_interrupted = Arc::new(AtomicBool::new(false));
    flag::register_conditional_default(SIGINT, Arc::clone(&is_interrupted))?;
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        flag::register(signal, Arc::clone(&is_interrupted))?;
    }
    Ok(is_interrupted)
}

#[expect(clippy::disallowed_methods, reason = "the place of a user's state is in the environment")]
fn undo_folder() -> Option<PathBuf> {
    let absolute = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    Some(absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")))?.join("clustersim/undo"))
}

pub(super) fn warn_of_leftovers() {
    for command in undo_folder().iter().flat_map(|folder| undo::pending(folder)) {
        eprintln!("warning: an earlier run has left changes in a cluster: run `{command}`");
    }
}
