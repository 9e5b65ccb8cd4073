//! The objects that `sim get` and `sim describe` print: those of a run at some time, or those of a
//! file.

use std::path::Path;

use clap::Args;
use clustersim_base::SortedMap;
use clustersim_base::{Duration, Name};
use clustersim_manifest::{Node, Syntax};
use clustersim_objects::Kind;
use clustersim_objects::Reference;
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::etcd::{KeyRange, Range};
use clustersim_report::kubectl::{Instant, World};
use clustersim_scenario::units::parse_duration;
use clustersim_scenario::{InputError, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::run::Course;
use clustersim_simulator::host::sim;

use super::input::{self, kinds};

/// The arguments that choose the objects and the time.
#[derive(Args)]
pub struct When {
    /// A scenario (see `sim list`), a dump, manifests, or the folder of a run.
    scenario: String,
    /// The time since the start of the run: 5m30s. With a date and time, a List of objects is
    /// printed as it is, with ages from then: 2026-11-23T18:21:12Z.
    #[arg(long, value_name = "T", allow_hyphen_values = true)]
    at: String,
    /// The seed of the run. Default: the seed in the scenario.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = super::whole)]
    seed: Option<u64>,
    /// Change a field of the scenario: faults[0].at=3m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
}

impl When {
    /// Reads the file, or runs the scenario until the given time. `what` are the requested objects:
    /// the folder of a run has its events, and is simulated again for others.
    pub fn world(&self, what: &[String]) -> Result<World, Vec<InputError>> {
        let folder = Path::new(&self.scenario);
        if input::names_record(&self.scenario) && are_events(what) {
            return self.of_folder(folder);
        }
        if parse_duration(&self.at).is_none()
            && let Some(list) = clustersim_scenario::find(&self.scenario).ok().as_ref().and_then(list)
        {
            return self.of_list(list);
        }
        self.of_run().map_err(|errors| kinds::explained(&self.scenario, kinds::CLUSTERS, errors))
    }

    fn of_list(&self, list: Node) -> Result<World, Vec<InputError>> {
        let now = Instant::parse(&self.at)
            .ok_or_else(|| self.wrong("a time such as 2026-11-23T18:21:12Z, since the file is a list of objects"))?;
        Ok(World::new(vec![list.to_json()], now))
    }

    /// Reads the events that a run has saved.
    fn of_folder(&self, folder: &Path) -> Result<World, Vec<InputError>> {
        let wrong = |message: String| vec![InputError::new(&self.scenario, None, "", message)];

        if self.seed.is_some() || !self.set.is_empty() {
            return Err(wrong("--seed and --set do not apply to a run's folder (expected a scenario)".to_owned()));
        }
        let record = clustersim_report::read(&folder.join(clustersim_report::saved::FILE))
            .map_err(|error| wrong(super::input::replay_advice(folder).unwrap_or_else(|| error.to_string())))?;
        let now = record.scenario.start + self.span(record.scenario.end.since(record.scenario.start))?;
        let nodes: Vec<Name> = record.scenario.nodes.iter().map(|node| node.name.clone()).collect();
        Ok(World::new(clustersim_report::events::served(&record.events, &nodes, now), now.into()))
    }

    /// The time since the start of a run that lasts `length`.
    fn span(&self, length: Duration) -> Result<Duration, Vec<InputError>> {
        let span = parse_duration(&self.at).ok_or_else(|| self.wrong("a duration such as 90s or 5m30s"))?;
        if span > length {
            let end = clustersim_scenario::units::format_duration(length);
            return Err(self.wrong(&format!("at most {end}, the end of the run")));
        }
        Ok(span)
    }

    fn of_run(&self) -> Result<World, Vec<InputError>> {
        let mut sets = self.set.clone();
        sets.extend(self.exact.set());
        sets.extend(self.seed.map(|seed| format!("seed={seed}")));
        let loaded = input::load(&self.scenario, &sets)?;
        loaded.needs_cluster("look at").map_err(|error| vec![error])?;
        let plan = loaded.plan;
        // A served run may have gone on beyond its duration.
        let now = plan.start + self.span(plan.duration.max(plan.length()))?;
        let mut run = sim::Run::new(plan, Options::default());
        run.let_sleep(Course::AsPlanned);
        run.run_until(now);
        let nodes: Vec<Name> = run.nodes().map(|node| node.shape.name.clone()).collect();
        let mut objects = objects(&run);
        add_skipped_heartbeats(&mut objects, &mut run);
        objects.extend(clustersim_report::events::served(run.engine.recorder.event_objects.all(), &nodes, now));
        Ok(World::new(objects, now.into()))
    }

    fn wrong(&self, expected: &str) -> Vec<InputError> {
        vec![InputError::new("--at", None, "", format!("\"{}\" is not valid here", self.at)).expecting(expected)]
    }
}

/// The only document of the file, if it is a List of objects. Errors are ignored here: reading the
/// file as a scenario reports them.
fn list(source: &Source) -> Option<Node> {
    let mut documents =
        clustersim_manifest::parse(&source.file, &source.text, Syntax::of(&source.file, &source.text)).ok()?;
    let document = documents.pop().filter(|_| documents.is_empty())?;
    let is_list = document.get("kind")?.as_str()?.ends_with("List") && document.get("items").is_some();
    is_list.then_some(document)
}

/// All committed objects. The Leases come from the most advanced etcd member, since no fact reports
/// them.
fn objects(run: &sim::Run) -> Vec<serde_json::Value> {
    let cluster = &run.engine.actors;
    let truth = cluster.observer().objects().values();
    let mut objects: Vec<_> = truth.map(|stored| stored.object.as_served(stored.revision)).collect();
    let stores = cluster.etcd_members().into_iter().filter_map(|(_, member)| member.store());
    let Some(store) = stores.max_by_key(|store| store.revision()) else { return objects };
    let leases = Range { serializable: true, ..Range::of(KeyRange::Prefix(Kind::Lease.prefix().into())) };
    let found = store.range(&leases).map(|answer| answer.kvs).unwrap_or_default();
    objects.extend(found.iter().filter_map(|kv| Some(kv.value.as_object()?.as_served(kv.mod_revision))));
    objects
}

/// Writes the times that Leases and Nodes would have if their heartbeats had not slept.
fn add_skipped_heartbeats(objects: &mut [serde_json::Value], run: &mut sim::Run) {
    let (now, leaders_sleep) = (run.engine.now(), run.engine.do_leaders_sleep());
    let last = SortedMap::from_iter(run.engine.last_heartbeats().into_iter().map(|it| (it.node.to_string(), it)));
    for object in objects {
        let (namespace, name) = (object.text("metadata.namespace").to_owned(), object.text("metadata.name").to_owned());
        let is_of_leader =
            namespace == "kube-system" && ["kube-controller-manager", "kube-scheduler"].contains(&&*name);
        match last.get(&name) {
            Some(node) if object["kind"] == "Lease" && namespace == NODE_LEASES => {
                object["spec"]["renewTime"] = serde_json::json!(node.renewal.truncate_to_micro());
            }
            Some(node) if object["kind"] == "Node" => {
                for condition in object["status"]["conditions"].as_array_mut().into_iter().flatten() {
                    condition["lastHeartbeatTime"] = serde_json::json!(node.status.truncate_to_second());
                }
            }
            _ if object["kind"] == "Lease" && is_of_leader && leaders_sleep => {
                object["spec"]["renewTime"] = serde_json::json!(now);
            }
            _ => {}
        }
    }
}

fn are_events(what: &[String]) -> bool {
    let is_event = |word: &str| Kind::named(word).is_some_and(|kind| kind.name() == "Event");
    // After a KIND come names. Otherwise each word is a KIND/NAME.
    let words = if what.first().is_some_and(|first| !first.contains('/')) { &what[..1] } else { what };
    let mut kinds = words.iter().flat_map(|word| word.split('/').next().unwrap_or_default().split(','));
    !words.is_empty() && kinds.all(is_event)
}

/// Moves the namespace of `KIND/NAMESPACE/NAME` to where kubectl has it.
pub fn take_namespace(what: &mut [String], namespace: &mut Option<String>) {
    for word in what {
        if let Some(Reference { kind: Some(kind), namespace: Some(own), name }) = Reference::parse(word)
            && namespace.get_or_insert_with(|| own.to_owned()) == own
        {
            *word = format!("{}/{name}", kind.name().to_lowercase());
        }
    }
}
