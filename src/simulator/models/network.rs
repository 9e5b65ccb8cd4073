//! How long a message takes between two machines, and whether it arrives.
//!
//! The latency depends on how far apart the machines are. Each direction of a link has its own
//! random stream. On a connection, a lost segment shows as delay, because TCP retransmits it after
//! 200 ms, then after twice that time, and so on. The host manages the connections themselves.
//!
//! Messages that don't rely on one connection ([`Links::passage`]) may also be lost, duplicated or
//! reordered.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Map, Name, Stream, Time};
use clustersim_protocol::wire::MachineId;

use super::distribution::Distribution;

/// One-way latencies by the distance between two machines. The values are our choice; the etcd.io
/// docs (`tuning.md`) give several hundred us within a data centre.
#[derive(Clone, Debug, PartialEq)]
pub struct Network {
    pub same_machine: Distribution,
    pub same_rack: Distribution,
    pub same_zone: Distribution,
    pub between_zones: Distribution,
    pub between_regions: Distribution,
    /// The probability that a segment is lost; default 1e-5. On a connection this appears as delay:
    /// a retransmission after 200 ms, doubling each time.
    pub loss: f64,
}

impl Default for Network {
    /// The preset `datacenter` (our choice): medians of 20 us, 50 us, 150 us, 500 us and 30 ms,
    /// with a sigma of 0.2 in the logarithm. Between machines, one message in 10,000 takes 5 ms
    /// more.
    fn default() -> Network {
        let around = |median| Distribution::LogNormal { median, sigma: 0.2 };
        let spiky = |micros| {
            let median = Duration::from_micros(micros);
            let second = around(median + Duration::from_millis(5));
            Distribution::Mixture { weight: 0.9999, first: Box::new(around(median)), second: Box::new(second) }
        };
        Network {
            same_machine: around(Duration::from_micros(20)),
            same_rack: spiky(50),
            same_zone: spiky(150),
            between_zones: spiky(500),
            between_regions: spiky(30_000),
            loss: 1e-5,
        }
    }
}

impl Network {
    /// The latencies from the shortest distance to the longest.
    fn latencies(&self) -> [&Distribution; 5] {
        [&self.same_machine, &self.same_rack, &self.same_zone, &self.between_zones, &self.between_regions]
    }

    /// For each distance, whether at most 1 % of the segments are lost and the mean latency is at
    /// most 50 ms (our choice). A heartbeat then practically never comes near its timeout.
    fn are_good(&self) -> [bool; 5] {
        self.latencies().map(|latency| self.loss <= 0.01 && latency.mean() <= Duration::from_millis(50))
    }
}

/// The distance between two machines, as an index of [`Network::latencies`].
fn distance(places: &[[u32; 3]], from: MachineId, to: MachineId) -> usize {
    let (a, b) = (places[from.0 as usize], places[to.0 as usize]);
    if from == to { 0 } else { (0..3).find(|level| a[*level] != b[*level]).map_or(1, |level| 4 - level) }
}

/// The location of a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    pub region: Name,
    pub zone: Name,
    pub rack: Name,
}

/// TCP's first and longest retransmission timeouts (Linux `TCP_RTO_MIN` and `TCP_RTO_MAX`).
pub const RETRANSMISSION: Duration = Duration::from_millis(200);
const RETRANSMISSION_MAX: Duration = Duration::from_secs(120);
/// The first retransmission timeout of a SYN (RFC 6298; Linux `TCP_TIMEOUT_INIT`).
pub const SYN_RETRANSMISSION: Duration = Duration::from_secs(1);
/// Maximum number of losses of one segment in this model; after that it arrives.
const DOUBLINGS_MAX: u32 = 6;

/// Returns the first retransmission at or after `now` of a segment first sent at `since`. The first
/// retransmission comes after `first`; each later wait is twice as long.
pub fn next_retransmission(since: Time, now: Time, first: Duration) -> Time {
    let (mut at, mut wait) = (since, first);
    while at < now {
        at += wait;
        wait = (wait * 2).min(RETRANSMISSION_MAX);
    }
    at
}

/// Probabilities, from 0 to 1, that a link loses, duplicates or reorders a message. They apply to
/// messages between etcd members, which may arrive out of order or not at all.
#[derive(Clone, Debug, PartialEq)]
pub struct Unreliable {
    pub drop: f64,
    pub duplicate: f64,
    pub reorder: f64,
    /// How much later a duplicate or a reordered message arrives.
    pub late: Distribution,
}

/// The effect of an unreliable link on a message: the additional delay of the message and of its
/// duplicate. `None` means that it does not arrive, or that there is no duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    pub first: Option<Duration>,
    pub second: Option<Duration>,
}

/// Identifies a disturbance of links, so that it can be ended: the fault's number in the plan.
pub type Disturbance = u32;

#[derive(Clone)]
struct Cut {
    id: Disturbance,
    from: Vec<bool>,
    to: Vec<bool>,
    one_way: bool,
    cause: Cause,
}

#[derive(Clone)]
struct Slow {
    id: Disturbance,
    from: Vec<bool>,
    to: Vec<bool>,
    latency: Distribution,
    loss: f64,
}

#[derive(Clone)]
struct UnreliableLink {
    id: Disturbance,
    from: Vec<bool>,
    to: Vec<bool>,
    how: Unreliable,
}

/// The link between two machines, in both directions.
#[derive(Clone, Copy, Default)]
pub struct Link(u32);

/// The links between all machines, with their current disturbances.
#[derive(Clone)]
pub struct Links {
    network: Network,
    /// See [`Network::are_good`].
    are_good: [bool; 5],
    /// The mean latency at each distance.
    means: [Duration; 5],
    /// The region, zone and rack of each machine, as numbers.
    places: Vec<[u32; 3]>,
    /// These numbers, by level and name.
    names: Map<(u8, Name), u32>,
    /// The links that have been used, by their machines. The lower machine comes first.
    used: Map<(MachineId, MachineId), Link>,
    /// For each [`Link`]: the delays from the lower machine, and those to it.
    streams: Vec<[Stream; 2]>,
    /// Separate streams for the heartbeats of nodes, so that their number doesn't change other
    /// delays.
    heartbeat_streams: Map<(MachineId, MachineId), Box<Stream>>,
    /// Separate streams for [`Links::passage`], so that an unreliable link doesn't change the drawn
    /// delays.
    passage_streams: Map<(MachineId, MachineId), Stream>,
    seed: Seed,
    cuts: Vec<Cut>,
    slows: Vec<Slow>,
    unreliable: Vec<UnreliableLink>,
}

impl Links {
    pub fn new(network: Network, places: &[Place], seed: Seed) -> Links {
        let mut links = Links {
            are_good: network.are_good(),
            means: network.latencies().map(Distribution::mean),
            network,
            places: Vec::with_capacity(places.len()),
            names: Map::default(),
            used: Map::default(),
            streams: Vec::new(),
            heartbeat_streams: Map::default(),
            passage_streams: Map::default(),
            seed,
            cuts: Vec::new(),
            slows: Vec::new(),
            unreliable: Vec::new(),
        };
        places.iter().for_each(|place| links.add_machine(place));
        links
    }

    /// Adds the next machine. It is at an end of a disturbed link if the rest of its zone is.
    pub fn add_machine(&mut self, place: &Place) {
        let new = [(0, &place.region), (1, &place.zone), (2, &place.rack)].map(|(level, name)| {
            let next = self.names.len() as u32;
            *self.names.entry((level, name.clone())).or_insert(next)
        });
        let cuts = self.cuts.iter_mut().map(|it| (&mut it.from, &mut it.to));
        let slows = self.slows.iter_mut().map(|it| (&mut it.from, &mut it.to));
        let zone = || (0..self.places.len()).filter(|machine| self.places[*machine][1] == new[1]);
        for (from, to) in cuts.chain(slows).chain(self.unreliable.iter_mut().map(|it| (&mut it.from, &mut it.to))) {
            let is_near = zone().count() > 1 && zone().all(|machine| from[machine]);
            to.push(!is_near && zone().all(|machine| to[machine] || from[machine]));
            from.push(is_near);
        }
        self.places.push(new);
    }

    pub fn between(&mut self, one: MachineId, other: MachineId) -> Link {
        let (low, high) = (one.min(other), one.max(other));
        self.used.get(&(low, high)).copied().unwrap_or_else(|| self.add_link(low, high))
    }

    #[cold]
    fn add_link(&mut self, low: MachineId, high: MachineId) -> Link {
        let link = Link(u32::try_from(self.streams.len()).expect("a run uses fewer than 2^32 links"));
        let direction = |(from, to)| stream_of(self.seed, "network", from, to);
        self.streams.push([(low, high), (high, low)].map(direction));
        self.used.insert((low, high), link);
        link
    }

    /// The time of a message and its answer, drawn from another stream than that of the link.
    pub fn round_trip(&self, from: MachineId, to: MachineId, stream: &mut Stream) -> Duration {
        let mut one_way =
            |from, to| Route::of(&self.network, &self.places, from, to).draw(slows_of(&self.slows, from, to), stream);
        one_way(from, to) + one_way(to, from)
    }

    /// Draws how long a message takes from one machine to another.
    pub fn delay(&mut self, from: MachineId, to: MachineId) -> Duration {
        let link = self.between(from, to);
        self.delay_on(link, from, to)
    }

    /// The same without a search. `link` must be the one between these machines.
    #[inline]
    pub fn delay_on(&mut self, link: Link, from: MachineId, to: MachineId) -> Duration {
        debug_assert_eq!(link.0, self.between(from, to).0);
        let stream = &mut self.streams[link.0 as usize][usize::from(from > to)];
        Route::of(&self.network, &self.places, from, to).draw(slows_of(&self.slows, from, to), stream)
    }

    /// The mean of these draws on an undisturbed link.
    pub fn mean_delay(&self, from: MachineId, to: MachineId) -> Duration {
        self.means[distance(&self.places, from, to)]
    }

    /// The distribution of these draws on an undisturbed link, if no segment is lost.
    pub fn latency(&self, from: MachineId, to: MachineId) -> &Distribution {
        Route::of(&self.network, &self.places, from, to).latency
    }

    /// Draws the delay of a heartbeat of a node on its way to an API server or back.
    pub fn heartbeat_delay(&mut self, from: MachineId, to: MachineId) -> Duration {
        let new = || Box::new(stream_of(self.seed, "heartbeats", from, to));
        let stream = self.heartbeat_streams.entry((from, to)).or_insert_with(new);
        Route::of(&self.network, &self.places, from, to).draw(slows_of(&self.slows, from, to), stream)
    }

    /// Draws what an unreliable link does to the next message that doesn't rely on one connection.
    /// `None` if the link is reliable.
    pub fn passage(&mut self, from: MachineId, to: MachineId) -> Option<Passage> {
        if !self.is_unreliable(from, to) {
            return None;
        }
        let stream = self.passage_streams.entry((from, to)).or_insert_with(|| stream_of(self.seed, "fates", from, to));
        let (mut first, mut second, mut late) = (true, None, Duration::ZERO);
        for UnreliableLink { how, .. } in
            self.unreliable.iter().filter(|bad| crosses(&bad.from, &bad.to, false, from, to))
        {
            first &= !stream.chance(how.drop);
            if stream.chance(how.duplicate) {
                second = Some(how.late.sample(stream));
            }
            if stream.chance(how.reorder) {
                late += how.late.sample(stream);
            }
        }
        // If the first copy of a message is lost, the duplicate is lost too: one draw decides for
        // both.
        Some(Passage { first: first.then_some(late), second: second.filter(|_| first) })
    }

    pub fn is_reliable(&self) -> bool {
        self.unreliable.is_empty()
    }

    /// The fault that currently blocks messages from one machine to another, if any.
    pub fn cut(&self, from: MachineId, to: MachineId) -> Option<Cause> {
        self.cuts.iter().find(|cut| crosses(&cut.from, &cut.to, cut.one_way, from, to)).map(|cut| cut.cause)
    }

    /// Whether the latency between two machines is negligible for the heartbeats of nodes: the
    /// link is good, and neither cut nor slowed down, in either direction.
    pub fn is_prompt(&self, one: MachineId, other: MachineId) -> bool {
        self.are_good[distance(&self.places, one, other)]
            && self.cut(one, other).or(self.cut(other, one)).is_none()
            && slows_of(&self.slows, one, other).next().is_none()
    }

    /// The mean time that faults add to a request and its response between two machines. `None` if
    /// the link is cut, or slow without any fault.
    pub fn added_by_faults(&self, one: MachineId, other: MachineId) -> Option<Duration> {
        let is_cut = self.cut(one, other).or(self.cut(other, one)).is_some();
        if is_cut || !self.are_good[distance(&self.places, one, other)] {
            return None;
        }
        let delays = slows_of(&self.slows, one, other).map(|slow| round_trip_delay(slow.latency.mean(), slow.loss));
        Some(delays.fold(Duration::ZERO, |sum, delay| sum + delay))
    }

    /// Whether messages from one machine to another meet neither a cut nor an unreliable link.
    #[inline]
    pub fn is_clear(&self, from: MachineId, to: MachineId) -> bool {
        self.is_cut_free() && self.is_reliable() || !self.is_disturbed(from, to)
    }

    #[inline(never)]
    fn is_disturbed(&self, from: MachineId, to: MachineId) -> bool {
        self.cut(from, to).is_some() || self.is_unreliable(from, to)
    }

    fn is_unreliable(&self, from: MachineId, to: MachineId) -> bool {
        self.unreliable.iter().any(|bad| crosses(&bad.from, &bad.to, false, from, to))
    }

    pub fn is_cut_free(&self) -> bool {
        self.cuts.is_empty()
    }

    /// A fault that cuts this machine off from other machines, if any.
    pub fn cut_around(&self, machine: MachineId) -> Option<Cause> {
        let here = machine.0 as usize;
        self.cuts.iter().find(|cut| cut.from[here] || cut.to[here]).map(|cut| cut.cause)
    }

    pub fn add_cut(&mut self, id: Disturbance, from: &[MachineId], to: &[MachineId], one_way: bool, cause: Cause) {
        let (from, to) = (self.set(from), self.set(to));
        self.cuts.push(Cut { id, from, to, one_way, cause });
    }

    /// Adds latency and loss to links. Several disturbances of one link add up.
    pub fn add_slow(
        &mut self,
        id: Disturbance,
        from: &[MachineId],
        to: &[MachineId],
        latency: Distribution,
        loss: f64,
    ) {
        let (from, to) = (self.set(from), self.set(to));
        self.slows.push(Slow { id, from, to, latency, loss });
    }

    /// Makes links unreliable. If several such disturbances affect one link, each is applied.
    pub fn add_unreliable(&mut self, id: Disturbance, from: &[MachineId], to: &[MachineId], how: Unreliable) {
        let (from, to) = (self.set(from), self.set(to));
        self.unreliable.push(UnreliableLink { id, from, to, how });
    }

    pub fn end(&mut self, id: Disturbance) {
        self.cuts.retain(|cut| cut.id != id);
        self.slows.retain(|slow| slow.id != id);
        self.unreliable.retain(|bad| bad.id != id);
    }

    fn set(&self, machines: &[MachineId]) -> Vec<bool> {
        let mut set = vec![false; self.places.len()];
        for machine in machines {
            set[machine.0 as usize] = true;
        }
        set
    }
}

fn stream_of(seed: Seed, purpose: &str, from: MachineId, to: MachineId) -> Stream {
    seed.stream(&format!("{purpose} {} -> {}", from.0, to.0))
}

fn slows_of(slows: &[Slow], from: MachineId, to: MachineId) -> impl Iterator<Item = &Slow> {
    slows.iter().filter(move |slow| crosses(&slow.from, &slow.to, false, from, to))
}

/// The undisturbed way from one machine to another.
struct Route<'a> {
    latency: &'a Distribution,
    loss: f64,
}

impl<'a> Route<'a> {
    fn of(network: &'a Network, places: &[[u32; 3]], from: MachineId, to: MachineId) -> Route<'a> {
        let loss = if from == to { 0.0 } else { network.loss };
        Route { latency: network.latencies()[distance(places, from, to)], loss }
    }

    /// Draws the delay of a message under these disturbances.
    fn draw(self, slows: impl Iterator<Item = &'a Slow>, stream: &mut Stream) -> Duration {
        let (mut delay, mut loss) = (self.latency.sample(stream), self.loss);
        for slow in slows {
            delay += slow.latency.sample(stream);
            loss = 1.0 - (1.0 - loss) * (1.0 - slow.loss);
        }
        delay + retransmissions(loss, stream)
    }
}

/// The mean time that a link with this added latency and loss adds to a request and its response.
pub fn round_trip_delay(latency: Duration, loss: f64) -> Duration {
    /// TCP repeats a lost segment after at least this many seconds.
    const LEAST_TIMEOUT: f64 = 0.2;
    let loss = loss.min(0.99);
    (latency + Duration::from_secs_f64(LEAST_TIMEOUT * loss / (1.0 - loss))) * 2
}

/// Draws how long a segment waits to be sent again, if it is lost with this probability.
#[inline]
fn retransmissions(loss: f64, stream: &mut Stream) -> Duration {
    let (mut delay, mut again) = (Duration::ZERO, 0);
    while again < DOUBLINGS_MAX && stream.chance(loss) {
        delay += RETRANSMISSION * (1 << again);
        again += 1;
    }
    delay
}

/// Whether a message between two machines crosses from one set to the other. Unless `one_way`, the
/// opposite direction counts, too.
fn crosses(from_set: &[bool], to_set: &[bool], one_way: bool, from: MachineId, to: MachineId) -> bool {
    let (from, to) = (from.0 as usize, to.0 as usize);
    from != to && ((from_set[from] && to_set[to]) || (!one_way && from_set[to] && to_set[from]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmission_timeouts_double() {
        let at = |millis| Time::ZERO + Duration::from_millis(millis);
        let again = |now, first| next_retransmission(at(1000), at(now), first);
        assert_eq!(
            [1000, 1001, 1200, 1201, 10_000].map(|now| again(now, RETRANSMISSION)),
            [1000, 1200, 1200, 1600, 13_600].map(at)
        );
        assert_eq!(again(10_000, SYN_RETRANSMISSION), at(16_000));
        let (first, second) = (again(1_000_000, RETRANSMISSION), again(1_100_000, RETRANSMISSION));
        assert_eq!(second.since(first), RETRANSMISSION_MAX);
    }

    #[test]
    fn a_round_trip_has_the_latency_and_the_retransmissions_of_both_directions() {
        let millis = |latency, loss| round_trip_delay(Duration::from_millis(latency), loss).as_millis();
        assert_eq!([millis(0, 0.0), millis(50, 0.0), millis(50, 0.5)], [0, 100, 500]);
        assert_eq!(millis(0, 1.0), millis(0, 0.99));
    }

    fn place() -> Place {
        Place { region: Name::new("r"), zone: Name::new("a"), rack: Name::new("a-1") }
    }

    fn links() -> Links {
        Links::new(Network::default(), &[place(), place(), place()], Seed(7))
    }
    const HERE: MachineId = MachineId(0);
    const THERE: MachineId = MachineId(1);

    #[test]
    fn an_unreliable_link_loses_duplicates_and_reorders_with_the_given_probabilities() {
        let mut links = links();
        let late = Distribution::Constant(Duration::from_millis(30));
        links.add_unreliable(4, &[HERE], &[THERE], Unreliable { drop: 0.1, duplicate: 0.2, reorder: 0.3, late });
        let passages: Vec<Passage> = (0..10_000)
            .map(|_| links.passage(THERE, HERE).expect("the link is unreliable in both directions"))
            .collect();
        let count = |which: &dyn Fn(&Passage) -> bool| passages.iter().filter(|passage| which(passage)).count();
        assert!((850..1150).contains(&count(&|passage| passage.first.is_none())));
        assert!(
            (1650..1950).contains(&count(&|passage| passage.second == Some(Duration::from_millis(30)))),
            "20 % of the 90 % that arrive"
        );
        assert!(
            (2550..2850).contains(&count(&|passage| passage.first == Some(Duration::from_millis(30)))),
            "30 % of the 90 % that arrive"
        );
        assert_eq!(links.passage(HERE, MachineId(2)), None, "this link is reliable");
        links.end(4);
        assert_eq!(links.passage(HERE, THERE), None);
        assert!(links.is_reliable());
    }

    #[test]
    fn unreliable_links_do_not_change_the_drawn_delays() {
        let (mut plain, mut bad) = (links(), links());
        let late = Distribution::Exponential { mean: Duration::from_millis(5) };
        bad.add_unreliable(0, &[HERE], &[THERE], Unreliable { drop: 0.5, duplicate: 0.5, reorder: 0.5, late });
        for _ in 0..100 {
            bad.passage(HERE, THERE);
            assert_eq!(plain.delay(HERE, THERE), bad.delay(HERE, THERE));
        }
    }
}
