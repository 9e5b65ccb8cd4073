//! Runs the server from its start to its end: the runtime, the kubeconfig, signals, and the user's
//! command.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clustersim_scenario::Loaded;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local};

use crate::clock::Pace;
use crate::http::Listener;
use crate::link::Link;
use crate::session::Session;

/// How a scenario is served.
pub struct Options {
    /// 0 chooses a free port.
    pub port: u16,
    pub pace: Pace,
    /// The existing folder for the kubeconfig and the journal.
    pub folder: PathBuf,
    /// A program and its arguments. If there is one, the server ends with it.
    pub command: Vec<OsString>,
    pub checks: clustersim_simulator::engine::Options,
}

/// Something that the user should learn while the server runs.
pub enum Notice<'a> {
    /// The server accepts requests.
    Ready {
        kubeconfig: &'a Path,
        url: &'a str,
    },
    /// An invariant is broken, and the simulation has stopped.
    Broken(&'a str),
    Warning(&'a str),
}

/// The result of a served run.
pub struct Ended {
    pub record: Record,
    /// The exit status of the command, as a shell reports it.
    pub status: Option<u8>,
}

/// Serves a scenario from [`clustersim_scenario::served::open`] until a signal, a request or the
/// end of the command stops it.
pub fn serve(loaded: Loaded, options: &Options, notify: &mut dyn FnMut(Notice)) -> io::Result<Ended> {
    let port = options.port;
    let listener = Listener::bind(port).map_err(|error| about(&format!("cannot listen on port {port}"), error))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let link = Link::new(Session::new(Run::new(loaded.plan, options.checks), options.pace));
    LocalSet::new().block_on(&runtime, async {
        for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
            let (mut signals, link) = (signal(kind)?, link.clone());
            spawn_local(async move {
                signals.recv().await;
                link.stop();
            });
        }
        let kubeconfig = Kubeconfig::write(options.folder.join("kubeconfig"), &listener.kubeconfig())?;
        notify(Notice::Ready { kubeconfig: &kubeconfig.0, url: &listener.url() });
        spawn_local(listener.run(link.clone()));
        while !link.0.session.borrow().is_stopped {
            let idle = link.0.session.borrow_mut().turn();
            _ = tokio::time::timeout(idle, link.0.bell.notified()).await;
        }
        io::Result::Ok(())
    })?;
    let shared = std::rc::Rc::into_inner(link.0).expect("all tasks have ended");
    Ok(Ended { record: shared.session.into_inner().run.finish(), status: None })
}

/// Adds what was tried to an error.
pub(crate) fn about(what: &str, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{what}: {error}"))
}

/// The file with the token. It is removed when this value is dropped.
struct Kubeconfig(PathBuf);

impl Kubeconfig {
    fn write(path: PathBuf, text: &str) -> io::Result<Kubeconfig> {
        // The file of a killed server may have other permissions, or be open in another process.
        _ = fs::remove_file(&path);
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path);
        let written = file.and_then(|mut file| file.write_all(text.as_bytes()));
        let kubeconfig = Kubeconfig(path);
        written.map_err(|error| about(&format!("cannot write {}", kubeconfig.0.display()), error))?;
        Ok(kubeconfig)
    }
}

impl Drop for Kubeconfig {
    fn drop(&mut self) {
        _ = fs::remove_file(&self.0);
    }
}
