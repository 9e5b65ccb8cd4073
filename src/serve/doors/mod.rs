//! The ways in for curl and browsers. This file keeps a port on loopback open for each published
//! port, load balancer and node port, and one for all Ingresses (`ingress`). `forward` and `proxy`
//! are the ways through the API, and `wire` reads and writes HTTP.
//!
//! Invariant: only the simulation answers. Nothing here opens a connection.
//!
//! A node port belongs to the first running node. A load balancer sends requests to the Ready
//! nodes, unless the scenario describes it. The response of unknown software has a warning if
//! neither the image nor the pod declares the port.

pub(crate) mod forward;
pub(crate) mod ingress;
pub(crate) mod proxy;
mod wire;

use std::cell::RefCell;
use std::io;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use clustersim_base::Time;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_containers::shell::network::{Reply, Request};
use clustersim_objects::Key;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::host::sim::Door;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};

use self::wire::Head;
use crate::clock::Activity;
use crate::http::socket::{Stream, drain, receive, send};
use crate::session::{Session, Simulation};
use crate::{Link, Notice};
use tokio::io::AsyncWrite;

/// The most local ports, and the most connections to all of them. The API needs file descriptors
/// too.
const MOST_DOORS: usize = 50;
const MOST_VISITORS: usize = 64;
/// How long a lost request keeps its client waiting, and how long a client may take for its own.
const SILENCE: Duration = Duration::from_secs(30);
/// The most reasons for missing answers that the server prints.
const MOST_REASONS: usize = 100;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    /// The index of a Docker host, and its port.
    Published(usize, u16),
    /// The routes of all Ingresses and HTTPRoutes.
    Ingress,
    Cluster(Door),
}

struct Open {
    /// What it leads to.
    words: String,
    /// The port that a real client would use, and the local one.
    own: u16,
    port: u16,
    socket: Rc<RefCell<Option<TcpListener>>>,
    task: JoinHandle<()>,
}

#[derive(Default)]
pub(crate) struct Doors {
    open: SortedMap<Way, Open>,
    /// The rewinds, changes of Services and routes, and facts of hosts for which they were opened.
    version: Option<(u64, u64, usize)>,
    /// Counts the requests, so that they reach different pods even while the clock is paused.
    requests: u64,
    /// Each connection holds one reference.
    visitors: Rc<()>,
    told: SortedSet<String>,
    untold: Vec<String>,
    /// The latest warnings about each Ingress and HTTPRoute.
    route_warnings: SortedMap<Key, Vec<String>>,
}

impl Drop for Open {
    /// The port must be free at once, and not only when the task has ended.
    fn drop(&mut self) {
        self.socket.take();
        self.task.abort();
    }
}

impl Doors {
    /// What each local address leads to, and its URL.
    pub fn addresses(&self) -> Vec<(String, String)> {
        self.open.values().map(|open| (open.words.clone(), format!("http://127.0.0.1:{}", open.port))).collect()
    }

    pub fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }

    fn tell_once(&mut self, text: String) {
        if self.told.len() < MOST_REASONS && self.told.insert(text.clone()) {
            self.untold.push(text.replace(char::is_control, " "));
        }
    }
}

/// The ways that a run has now, each with its words and its own port.
fn wanted<R: Simulation>(run: &R) -> SortedMap<Way, (String, u16)> {
    let mut all = SortedMap::new();
    for (number, host) in run.hosts().into_iter().flat_map(|hosts| hosts.hosts()).enumerate() {
        for published in host.published() {
            all.insert(
                Way::Published(number, published.port),
                (format!("container {}:{}", published.container, published.target), published.port),
            );
        }
    }
    for (door, own) in run.cluster().into_iter().flat_map(|cluster| cluster.doors()) {
        let (Door::LoadBalancer(key, port)
        | Door::NodePort(key, port)
        | Door::Service(key, port)
        | Door::Pod(key, port)) = &door;
        let kind = if let Door::LoadBalancer(..) = door { "load balancer" } else { "node port" };
        let words = format!("{kind} of {}/{}:{port}", key.namespace(), key.name());
        all.insert(Way::Cluster(door), (words, own));
    }
    if run.cluster().is_some_and(|cluster| !cluster.routes().is_empty()) {
        // Any free port: 80 must stay free for the load balancer of an installed controller.
        all.insert(Way::Ingress, ("ingress".to_owned(), 0));
    }
    all
}

fn bind(port: u16) -> io::Result<TcpListener> {
    let socket = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket)
}

/// Opens and closes ports after a turn of the run, before its clients get their answers.
pub(crate) fn update<R: Simulation>(link: &Link<R>, session: &mut Session<R>, notify: &mut dyn FnMut(Notice)) {
    let run = &session.run;
    let doors = &mut session.doors;
    for text in doors.untold.drain(..) {
        notify(Notice::Note(&text));
    }
    let version = (
        session.epoch,
        run.cluster().map_or(0, |cluster| cluster.door_changes()),
        run.hosts().map_or(0, Simulation::fact_count),
    );
    if doors.version.replace(version) == Some(version) {
        return;
    }
    let routes = run.cluster().into_iter().flat_map(|cluster| cluster.routes());
    let routed_objects = SortedSet::from_iter(routes.map(|route| &route.object));
    doors.route_warnings.retain(|key, _| routed_objects.contains(&key));
    let wanted = wanted(run);
    doors.open.retain(|way, open| wanted.get(way).is_some_and(|(words, own)| (words, *own) == (&open.words, open.own)));
    for (way, (words, own)) in wanted {
        if doors.open.contains_key(&way) {
            continue;
        } else if doors.open.len() == MOST_DOORS {
            return doors.tell_once(format!("warning: only {MOST_DOORS} ports get a local address"));
        }
        let first = bind(own);
        if first.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse) {
            notify(Notice::Warning(&format!("the port {own} of this machine is busy, so the {words} gets another")));
        }
        match first.or_else(|_| bind(0)).and_then(|socket| Ok((socket.local_addr()?.port(), socket))) {
            Ok((port, socket)) => {
                doors.tell_once(format!("{words}: http://127.0.0.1:{port}"));
                let socket = Rc::new(Some(socket).into());
                let task = spawn_local(listen(link.clone(), way.clone(), Rc::clone(&socket)));
                doors.open.insert(way, Open { words, own, port, socket, task });
            }
            Err(error) => doors.tell_once(format!("warning: the {words} has no local address: {error}")),
        }
    }
    for text in doors.untold.drain(..) {
        notify(Notice::Note(&text));
    }
}

async fn listen<R: Simulation>(link: Link<R>, way: Way, socket: Rc<RefCell<Option<TcpListener>>>) {
    loop {
        let accept = std::future::poll_fn(|context| {
            socket.borrow().as_ref().map_or(std::task::Poll::Pending, |socket| socket.poll_accept(context))
        });
        let visitor = link.0.session.borrow().doors.visitors.clone();
        if Rc::strong_count(&visitor) <= MOST_DOORS + MOST_VISITORS
            && let Ok((stream, _)) = accept.await
        {
            let conversation = converse(link.clone(), way.clone(), stream);
            // The error of a connection concerns only its client.
            spawn_local(async move { drop((conversation.await, visitor)) });
        } else {
            sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Each connection carries one request, so that a browser reaches one pod after another.
async fn converse<R: Simulation>(link: Link<R>, way: Way, stream: TcpStream) -> io::Result<()> {
    let mut stream: Box<dyn Stream> = Box::new(stream);
    let mut received = Vec::new();
    let head = loop {
        timeout(SILENCE, receive(&mut stream, &mut received)).await??;
        if let Some(head) = Head::read(&received) {
            break head;
        }
    };
    let answer = match head {
        Err(refusal) => refusal,
        Ok(head) => match visit(&link, &way, &head.request).await {
            Reply::Response(response) => head.answer(response),
            Reply::Refused(_) => return Ok(()),
            Reply::Dropped(_) => return Ok(timeout(SILENCE, drain(&mut stream)).await?),
        },
    };
    timeout(SILENCE, send(&mut stream, answer.as_bytes())).await??;
    std::future::poll_fn(|context| std::pin::Pin::new(&mut stream).poll_shutdown(context)).await?;
    Ok(timeout(SILENCE, drain(&mut stream)).await?)
}

/// Asks the simulation, and waits as long as the response takes at the speed of the clock.
async fn visit<R: Simulation>(link: &Link<R>, way: &Way, request: &Request) -> Reply {
    // The simulation may be a moment behind the wall clock.
    _ = crate::control::reach(link, Time::ZERO, false).await;
    let (reply, speed) = link.change(|session| {
        let number = session.doors.next_request();
        let (reply, hits) = match way {
            Way::Published(host, port) => {
                (session.run.hosts().expect("a host publishes the port").visit(*host, *port, request), Vec::new())
            }
            Way::Ingress => session.run.cluster().expect("a cluster has the routes").visit_routes(request, number),
            Way::Cluster(door) => session.run.cluster().expect("a cluster has the door").visit(door, request, number),
        };
        for pod in hits {
            session.feed(Entry::Hit(pod));
        }
        if let Reply::Refused(why) | Reply::Dropped(why) = &reply {
            session.doors.tell_once(format!("a request got no answer: {why}"));
        }
        session.clock.note_answer(Some(Activity::Read));
        (reply, session.speed().max(1.0))
    });
    if let Reply::Response(response) = &reply {
        sleep(Duration::from_nanos(response.takes.nanos()).div_f64(speed)).await;
    }
    reply
}
