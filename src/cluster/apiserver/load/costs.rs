//! What requests cost in CPU time, memory and seats. The CPU time includes that of etcd, which runs
//! on the same machines. `docs/reference/control-plane.md` has the measurements.

use std::ops::Add;

use clustersim_base::Duration;
use clustersim_protocol::wire::load::{ApiResource, ApiVerb, Encoding, ListSource};

/// An idle server with its member of etcd.
pub const IDLE_MEMORY: u64 = 320_000_000;
/// An open request or watch: its goroutines and buffers.
pub const REQUEST_MEMORY: u64 = 100_000;
/// A list from etcd takes this many times its answer. A streamed list takes at most these bytes.
const ETCD_LIST_MEMORY: f64 = 4.0;
const STREAM_MEMORY: f64 = 17e6;
/// The size of an object about which nothing is known.
pub const USUAL_SIZE: f64 = 2_000.0;

// CPU times, in nanoseconds.
const GET: f64 = 1_300_000.0;
const WRITE: f64 = 900_000.0;
const PATCH: f64 = 4_000_000.0;
const LIST: f64 = 1_000_000.0;
const WATCH: f64 = 500_000.0;
const EVENT: f64 = 30_000.0;
const FILTER: f64 = 1_700.0;

/// A list takes a seat for this many bytes, and from the cache for at most a megabyte.
const BYTES_PER_SEAT: f64 = 100_000.0;
const CACHE_SEATS: f64 = 10.0;
/// A write holds a further seat for 5 ms for this many watchers, and at most 10 at once.
const WATCHERS_PER_SEAT: f64 = 10.0;
const EVENT_SEAT_TIME: Duration = Duration::from_millis(5);
const WRITE_SEATS: u32 = 10;

/// A number of objects, and their bytes together.
#[derive(Clone, Copy, Default, Debug, PartialEq)]
pub struct Volume {
    pub objects: f64,
    pub bytes: f64,
}

impl Volume {
    pub fn of(objects: f64, size: f64) -> Volume {
        Volume { objects, bytes: objects * size }
    }

    pub fn size(self) -> f64 {
        if self.objects > 0.0 { self.bytes / self.objects } else { USUAL_SIZE }
    }
}

impl Add for Volume {
    type Output = Volume;

    fn add(self, other: Volume) -> Volume {
        Volume { objects: self.objects + other.objects, bytes: self.bytes + other.bytes }
    }
}

/// A cost for each object, and one for each byte.
#[derive(Clone, Copy)]
struct Slope(f64, f64);

impl Slope {
    fn of(self, volume: Volume) -> f64 {
        self.0 * volume.objects + self.1 * volume.bytes
    }
}

/// The costs of the objects of a resource: CPU times in nanoseconds, and bytes of memory.
pub struct Costs {
    json: Slope,
    protobuf: Slope,
    /// Reading from etcd, and decoding.
    scan: Slope,
    write: Slope,
    /// A patch also turns the object into JSON and back.
    patch: Slope,
    cached: Slope,
    /// The memory of a running list from the cache, which copies only the top of each object.
    listed: Slope,
}

/// Objects with many small fields, as pods have.
const STRUCTURED: Costs = Costs {
    json: Slope(45_000.0, 11.0),
    protobuf: Slope(14_000.0, 9.0),
    scan: Slope(30_000.0, 15.0),
    write: Slope(WRITE, 80.0),
    patch: Slope(PATCH, 620.0),
    cached: Slope(30_000.0, 4.0),
    listed: Slope(2_000.0, 0.1),
};
/// Objects that are mostly a few long values.
const OPAQUE: Costs = Costs {
    json: Slope(55_000.0, 3.1),
    protobuf: Slope(20_000.0, 2.2),
    scan: Slope(30_000.0, 5.0),
    write: Slope(WRITE, 25.0),
    patch: Slope(PATCH, 130.0),
    cached: Slope(5_000.0, 3.8),
    listed: Slope(500.0, 0.05),
};

/// What one request needs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Cost {
    pub cpu: Duration,
    /// While it runs, besides [`REQUEST_MEMORY`].
    pub memory: u64,
    pub seats: u32,
    /// How long it holds its seats after its answer.
    pub lingers: Duration,
}

impl Cost {
    fn of_cpu(nanos: f64) -> Cost {
        Cost { cpu: Duration::from_nanos(nanos as u64), memory: 0, seats: 1, lingers: Duration::ZERO }
    }

    pub fn of_watch() -> Cost {
        Cost::of_cpu(WATCH)
    }
}

/// The objects of a resource that a list is about.
pub struct Listed {
    pub all: Volume,
    /// Those that the server has to look at, and those that it sends.
    pub scanned: Volume,
    pub sent: Volume,
}

impl Costs {
    pub fn of(resource: &ApiResource) -> &'static Costs {
        let is_opaque = resource.group.is_empty() && ["secrets", "configmaps"].contains(&resource.name.as_str());
        if is_opaque { &OPAQUE } else { &STRUCTURED }
    }

    pub fn get(&self, size: f64) -> Cost {
        let one = Volume::of(1.0, size);
        Cost::of_cpu(GET + self.scan.of(one) + self.json.of(one))
    }

    pub fn write(&self, verb: ApiVerb, size: f64, watchers: f64) -> Cost {
        let slope = if verb == ApiVerb::Patch { self.patch } else { self.write };
        let mut cost = Cost::of_cpu(slope.of(Volume::of(1.0, size)));
        if watchers >= WATCHERS_PER_SEAT {
            let needed = (watchers / WATCHERS_PER_SEAT).ceil() as u32;
            cost.seats = needed.min(WRITE_SEATS);
            cost.lingers = EVENT_SEAT_TIME.scale(needed.into(), cost.seats.into());
        }
        cost
    }

    pub fn list(&self, listed: &Listed, source: ListSource, encoding: Encoding) -> Cost {
        let encode = match encoding {
            Encoding::Json => self.json.of(listed.sent),
            Encoding::Protobuf => self.protobuf.of(listed.sent),
        };
        let filter = FILTER * listed.scanned.objects;
        let seats = (listed.all.bytes / BYTES_PER_SEAT).ceil();
        let (cpu, memory, seats) = match source {
            ListSource::Cache => (filter + encode, self.listed.of(listed.sent), seats.min(CACHE_SEATS)),
            ListSource::Stream => {
                let memory = self.listed.of(listed.sent).min(STREAM_MEMORY);
                (filter + encode + 1.5 * EVENT * listed.sent.objects, memory, seats.min(CACHE_SEATS))
            }
            ListSource::Etcd => (self.scan.of(listed.scanned) + encode, ETCD_LIST_MEMORY * listed.sent.bytes, seats),
        };
        Cost { memory: memory as u64, seats: seats as u32, ..Cost::of_cpu(LIST + cpu) }
    }

    /// The CPU seconds for sending events to one watcher. They are encoded only once for all.
    pub fn events(events: Volume) -> f64 {
        Slope(EVENT, 0.5).of(events) / 1e9
    }

    /// The CPU seconds for reading objects from etcd into the cache.
    pub fn fill(&self, volume: Volume) -> f64 {
        self.scan.of(volume) / 1e9
    }

    /// The CPU seconds for writing objects.
    pub fn writes(&self, volume: Volume) -> f64 {
        self.write.of(volume) / 1e9
    }

    pub fn cached_bytes(&self, volume: Volume) -> u64 {
        self.cached.of(volume) as u64
    }
}
