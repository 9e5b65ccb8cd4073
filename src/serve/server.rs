//! Runs the server from its start to its end: the runtime, the kubeconfig, signals, and the user's
//! command.

use std::cell::Cell;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use clustersim_base::SortedSet;
use clustersim_report::folder;
use clustersim_scenario::secrets::Masks;
use clustersim_scenario::{Loaded, served};
use clustersim_simulator::docker::HostsRun;
use clustersim_simulator::engine::plan::{Plan, PlanKind};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use nix::sys::signal::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::{LocalSet, spawn_local, yield_now};
use tokio::time::{sleep, timeout};

use crate::clock::Pace;
use crate::command::{self, Command, Remote};
use crate::control;
use crate::http::Listener;
use crate::journal::Journal;
use crate::link::Link;
use crate::operator::OperatorFiles;
use crate::session::{Entrance, Session, Simulation};

/// How a scenario is served.
pub struct Options {
    /// 0 chooses a free port.
    pub port: u16,
    pub pace: Pace,
    /// The existing folder for the kubeconfig and the journal.
    pub folder: PathBuf,
    /// A program and its arguments. If there is one, the server ends with it.
    pub command: Vec<OsString>,
    /// Whether to write a file that leads a browser to the page.
    pub opens_page: bool,
    /// A folder that only this process and its command see. It also gets the webhooks' certificate.
    pub private_folder: Option<PathBuf>,
    pub checks: clustersim_simulator::engine::Options,
}

/// Something that the user should learn while the server runs.
pub enum Notice<'a> {
    /// The server accepts requests. Clients find it through these variables of the environment.
    Ready { variables: &'a [(String, OsString)], url: &'a str, page: &'a str },
    /// This file leads a browser to the page. Other users could read the token of the page's
    /// address in the browser's command line.
    Open(&'a Path),
    /// A local address, or why a request to one has got no answer.
    Note(&'a str),
    /// Something about the scenario.
    Warning(&'a str),
    /// A broken invariant, a command that can't start, or a journal that can't be written.
    Error(&'a str),
}

/// The result of a served run.
pub struct Ended {
    pub record: Record,
    /// The exit status of the command, as a shell reports it.
    pub status: Option<u8>,
    /// The failures before rewinds. The record may not have them.
    pub earlier_failures: Vec<String>,
    /// The text of `scenario.json`.
    pub scenario: String,
    /// Why the journal is incomplete.
    pub unsaved: Option<io::Error>,
    /// The names of the values in the journal that may be secret.
    pub credentials: SortedSet<String>,
}

pub(crate) const KUBECONFIG_FILE: &str = "kubeconfig";
/// Leads the browser to the live page.
const OPENER_FILE: &str = "open.html";

/// The names of the working files that [`serve`] may replace in a folder.
pub fn files(plan: &Plan, dir: &Path, opens_page: bool) -> Vec<String> {
    let mut files = vec![clustersim_scenario::journal::FILE.to_owned()];
    if !matches!(plan.kind(), PlanKind::Docker(_)) {
        files.push(KUBECONFIG_FILE.to_owned());
    }
    if plan.docker.is_some() {
        files.push(crate::CONTROL_FILE.to_owned());
        files.extend(folder::entries(dir).into_iter().filter(|it| it.starts_with("docker") && it.ends_with(".sock")));
    }
    if opens_page {
        files.push(OPENER_FILE.to_owned());
    }
    files
}

/// Serves a scenario from [`served::open`] until a signal, a request or the end of the command
/// stops it.
pub fn serve(loaded: Loaded, options: &Options, notify: &mut dyn FnMut(Notice)) -> io::Result<Ended> {
    if let PlanKind::Docker(_) = loaded.plan.kind() {
        serve_as::<HostsRun>(loaded, options, notify, &run_command)
    } else {
        serve_as::<Run>(loaded, options, notify, &run_command)
    }
}

/// Starts the command, and the task that ends the server after it.
type Starter<'a, R> = &'a dyn Fn(std::process::Command, &Link<R>, &Status) -> io::Result<()>;
/// The exit status of the command, once it has ended.
type Status = Rc<Cell<Option<u8>>>;

fn run_command<R: Simulation>(prepared: std::process::Command, link: &Link<R>, status: &Status) -> io::Result<()> {
    let command = link.change(|session| Command::start(prepared, session.clock.command.remote()))?;
    spawn_local(end_with(command, link.clone(), status.clone()));
    Ok(())
}

pub(crate) fn serve_as<R: Simulation>(
    loaded: Loaded,
    options: &Options,
    notify: &mut dyn FnMut(Notice),
    start: Starter<R>,
) -> io::Result<Ended> {
    let Options { port, folder, .. } = options;
    let listener = Listener::bind(*port, clustersim_report::page::live_html);
    let listener = listener.map_err(|error| about(&format!("cannot listen on port {port}"), error))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let cannot_write = |error| about(&format!("cannot write to {}", folder.display()), error);
    let (masks, scenario) = Masks::of_scenario(&served::with_journal(&loaded.resolved));
    // With this file, even the run of a killed server can be repeated.
    folder::write_bytes(folder, clustersim_report::SCENARIO_FILE, scenario.as_bytes()).map_err(io::Error::other)?;
    let journal = Journal::create(folder, masks).map_err(cannot_write)?;
    let registered = loaded.plan.local_webhooks();
    for warning in loaded.plan.manifests().flat_map(|object| registered.warnings(object)) {
        notify(Notice::Warning(&warning));
    }
    let mut session = Session::<R>::new(loaded, options.checks, options.pace, journal, &listener);
    session.has_command = !options.command.is_empty();
    session.saved_scenario.clone_from(&scenario);
    let operator = session.run.cluster().map(|run| OperatorFiles::new(run, &listener, options));
    let operator = operator.transpose()?.unwrap_or_default();
    let (link, status) = (Link::new(session), Rc::new(Cell::new(None)));
    if let Some(certificate) = &operator.certificate {
        link.0.webhook_certificate.get_or_init(|| certificate.clone());
    }
    LocalSet::new().block_on(&runtime, async {
        let remote = Remote::default();
        end_on_request(&link, &remote)?;
        let page = listener.page_url();
        let Entrance { address, mut variables, files } = R::open(&link, listener, folder)?;
        variables.extend_from_slice(&operator.variables);
        operator.notes.iter().for_each(|note| notify(Notice::Note(note)));
        notify(Notice::Ready { variables: &variables, url: &address, page: &page });
        variables.extend_from_slice(&operator.of_command);
        let redirect = format!(r#"<!doctype html><meta http-equiv="refresh" content="0;url={page}">"#);
        let opener = options.opens_page.then(|| PrivateFile::write(folder.join(OPENER_FILE), &redirect)).transpose()?;
        opener.iter().for_each(|file| notify(Notice::Open(&file.0)));
        link.change(|session| session.clock.command.follow(remote.clone()));
        link.change(|session| crate::doors::update(&link, session, notify));
        if let Some(program) = options.command.first()
            && let Err(error) = Command::prepare(&options.command, &variables).and_then(|it| start(it, &link, &status))
        {
            notify(Notice::Error(&format!("cannot run {}: {error}", program.display())));
            status.set(Some(command::status_of(&error)));
            link.stop();
        }
        drive(&link, notify).await;
        drop(files);
        io::Result::Ok(())
    })?;
    let mut session = Rc::into_inner(link.0).expect("all tasks have ended").session.into_inner();
    let credentials = session.end().unwrap_or_else(|error| {
        session.journal.error.get_or_insert(error);
        session.journal.credentials().unwrap_or_default()
    });
    let unsaved = session.journal.error.map(cannot_write);
    let earlier_failures = session.earlier_failures.iter().cloned().collect();
    let record = session.run.finish();
    Ok(Ended { record, earlier_failures, scenario, status: status.get(), unsaved, credentials })
}

/// Runs the simulation until the server stops. This is the main task, so a panic of the simulation
/// ends the process.
async fn drive<R: Simulation>(link: &Link<R>, notify: &mut dyn FnMut(Notice)) {
    let (mut was_broken, mut had_error) = (false, false);
    loop {
        let rest = {
            let mut session = link.0.session.borrow_mut();
            if session.is_stopped {
                return;
            }
            let rest = session.turn();
            R::after_turn(link, &mut session);
            crate::doors::update(link, &mut session, notify);
            if let (false, Err(error)) =
                (std::mem::replace(&mut was_broken, session.violation().is_some()), session.check())
            {
                notify(Notice::Error(&error.message));
            }
            if let Some(error) = session.journal.error.as_ref().filter(|_| !had_error) {
                had_error = true;
                notify(Notice::Error(&format!("the journal ends here, so no rewind or replay will work: {error}")));
            }
            rest
        };
        if rest.is_zero() {
            yield_now().await;
        } else {
            _ = timeout(rest, link.0.bell.notified()).await;
        }
    }
}

/// Lets signals and `POST /sim/v1/stop` end the command, or else the server.
fn end_on_request<R: Simulation>(link: &Link<R>, remote: &Remote) -> io::Result<()> {
    for received in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let (mut signals, link, remote) =
            (signal(SignalKind::from_raw(received as i32))?, link.clone(), remote.clone());
        spawn_local(async move {
            while signals.recv().await.is_some() && remote.is_running() {
                remote.forward(received).await;
            }
            link.stop();
        });
    }
    let (link, remote) = (link.clone(), remote.clone());
    spawn_local(async move {
        link.0.end_request.notified().await;
        if remote.is_running() {
            // The command itself may have asked, as its last act.
            sleep(Duration::from_secs(1)).await;
            remote.forward(Signal::SIGTERM).await;
        } else {
            // The answer has to leave first.
            sleep(Duration::from_millis(20)).await;
            link.stop();
        }
    });
    Ok(())
}

/// Waits for the command. After its success, simulates until all expectations are due.
async fn end_with<R: Simulation>(command: Command, link: Link<R>, status: Status) {
    status.set(Some(command.wait().await.unwrap_or_else(|error| command::status_of(&error))));
    let end = link.change(|session| (!session.plan.expectations.is_empty()).then(|| session.planned_end()));
    link.change(|session| session.clock.pace.is_paused = true);
    if let (Some(0), Some(end)) = (status.get(), end) {
        // The record reports a broken invariant, or expectations that were not reached.
        _ = control::reach(&link, end, false).await;
    }
    link.stop();
}

/// Waits until the server with this kubeconfig has written its reports and ended.
pub fn wait_until_saved(kubeconfig: &Path) {
    _ = fs::File::open(kubeconfig.with_file_name(folder::MARKER)).and_then(|marker| marker.lock_shared());
}

/// Adds what was tried to an error.
pub(crate) fn about(what: &str, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{what}: {error}"))
}

/// A file with the token, a socket, or the folder of sockets. It is removed when this value is
/// dropped.
pub(crate) struct PrivateFile(pub PathBuf);

impl PrivateFile {
    pub fn write(path: PathBuf, text: &str) -> io::Result<PrivateFile> {
        let written = clustersim_report::files::create_private(&path, text);
        let private = PrivateFile(path);
        written.map_err(|error| about(&format!("cannot write {}", private.0.display()), error))?;
        Ok(private)
    }
}

impl Drop for PrivateFile {
    fn drop(&mut self) {
        _ = fs::remove_file(&self.0).or_else(|_| fs::remove_dir(&self.0));
    }
}
