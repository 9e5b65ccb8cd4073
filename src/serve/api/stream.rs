//! Answers that go on: watches and logs.
//!
//! A stream encodes events only when its connection has room for them. If the client is slow, the
//! events wait in the [`Watch`], which is bounded.

use std::collections::VecDeque;
use std::fmt::Write;

use clustersim_base::{Duration, Revision};
use clustersim_protocol::wire::api::{Body, Reason, Verb, WatchEvent};
use clustersim_simulator::engine::plan::ClientVerb;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::Call;
use super::accept::not_acceptable;
use super::open_streams::Slot;
use super::options::ListOptions;
use super::present::Presenter;
use super::read::nothing;
use super::selection::Selection;
use crate::http::{Chunks, Content, Failure, Response, respond, texts};
use crate::session::troubles::Struck;
use crate::{Watch, logs};

/// The life of a watch without `timeoutSeconds`. Upstream chooses between 30 and 60 minutes.
const DEFAULT_SECONDS: u64 = 3600;
const MAX_SECONDS: u64 = 365 * 86_400;
/// A chunk takes no further event once it has so many bytes.
const CHUNK: usize = 32 << 10;
/// A watch gets its last bookmark so long before its end, as upstream (`nextBookmarkTime`).
const LAST_BOOKMARK: std::time::Duration = std::time::Duration::from_secs(2);

/// The state of a watch between two chunks.
struct Events {
    presenter: Presenter,
    /// Events that are sent before those of `watch`.
    backlog: VecDeque<WatchEvent>,
    /// `None` if nothing follows the backlog.
    watch: Option<Watch>,
    selection: Option<Selection>,
    /// Whether the next bookmark marks the end of the initial events.
    is_initial: bool,
    allows_bookmarks: bool,
    has_sent_columns: bool,
    /// The revision after which the watch began.
    from: Revision,
    /// In wall time, so that a jump of the virtual clock doesn't end the watch.
    until: Instant,
    /// The time of the last bookmark, and after it `until`.
    alarm: Instant,
    user_agent: String,
    /// The fault that keeps the watch silent.
    held_by: Option<Struck>,
    slot: Slot,
}

impl Call<'_> {
    pub async fn watch(&self) -> Result<Response, Failure> {
        self.admit_read(ClientVerb::Watch)?;
        let (link, query) = (&self.api.link, &self.request.query);
        let (options, mut scope) = (ListOptions::of(query, true)?, self.scope()?);
        if self.form.is_yaml {
            return Err(not_acceptable("application/json;stream=watch"));
        }
        if let Some(name) = self.target.name {
            if scope.name.as_ref().is_some_and(|selected| selected != name) {
                return Err(Failure::bad_request("fieldSelector metadata.name doesn't match requested name"));
            }
            scope.name = Some(name.into());
        }
        let (presenter, slot) = (self.presenter(false)?, self.api.streams.open()?);
        let seconds = options.timeout_seconds.unwrap_or(DEFAULT_SECONDS).min(MAX_SECONDS);
        let (life, allows_bookmarks) = (std::time::Duration::from_secs(seconds), query.flag("allowWatchBookmarks"));
        let until = Instant::now() + life;

        let mut backlog = VecDeque::new();
        let from = if options.sends_initial_events {
            let (revision, mut items) = self.list_not_older(scope.clone(), options.version).await?;
            presenter.convert(&mut items).await?;
            for stored in items {
                backlog.push_back(WatchEvent::Added(stored));
            }
            backlog.push_back(WatchEvent::Bookmark(revision));
            revision
        } else {
            // This also fails the request, and not only the stream, if the server is down.
            let (current, _) = self.list_not_older(nothing(), options.version.map(|_| 0)).await?;
            match options.version.filter(|version| *version != 0) {
                None => current,
                Some(version) => match presenter.versions.inward(version) {
                    Some(revision) => revision,
                    None => return Ok(expired(version, presenter.versions.outward(current))),
                },
            }
        };
        let whole = scope.clone();
        let mut selection = Selection::take(self.resource, &mut scope);
        if let Some(selection) = selection.as_mut().filter(|_| !options.sends_initial_events) {
            match self.ask_list(Verb::ListAt { kind: self.resource.kind, scope: whole, revision: from }).await {
                Ok((_, items)) => selection.begin_with(items),
                Err(failure) => {
                    return Ok(respond(200, "application/json", Content::Whole(error_event(&failure).into())));
                }
            }
        }
        let events = Events {
            selection,
            watch: Some(link.read_as(&self.user).watch(self.resource.kind, scope, from, Duration::ZERO)?),
            presenter,
            backlog,
            is_initial: options.sends_initial_events,
            allows_bookmarks,
            has_sent_columns: false,
            from,
            until,
            alarm: if allows_bookmarks && life > LAST_BOOKMARK { until - LAST_BOOKMARK } else { until },
            user_agent: self.request.header("user-agent").to_owned(),
            held_by: None,
            slot,
        };
        Ok(respond(200, "application/json", Content::Stream(Box::new(events).chunks(Break::None))))
    }

    pub async fn log(&self) -> Result<Response, Failure> {
        let (namespace, pod) = (self.target.namespace.unwrap_or_default(), self.target.name.unwrap_or_default());
        self.api.link.0.failed_attaches.borrow().check_log(self.request)?;
        let slot = self.request.query.flag("follow").then(|| self.api.streams.open()).transpose()?;
        let log = logs::open(&self.api.link, namespace, pod, &self.request.query).await?;
        Ok(match log {
            Some(log) => respond(200, "text/plain", Content::Stream(lines(log, slot))),
            None => {
                let mut response = Response::new(Content::Ended);
                *response.status_mut() = hyper::StatusCode::NO_CONTENT;
                response
            }
        })
    }
}

/// The slot stays taken until the stream is dropped.
fn lines(mut log: logs::Log, _slot: Option<Slot>) -> Chunks {
    Chunks::new(async move { log.next().await.map(|chunk| (chunk, lines(log, _slot))) })
}

fn expired(version: u64, oldest: u64) -> Response {
    let failure = Failure::new(410, "Expired", format!("too old resource version: {version} ({oldest})"));
    respond(200, "application/json", Content::Whole(error_event(&failure).into()))
}

fn error_event(failure: &Failure) -> String {
    format!("{{\"type\":\"ERROR\",\"object\":{}}}\n", failure.to_json())
}

/// What a watch does before it collects its next chunk.
enum Break {
    None,
    /// Lets the other clients have a turn.
    Yield,
    Until(Instant),
}

impl Events {
    fn chunks(mut self: Box<Events>, before: Break) -> Chunks {
        Chunks::new(async move {
            match before {
                Break::None => {}
                Break::Yield => yield_now().await,
                Break::Until(end) => sleep_until(end).await,
            }
            let mut chunk = String::new();
            while chunk.len() < CHUNK {
                if self.held_by.is_some() && !chunk.is_empty() {
                    break;
                } else if let Some(struck) = self.held_by.take()
                    && let Some(end) = super::troubled::sit_out(&self.presenter.link, struck).await
                {
                    self.backlog = [end].into();
                }
                let ready = self.backlog.pop_front().or_else(|| self.watch.as_mut()?.try_next());
                match (ready, &mut self.watch) {
                    (Some(event), _) => self.write(event, &mut chunk).await,
                    (None, Some(watch)) if chunk.is_empty() => match timeout_at(self.alarm, watch.next()).await {
                        Ok(event) => self.write(event, &mut chunk).await,
                        Err(_) => self.ring().await,
                    },
                    (None, _) => break,
                }
            }
            // A busy watch never waits, so it must look at the clock.
            let now = Instant::now();
            if now >= self.alarm {
                self.ring().await;
            }
            let next = self.break_after(&chunk, now);
            (!chunk.is_empty()).then(|| (chunk, self.chunks(next)))
        })
    }

    fn break_after(&self, chunk: &str, now: Instant) -> Break {
        if chunk.len() >= CHUNK {
            return Break::Yield;
        }
        self.slot.pause_after_chunk(now).map_or(Break::None, Break::Until)
    }

    /// Ends the watch, or adds its last bookmark, from which the client can continue.
    async fn ring(&mut self) {
        if std::mem::replace(&mut self.alarm, self.until) == self.until {
            self.watch = None;
        }
        let Some(watch) = &mut self.watch else { return };
        let list = Verb::List { kind: self.presenter.resource.kind, scope: nothing(), fresh: false };
        let Ok(Ok(Body::List { revision, .. })) = timeout_at(self.until, self.presenter.link.ask(list)).await else {
            return;
        };
        // The list has come over the connection of the watch, after all events up to its revision.
        let mut newest = revision.max(self.from);
        while let Some(event) = watch.try_next() {
            newest = newest.max(match &event {
                WatchEvent::Added(it) | WatchEvent::Modified(it) | WatchEvent::Deleted(it) => it.revision,
                WatchEvent::Bookmark(revision) => *revision,
                WatchEvent::End(_) => return self.backlog.push_back(event),
            });
            self.backlog.push_back(event);
        }
        self.backlog.push_back(WatchEvent::Bookmark(newest));
    }

    async fn write(&mut self, mut event: WatchEvent, out: &mut String) {
        if let WatchEvent::Added(stored) | WatchEvent::Modified(stored) | WatchEvent::Deleted(stored) = &event
            && !self.is_initial
        {
            let Presenter { link, resource, .. } = &self.presenter;
            self.held_by = link.0.session.borrow_mut().before_event(&resource.plural, &self.user_agent, stored);
            if self.held_by.is_some() {
                return self.backlog.push_front(event);
            }
        }
        if let WatchEvent::Added(stored) | WatchEvent::Modified(stored) | WatchEvent::Deleted(stored) = &mut event
            && let Err(error) = self.presenter.convert(std::slice::from_mut(stored)).await
        {
            self.backlog.clear();
            event = WatchEvent::End(Some(error));
        }
        if let Some(selection) = &mut self.selection {
            let Some(selected) = selection.translate(event) else { return };
            event = selected;
        }
        let (name, stored) = match event {
            WatchEvent::Added(stored) => ("ADDED", stored),
            WatchEvent::Modified(stored) => ("MODIFIED", stored),
            WatchEvent::Deleted(stored) => ("DELETED", stored),
            WatchEvent::Bookmark(revision) => return self.write_bookmark(revision, out),
            WatchEvent::End(error) => {
                self.watch = None;
                // After a lost connection a client continues where it was. An error makes it list.
                let error = error.filter(|error| error.reason != Reason::ConnectionLost);
                return out.extend(error.map(|error| error_event(&error.into())));
            }
        };
        if self.presenter.table.is_some() {
            return self.write_shaped(name, self.presenter.view(&stored), out);
        }
        out.extend(["{\"type\":\"", name, "\",\"object\":"]);
        self.presenter.write(&stored, out);
        out.push_str("}\n");
    }

    fn write_bookmark(&mut self, revision: Revision, out: &mut String) {
        let ends_initial_events = std::mem::take(&mut self.is_initial);
        if self.allows_bookmarks {
            let resource = &self.presenter.resource;
            let mut object = texts(&[("apiVersion", &resource.api_version), ("kind", &resource.kind_name)]);
            object["metadata"] = self.presenter.metadata(revision);
            if ends_initial_events {
                object["metadata"]["annotations"] = texts(&[("k8s.io/initial-events-end", "true")]);
            }
            self.write_shaped("BOOKMARK", object, out);
        }
    }

    fn write_shaped(&mut self, name: &str, view: serde_json::Value, out: &mut String) {
        let object = self.presenter.shaped(view, !std::mem::replace(&mut self.has_sent_columns, true));
        _ = writeln!(out, "{{\"type\":\"{name}\",\"object\":{object}}}");
    }
}
