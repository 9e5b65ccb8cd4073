//! The network between the machines of a run, made by the kernel. Each machine has a network
//! namespace with one interface. The other end of this interface (`veth`) is on a bridge in another
//! namespace. This requires root and the tools `ip` and `tc` (iproute2).
//!
//! If a machine is cut off from all others, its link to the bridge is down. For any other cut, the
//! sender's frames go to a link address that no machine has. In both cases the sender gets no
//! error, as in a real partition: TCP waits, sends again and gives up by the kernel's own rules. A
//! slow link is made with `netem` on the sender's interface, if this kernel has it and it supports
//! the distribution of the latency.
//!
//! The namespaces have no names. They exist as long as a process of the run uses them, so a run
//! leaves nothing behind, except for unsent data of its sockets until the kernel gives up sending
//! it. The namespaces are not connected to any other network.
//!
//! [`super::transport`] always makes two kinds of faults itself:
//! - Faults between clients of services and pods. They communicate over the pods' addresses on
//!   loopback.
//! - A frozen machine. Data that is sent to it must be kept, but a link that is down would lose it.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::{Command, Stdio};

use clustersim_base::Duration;
use clustersim_protocol::wire::{Address, MachineId, Member};
use clustersim_simulator::models::distribution::Distribution;
use nix::sched::{CloneFlags, setns, unshare};

use super::addresses::Addresses;
use super::control::SlowLink;
use super::threads;

/// The name of the interface in the namespace of each machine.
const INTERFACE: &str = "eth0";
/// A link address that no machine has. It is a locally administered address, and machine numbers
/// are never this high.
const UNUSED_ADDRESS: &str = "02:00:ff:ff:ff:ff";

const NETEM: &str = "netem";

/// The mechanism that cuts and delays links between machines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LinkMechanism {
    /// The kernel if it can create the network, otherwise the transport.
    #[default]
    Auto,
    /// The kernel. The run is rejected if the kernel can't create the network.
    Kernel,
    Transport,
}

/// The mechanisms that have cut and delayed links, as texts for the report. The texts also say why
/// the kernel was not used.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct LinkMeans {
    pub cuts: String,
    pub delays: String,
}

impl LinkMeans {
    /// Records that the transport has delayed a link because netem does not support its latency.
    pub fn delays_by_transport(&mut self) {
        if self.delays == NETEM {
            self.delays = format!("{NETEM}, and where that can't draw such latencies by our own transport");
        }
    }

    pub fn line(&self) -> String {
        format!("links between machines: cut by {}, delayed by {}\n", self.cuts, self.delays)
    }

    /// The texts for a run in which the transport cuts and delays all links. `why` is the reason.
    pub fn transport(why: &str) -> LinkMeans {
        LinkMeans { cuts: format!("our own transport ({why})"), delays: "our own transport".to_owned() }
    }
}

/// A network namespace. It exists at least as long as this value.
struct Namespace(File);

impl Namespace {
    fn new() -> io::Result<Namespace> {
        // `unshare` changes only the calling thread, so this uses a temporary one.
        threads::in_temporary_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)
                .map_err(|error| io::Error::other(format!("cannot create a network namespace: {error}")))?;
            // With the value 1, which some hosts set, a connection over a link that is down fails
            // at once. A cut must be silent, so the connection has to wait instead.
            for interfaces in ["all", "default"] {
                let _ =
                    std::fs::write(format!("/proc/sys/net/ipv4/conf/{interfaces}/ignore_routes_with_linkdown"), "0");
            }
            Ok(Namespace(File::open("/proc/thread-self/ns/net")?))
        })
    }

    /// The path by which other processes can open the namespace.
    fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }

    /// Runs `ip` or `tc` in this namespace. `lines` contains one command per line.
    fn run_tool(&self, tool: &str, lines: &str) -> io::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        threads::in_temporary_thread(|| {
            setns(&self.0, CloneFlags::CLONE_NEWNET)?;
            let mut command = Command::new(tool);
            command.args(["-batch", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
            let mut child = command.spawn().map_err(|error| io::Error::other(format!("cannot run {tool}: {error}")))?;
            // If a command is invalid, the tool itself reports it.
            let _ = child.stdin.take().expect("the tool's input is piped").write_all(lines.as_bytes());
            let output = child.wait_with_output()?;
            if output.status.success() {
                return Ok(());
            }
            let errors = String::from_utf8_lossy(&output.stderr).into_owned();
            Err(io::Error::other(format!(
                "{tool}: {}",
                errors.lines().next().unwrap_or("it failed without a message").trim_start_matches("Error: ")
            )))
        })
    }
}

/// Moves the calling thread, and all threads and processes that it starts later, to this namespace.
pub fn enter(path: &Path) -> io::Result<()> {
    Ok(setns(File::open(path)?, CloneFlags::CLONE_NEWNET)?)
}

struct Machine {
    id: MachineId,
    namespace: Namespace,
    /// The addresses of the machine's actors.
    addresses: Vec<Ipv4Addr>,
    /// Whether the interface already has a traffic class for each other machine.
    has_classes: bool,
}

/// The network of a run, with the current cuts and slow links.
pub struct KernelNetwork {
    hub: Namespace,
    machines: Vec<Machine>,
    /// Why the kernel can't delay packets. `None` if it can.
    no_netem: Option<String>,
    cuts: Cuts,
    slow: Vec<SlowLink>,
}

/// How the kernel makes the current cuts. The machines in `down` have their link down. For each
/// (sender, receiver) in `misdirected`, frames go to an address that no machine has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Cuts {
    down: BTreeSet<MachineId>,
    misdirected: BTreeSet<(MachineId, MachineId)>,
}

impl Cuts {
    /// Decides how to make each cut. Cuts of machines that are not in `machines` are ignored.
    fn new(cuts: &[(MachineId, MachineId)], machines: &BTreeSet<MachineId>) -> Cuts {
        let cuts: BTreeSet<_> =
            cuts.iter().copied().filter(|(from, to)| machines.contains(from) && machines.contains(to)).collect();
        let alone = |machine: &MachineId| {
            let others = || machines.iter().filter(|other| *other != machine);
            others().next().is_some()
                && others().all(|other| cuts.contains(&(*machine, *other)) && cuts.contains(&(*other, *machine)))
        };
        let down: BTreeSet<MachineId> = machines.iter().copied().filter(alone).collect();
        let misdirected = cuts.into_iter().filter(|(from, to)| !down.contains(from) && !down.contains(to)).collect();
        Cuts { down, misdirected }
    }
}

fn link_address(machine: MachineId) -> String {
    let [_, high, middle, low] = machine.0.to_be_bytes();
    format!("02:00:00:{high:02x}:{middle:02x}:{low:02x}")
}

impl KernelNetwork {
    /// Creates the network for the machines of these actors. Clients of services are not on it,
    /// because they use loopback.
    pub fn make(addresses: &Addresses) -> io::Result<KernelNetwork> {
        if !nix::unistd::geteuid().is_root() {
            return Err(io::Error::other("only root can create network namespaces"));
        }
        let mut ids: Vec<MachineId> =
            addresses.places().iter().filter(|(actor, _)| is_on_network(*actor)).map(|(_, machine)| *machine).collect();
        ids.sort_unstable();
        ids.dedup();
        let hub = Namespace::new()?;
        let mut machines = Vec::new();
        for id in ids {
            let on_it = addresses.places().iter().filter(|(actor, machine)| *machine == id && is_on_network(*actor));
            let addresses = on_it.map(|(actor, _)| *addresses.socket_of(*actor).ip()).collect();
            machines.push(Machine { id, namespace: Namespace::new()?, addresses, has_classes: false });
        }
        let mut network = KernelNetwork { hub, machines, no_netem: None, cuts: Cuts::default(), slow: Vec::new() };
        network.connect_machines()?;
        network.no_netem = network.try_netem().err().map(|error| error.to_string());
        Ok(network)
    }

    /// Creates the bridge, the links and the addresses. The link addresses of all machines are
    /// entered in advance, because a machine could not look them up during a cut.
    fn connect_machines(&self) -> io::Result<()> {
        let mut hub = "link add bridge type bridge stp_state 0 forward_delay 0\nlink set bridge up\n".to_owned();
        self.machines.iter().for_each(|machine| self.add_link(machine, &mut hub));
        self.hub.run_tool("ip", &hub)?;
        self.machines.iter().try_for_each(|machine| self.set_up(machine))
    }

    /// Adds the commands that create the link of a machine and connect it to the bridge.
    fn add_link(&self, Machine { id, namespace, .. }: &Machine, hub: &mut String) {
        let (number, own, path) = (id.0, link_address(*id), namespace.path());
        let state = if self.cuts.down.contains(id) { "down" } else { "up" };
        let _ = writeln!(hub, "link add machine{number} type veth peer name {INTERFACE} address {own} netns {path}");
        let _ = writeln!(hub, "link set machine{number} master bridge {state}");
    }

    fn set_up(&self, machine: &Machine) -> io::Result<()> {
        let mut lines = "link set lo up\n".to_owned();
        for address in &machine.addresses {
            let _ = writeln!(lines, "address add {address}/16 dev {INTERFACE}");
        }
        let _ = writeln!(lines, "link set {INTERFACE} up");
        for other in self.machines.iter().filter(|other| other.id != machine.id) {
            add_neighbour(&mut lines, other, self.cuts.misdirected.contains(&(machine.id, other.id)));
        }
        machine.namespace.run_tool("ip", &lines)
    }

    fn try_netem(&self) -> io::Result<()> {
        let Some(machine) = self.machines.first() else { return Ok(()) };
        let one = Delay { base: Duration::from_millis(1), jitter: Duration::ZERO, loss: 0.01 };
        machine.namespace.run_tool("tc", &add_classes(&[(&[Ipv4Addr::UNSPECIFIED], one)]))?;
        machine.namespace.run_tool("tc", &format!("qdisc del dev {INTERFACE} root\n"))
    }

    /// The path of an actor's network namespace. `None` if the actor uses loopback.
    pub fn namespace(&self, actor: Address, machine: MachineId) -> Option<String> {
        let machine = self.machines.iter().find(|one| one.id == machine && is_on_network(actor))?;
        Some(machine.namespace.path())
    }

    pub fn means(&self) -> LinkMeans {
        let delays = match &self.no_netem {
            None => NETEM.to_owned(),
            Some(why) => format!("our own transport (no netem: {why})"),
        };
        LinkMeans { cuts: "veth and a network namespace a machine".to_owned(), delays }
    }

    /// Whether the kernel can make this slow link.
    pub fn delays(&self, link: &SlowLink) -> bool {
        self.no_netem.is_none() && Delay::from_link(link).is_some()
    }

    /// Simulates a power loss: the machine gets a new namespace, so data that its sockets have not
    /// sent yet is lost. Current cuts and slow links stay.
    pub fn lose(&mut self, machine: MachineId) -> io::Result<()> {
        let Some(place) = self.machines.iter().position(|one| one.id == machine) else { return Ok(()) };
        // The old namespace must exist until its link is deleted. Otherwise the kernel removes the
        // link with the namespace, and the command below can fail.
        let before = std::mem::replace(&mut self.machines[place].namespace, Namespace::new()?);
        let machine = &self.machines[place];
        let mut hub = format!("link del machine{}\n", machine.id.0);
        self.add_link(machine, &mut hub);
        self.hub.run_tool("ip", &hub)?;
        drop(before);
        self.set_up(machine)?;
        self.machines[place].has_classes = false;
        self.update_delays(place, &[])
    }

    /// Returns the addresses of each other machine, with the delay of packets from `from` to it.
    fn delays_from(&self, from: MachineId, slow: &[SlowLink]) -> Vec<(&[Ipv4Addr], Delay)> {
        let delay = |to: &Machine| {
            let those = slow.iter().filter(|link| link.from.contains(&from) && link.to.contains(&to.id));
            those.filter_map(Delay::from_link).fold(Delay::NONE, Delay::and)
        };
        self.machines.iter().filter(|to| to.id != from).map(|to| (&to.addresses[..], delay(to))).collect()
    }

    /// Sets the delays of packets from a machine to the current ones. `before` contains the
    /// previous slow links. Packets that are already on their way keep their delay.
    fn update_delays(&mut self, place: usize, before: &[SlowLink]) -> io::Result<()> {
        let from = &self.machines[place];
        let (was, is) = (self.delays_from(from.id, before), self.delays_from(from.id, &self.slow));
        let lines = match from.has_classes {
            true => change_classes(&was, &is),
            false if is.iter().all(|(_, delay)| *delay == Delay::NONE) => return Ok(()),
            false => add_classes(&is),
        };
        from.namespace.run_tool("tc", &lines)?;
        self.machines[place].has_classes = true;
        Ok(())
    }

    /// Replaces all cuts and slow links. The kernel must support each slow link
    /// ([`KernelNetwork::delays`]).
    pub fn set(&mut self, cuts: &[(MachineId, MachineId)], slow: Vec<SlowLink>) -> io::Result<()> {
        let wanted = Cuts::new(cuts, &self.machines.iter().map(|machine| machine.id).collect());
        // Make new cuts before removing old ones. Otherwise a machine that was cut off from all
        // others could briefly reach one from which it is still cut off.
        let ports = |machines: Vec<&MachineId>, state| {
            machines.iter().fold(String::new(), |lines, id| lines + &format!("link set machine{} {state}\n", id.0))
        };
        self.hub.run_tool("ip", &ports(wanted.down.difference(&self.cuts.down).collect(), "down"))?;
        self.direct_frames(wanted.misdirected.difference(&self.cuts.misdirected).copied().collect(), true)?;
        self.hub.run_tool("ip", &ports(self.cuts.down.difference(&wanted.down).collect(), "up"))?;
        self.direct_frames(self.cuts.misdirected.difference(&wanted.misdirected).copied().collect(), false)?;
        self.cuts = wanted;
        let before = std::mem::replace(&mut self.slow, slow);
        (0..self.machines.len()).try_for_each(|place| self.update_delays(place, &before))
    }

    /// Sets where the frames of each (sender, receiver) go: to the receiver, or to an address that
    /// no machine has.
    fn direct_frames(&self, pairs: BTreeSet<(MachineId, MachineId)>, misdirected: bool) -> io::Result<()> {
        for from in &self.machines {
            let mut lines = String::new();
            for to in self.machines.iter().filter(|to| pairs.contains(&(from.id, to.id))) {
                add_neighbour(&mut lines, to, misdirected);
            }
            from.namespace.run_tool("ip", &lines)?;
        }
        Ok(())
    }
}

/// Checks whether the kernel can create such a network. The error contains the reason if it can't.
pub fn can_create() -> io::Result<()> {
    KernelNetwork::make(&Addresses::new(0, vec![(Address::Etcd(Member(1)), MachineId(0))]).on_network()).map(drop)
}

/// Creates the network if it is wanted and possible. Also returns the mechanisms for the report,
/// and the addresses on which the actors must listen.
pub fn create(
    wanted: LinkMechanism,
    addresses: Addresses,
) -> io::Result<(Option<KernelNetwork>, LinkMeans, Addresses)> {
    if wanted == LinkMechanism::Transport {
        return Ok((None, LinkMeans::transport("as asked for"), addresses));
    }
    let networked = addresses.clone().on_network();
    match KernelNetwork::make(&networked) {
        Ok(network) => {
            let means = network.means();
            Ok((Some(network), means, networked))
        }
        Err(error) if wanted == LinkMechanism::Kernel => {
            Err(io::Error::other(format!("cannot create a network between the machines: {error}")))
        }
        Err(error) => Ok((None, LinkMeans::transport(&error.to_string()), addresses)),
    }
}

/// Whether the actor is on this network. Clients of services are not, because they reach the pods
/// over loopback.
fn is_on_network(actor: Address) -> bool {
    !matches!(actor, Address::Traffic(_))
}

/// Adds the commands that send frames for a machine to its link address, or to one that no machine
/// has.
fn add_neighbour(lines: &mut String, to: &Machine, misdirected: bool) {
    let link_address = if misdirected { UNUSED_ADDRESS.to_owned() } else { link_address(to.id) };
    for address in &to.addresses {
        let _ = writeln!(lines, "neighbour replace {address} lladdr {link_address} dev {INTERFACE} nud permanent");
    }
}

/// The delay and the loss of packets, as netem can make them.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Delay {
    base: Duration,
    /// The delay varies by up to this value in both directions.
    jitter: Duration,
    loss: f64,
}

/// The number of the first traffic class. 1 is the root's number.
const FIRST_CLASS: u32 = 10;

impl Delay {
    const NONE: Delay = Delay { base: Duration::ZERO, jitter: Duration::ZERO, loss: 0.0 };

    /// Returns `None` if netem does not support the distribution of the latency.
    fn from_link(link: &SlowLink) -> Option<Delay> {
        let (low, high) = match link.latency {
            Distribution::Constant(latency) => (latency, latency),
            Distribution::Uniform { low, high } => (low, high),
            _ => return None,
        };
        let half = |nanos: u64| Duration::from_nanos(nanos / 2);
        Some(Delay {
            base: half(low.nanos() + high.nanos()),
            jitter: half(high.nanos() - low.nanos()),
            loss: link.loss,
        })
    }

    /// Combines the delays of two faults. If both vary, the result is a uniform distribution with
    /// the same range as their sum.
    fn and(self, other: Delay) -> Delay {
        let loss = 1.0 - (1.0 - self.loss) * (1.0 - other.loss);
        Delay { base: self.base + other.base, jitter: self.jitter + other.jitter, loss }
    }

    fn netem(&self) -> String {
        let (base, jitter, percent) = (self.base.nanos() / 1000, self.jitter.nanos() / 1000, self.loss * 100.0);
        let jitter = if jitter > 0 { format!(" {jitter}us") } else { String::new() };
        format!("netem delay {base}us{jitter} loss {percent}% limit 100000")
    }
}

/// Returns the commands that create a traffic class with its delay for each of these destinations
/// (`tc-htb(8)`, `tc-netem(8)`).
fn add_classes(to: &[(&[Ipv4Addr], Delay)]) -> String {
    let mut lines = format!("qdisc add dev {INTERFACE} root handle 1: htb default 0\n");
    for (class, (addresses, delay)) in (FIRST_CLASS..).zip(to) {
        let _ =
            writeln!(lines, "class add dev {INTERFACE} parent 1: classid 1:{class:x} htb rate 10gbit quantum 60000");
        let _ = writeln!(lines, "qdisc add dev {INTERFACE} parent 1:{class:x} handle {class:x}: {}", delay.netem());
        for address in *addresses {
            let _ = writeln!(
                lines,
                "filter add dev {INTERFACE} parent 1: protocol ip u32 match ip dst {address}/32 flowid 1:{class:x}"
            );
        }
    }
    lines
}

/// Returns the commands that change the delays of existing traffic classes.
fn change_classes(was: &[(&[Ipv4Addr], Delay)], is: &[(&[Ipv4Addr], Delay)]) -> String {
    let mut lines = String::new();
    for (class, ((_, was), (_, is))) in (FIRST_CLASS..).zip(was.iter().zip(is)) {
        if was != is {
            let _ = writeln!(lines, "qdisc change dev {INTERFACE} parent 1:{class:x} handle {class:x}: {}", is.netem());
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;
    use std::time::Duration as Span;

    use clustersim_protocol::wire::NodeId;

    use super::*;

    fn cuts(pairs: &[(u32, u32)]) -> Cuts {
        let pairs: Vec<_> = pairs.iter().map(|(from, to)| (MachineId(*from), MachineId(*to))).collect();
        Cuts::new(&pairs, &(0..3).map(MachineId).collect())
    }

    #[test]
    fn an_isolated_machine_has_its_link_down_and_other_cuts_misdirect_frames() {
        assert_eq!(cuts(&[]), Cuts::default());
        let alone = cuts(&[(0, 1), (1, 0), (0, 2), (2, 0), (0, 3), (3, 0)]);
        assert_eq!(alone, Cuts { down: [MachineId(0)].into(), ..Cuts::default() }, "machine 3 is not on the network");
        let one_way = cuts(&[(0, 1), (0, 2), (2, 0)]);
        let pairs = [(0, 1), (0, 2), (2, 0)].map(|(from, to)| (MachineId(from), MachineId(to)));
        assert_eq!(one_way, Cuts { misdirected: pairs.into(), ..Cuts::default() });
        let all: Vec<_> =
            (0..3).flat_map(|from| (0..3).map(move |to| (from, to))).filter(|(from, to)| from != to).collect();
        assert_eq!(cuts(&all).down.len(), 3);
    }

    fn slow(latency: Distribution, loss: f64) -> SlowLink {
        SlowLink { from: vec![MachineId(0)], to: vec![MachineId(1)], latency, loss, by_kernel: true }
    }

    #[test]
    fn slow_links_become_tc_commands() {
        let millis = Duration::from_millis;
        let constant =
            Delay::from_link(&slow(Distribution::Constant(millis(50)), 0.25)).expect("netem supports this latency");
        let uniform = Delay::from_link(&slow(Distribution::Uniform { low: millis(10), high: millis(30) }, 0.0))
            .expect("netem supports this latency");
        let (first, second) =
            ([Ipv4Addr::new(10, 77, 200, 1), Ipv4Addr::new(10, 77, 200, 2)], [Ipv4Addr::new(10, 77, 200, 3)]);
        let expected = "\
qdisc add dev eth0 root handle 1: htb default 0
class add dev eth0 parent 1: classid 1:a htb rate 10gbit quantum 60000
qdisc add dev eth0 parent 1:a handle a: netem delay 50000us loss 25% limit 100000
filter add dev eth0 parent 1: protocol ip u32 match ip dst 10.77.200.1/32 flowid 1:a
filter add dev eth0 parent 1: protocol ip u32 match ip dst 10.77.200.2/32 flowid 1:a
class add dev eth0 parent 1: classid 1:b htb rate 10gbit quantum 60000
qdisc add dev eth0 parent 1:b handle b: netem delay 70000us 10000us loss 25% limit 100000
filter add dev eth0 parent 1: protocol ip u32 match ip dst 10.77.200.3/32 flowid 1:b
";
        let slow_now: [(&[Ipv4Addr], Delay); 2] = [(&first, constant), (&second, constant.and(uniform))];
        assert_eq!(add_classes(&slow_now), expected);
        let change = "qdisc change dev eth0 parent 1:b handle b: netem delay 0us loss 0% limit 100000\n";
        assert_eq!(change_classes(&slow_now, &[(&first, constant), (&second, Delay::NONE)]), change);
        let exponential = Distribution::Exponential { mean: millis(5) };
        assert_eq!(Delay::from_link(&slow(exponential, 0.0)), None);
    }

    /// Whether a machine gets an answer from the address `to`. The kernel drops packets until it
    /// has found a neighbour again, so one attempt is not enough.
    fn reaches(network: &KernelNetwork, from: usize, to: std::net::SocketAddrV4) -> bool {
        (0..4).any(|_| answers(network, from, to))
    }

    /// Whether an answer comes within 200 ms.
    fn answers(network: &KernelNetwork, from: usize, to: std::net::SocketAddrV4) -> bool {
        let namespace = &network.machines[from].namespace;
        threads::in_temporary_thread(|| {
            setns(&namespace.0, CloneFlags::CLONE_NEWNET).expect("root can enter the namespace");
            match TcpStream::connect_timeout(&to.into(), Span::from_millis(200)) {
                Ok(_) => true,
                // No program listens there, but the machine has answered.
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => true,
                Err(error) => {
                    assert_eq!(error.kind(), io::ErrorKind::TimedOut, "a cut must be silent: {error}");
                    false
                }
            }
        })
    }

    fn addresses() -> Addresses {
        Addresses::new(77, (0..3).map(|n| (Address::Kubelet(NodeId(n)), MachineId(n))).collect()).on_network()
    }

    fn connected_pairs(network: &KernelNetwork) -> Vec<(usize, u32)> {
        let pairs = (0..3).flat_map(|from| (0..3).map(move |to| (from, to))).filter(|&(from, to)| from != to as usize);
        pairs
            .filter(|&(from, to)| reaches(network, from, addresses().socket_of(Address::Kubelet(NodeId(to)))))
            .collect()
    }

    #[test]
    #[ignore = "namespaces: needs root, for network namespaces"]
    fn machines_reach_each_other_unless_their_link_is_cut() {
        let mut network = KernelNetwork::make(&addresses()).expect("root can create a network");
        let pair = |from, to| (MachineId(from), MachineId(to));
        let all = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)];
        assert_eq!(connected_pairs(&network), all);
        network.set(&[pair(0, 1), pair(1, 0), pair(0, 2), pair(2, 0)], Vec::new()).expect("cuts and delays can be set");
        assert_eq!(connected_pairs(&network), [(1, 2), (2, 1)], "machine 0 is cut off from all others");
        // A connection needs both directions, so this cuts the pair completely.
        network.set(&[pair(0, 1)], Vec::new()).expect("cuts and delays can be set");
        assert_eq!(connected_pairs(&network), [(0, 2), (1, 2), (2, 0), (2, 1)]);
        network.set(&[], Vec::new()).expect("cuts and delays can be set");
        assert_eq!(connected_pairs(&network), all, "no link is cut");

        network.set(&[pair(0, 1), pair(1, 0), pair(0, 2), pair(2, 0)], Vec::new()).expect("cuts and delays can be set");
        network.lose(MachineId(0)).expect("the namespace can be replaced");
        assert_eq!(connected_pairs(&network), [(1, 2), (2, 1)], "machine 0 is still cut off");
        network.set(&[], Vec::new()).expect("cuts and delays can be set");
        assert_eq!(connected_pairs(&network), all, "machine 0 is connected again");
    }

    #[test]
    #[ignore = "netem: needs root, and a kernel with netem"]
    fn netem_delays_one_direction_of_a_link() {
        let mut network = KernelNetwork::make(&addresses()).expect("root can create a network");
        let late = slow(Distribution::Constant(Duration::from_millis(400)), 0.0);
        assert!(network.delays(&late), "{:?}", network.means());
        network.set(&[], vec![late]).expect("cuts and delays can be set");
        assert_eq!(
            connected_pairs(&network),
            [(0, 2), (1, 2), (2, 0), (2, 1)],
            "data from machine 0 to machine 1 is late"
        );
        network.set(&[], Vec::new()).expect("cuts and delays can be set");
        assert_eq!(connected_pairs(&network).len(), 6, "no link is slow");
    }
}
