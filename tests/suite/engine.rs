//! The simulation loop and the simulated host without a cluster: scripted clients talk to one
//! server over simulated connections. The one-way latency is 10 ms unless a test sets another, so
//! every time below can be computed by hand.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::{Address, MachineId};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{
    Fault, Freeze, Kill, Link, Partition, Pause, PowerLoss, Processes, Reboot, SlowLink, Starts,
};
use clustersim_simulator::models::distribution::Distribution;

use crate::engine_world::*;

fn kill(processes: &[Address]) -> Fault {
    Kill { on: Processes::Named(processes.to_vec()) }.into()
}

fn pause(process: Address) -> Fault {
    Pause { on: Processes::Named(vec![process]) }.into()
}

/// A power loss of the server's machine.
fn power_loss() -> Fault {
    PowerLoss { on: vec![SERVER_MACHINE] }.into()
}

fn freeze() -> Fault {
    Freeze { on: vec![SERVER_MACHINE] }.into()
}

fn reboot(takes: Duration) -> Fault {
    Reboot { on: vec![SERVER_MACHINE], takes }.into()
}

/// The log of a connection that the client opens at 1 s.
const OPENED: [&str; 2] = ["1.010s server accepted operator", "1.020s client opened"];

/// Checks that the log is `OPENED` followed by the expected lines.
#[track_caller]
fn assert_after_opening(log: &[String], expected: &[&str]) {
    let expected: Vec<&str> = OPENED.iter().chain(expected).copied().collect();
    assert_eq!(log, expected);
}

/// One connection and a hundred requests, with random latencies.
fn chatter(seed: u64) -> Setting {
    let script: Vec<(u64, Do)> =
        std::iter::once((1_000, Do::Dial)).chain((0..100).map(|n| (2_000 + n * 7, Do::Say(n)))).collect();
    let latency = Distribution::LogNormal { median: Duration::from_millis(10), sigma: 0.5 };
    Setting { seed, latency, second_client: true, ..setting(&script) }
}

#[test]
fn digests_depend_on_the_seed_alone() {
    let (outcome, trace) = chatter(1).digests();
    assert_eq!((outcome, trace), chatter(1).digests());
    let (other_outcome, other_trace) = chatter(2).digests();
    assert_ne!(outcome, other_outcome);
    assert_ne!(trace, other_trace);
}

#[test]
fn the_codec_changes_no_digest() {
    let coded = Setting { options: Options { codec: true, ..Options::default() }, ..chatter(1) };
    assert_eq!(coded.digests(), chatter(1).digests());
}

#[test]
fn a_connection_delivers_requests_in_order_and_then_its_close() {
    let log = setting(&[(1_000, Do::Dial), (2_000, Do::Say(1)), (2_001, Do::Say(3)), (2_001, Do::Close)]).run_and_log();
    // The client has closed its end when the answers arrive.
    assert_after_opening(&log, &["2.010s server request 1", "2.011s server request 3", "2.011s server closed Fin"]);
}

#[test]
fn a_killed_process_resets_its_connections_and_refuses_new_ones_until_it_restarts() {
    let script = [(1_000, Do::Dial), (6_000, Do::Dial), (9_000, Do::Dial)];
    let log = setting(&script).fault(5_000, 8_000, kill(&[SERVER])).run_and_log();
    let expected = [
        "5.010s client closed Reset",
        "6.020s client refused",
        "8.000s server boot 2 with []",
        "9.010s server accepted operator",
        "9.020s client opened",
    ];
    assert_after_opening(&log, &expected);
}

#[test]
fn keep_alive_closes_the_connection_to_a_machine_that_lost_power() {
    let script = [(1_000, Do::Dial), (2_000, Do::Say(1))];
    let log = setting(&script).fault(5_000, None, power_loss()).run_and_log();
    // The last data came at 2.020 s, the ping went out 30 s later, and no answer came within 15 s.
    assert_after_opening(
        &log,
        &["2.010s server request 1", "2.020s client answer 1", "47.020s client closed TimedOut"],
    );
}

#[test]
fn tcp_user_timeout_closes_a_connection_ten_seconds_after_unacknowledged_data() {
    let script = [(1_000, Do::DialAsEtcd), (8_000, Do::Say(1)), (9_000, Do::Say(3))];
    let lost = setting(&script).fault(5_000, None, power_loss()).run_and_log();
    assert_after_opening(&lost, &["18.000s client closed TimedOut"]);
    let partition = setting(&script).fault(5_000, 30_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE)).run_and_log();
    assert!(partition.contains(&"18.000s client closed TimedOut".to_owned()), "{partition:#?}");
    // Data that arrives in time is acknowledged, which resets the timeout.
    let healed = setting(&script).fault(5_000, 12_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE)).run_and_log();
    assert!(!healed.iter().any(|line| line.contains("closed")), "{healed:#?}");
    // The kernel acknowledges data for a paused process.
    let paused = setting(&script).fault(5_000, 30_000, pause(SERVER)).run_and_log();
    assert!(!paused.iter().any(|line| line.contains("closed")), "{paused:#?}");
    // Without unacknowledged data, only the keep-alive notices.
    let idle = setting(&script[..1]).fault(5_000, None, power_loss()).run_and_log();
    assert_after_opening(&idle, &["41.020s client closed TimedOut"]);
}

#[test]
fn pings_keep_an_idle_connection_open_until_the_peer_stops_answering() {
    let log = setting(&[(1_000, Do::Dial)]).fault(100_000, None, power_loss()).run_and_log();
    // The pings at 31.020, 61.020 and 91.020 s are answered; the one at 121.020 s is not.
    assert_after_opening(&log, &["136.020s client closed TimedOut"]);
}

#[test]
fn a_rebooted_machine_resets_connections_from_before_the_reboot() {
    let script = [(1_000, Do::Dial), (20_000, Do::Say(1))];
    let log = setting(&script).fault(5_000, 15_000, power_loss()).run_and_log();
    assert_after_opening(&log, &["15.000s server boot 2 with []", "20.020s client closed Reset"]);
}

#[test]
fn a_paused_process_receives_everything_when_it_resumes() {
    for fault in [pause(SERVER), freeze()] {
        let script = [(1_000, Do::Dial), (4_995, Do::Say(1)), (6_000, Do::Say(3)), (7_000, Do::Say(5))];
        let log =
            Setting { timer: Timer::At(ms(10_000)), ..setting(&script) }.fault(5_000, 15_000, fault).run_and_log();
        let expected = [
            "15.000s server request 1",
            "15.000s server timer",
            "15.010s server request 3",
            "15.010s server request 5",
            "15.010s client answer 1",
            "15.020s client answer 3",
            "15.020s client answer 5",
        ];
        assert_after_opening(&log, &expected);
    }
}

#[test]
fn a_client_times_out_on_a_paused_server_but_the_server_keeps_a_paused_client() {
    let script = [(1_000, Do::Dial)];
    let log = setting(&script).fault(5_000, 400_000, pause(SERVER)).run_and_log();
    assert_after_opening(&log, &["46.020s client closed TimedOut", "400.010s server closed Fin"]);
    let log = setting(&script).fault(5_000, 400_000, pause(CLIENT)).run_and_log();
    assert_after_opening(&log, &[]);
}

fn cut(one_way: bool, from: MachineId, to: MachineId) -> Fault {
    Partition { on: Link { from: vec![from], to: vec![to] }, one_way, registries: false, flap: None }.into()
}

#[test]
fn data_written_during_a_partition_arrives_in_order_with_the_next_retransmission() {
    let script = [(1_000, Do::Dial), (6_000, Do::Say(1)), (7_000, Do::Say(3)), (26_000, Do::Say(5))];
    let log = setting(&script).fault(5_000, 25_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE)).run_and_log();
    // First sent at 6 s, then again after 0.2, 0.4, 0.8 ... s. The retransmission at 18.6 s is
    // still lost; the one at 31.4 s arrives.
    let expected = [
        "31.410s server request 1",
        "31.410s server request 3",
        "31.410s server request 5",
        "31.420s client answer 1",
        "31.420s client answer 3",
        "31.420s client answer 5",
    ];
    assert_after_opening(&log, &expected);
}

#[test]
fn a_partition_longer_than_the_keep_alive_closes_connections() {
    let script = [(1_000, Do::Dial), (50_000, Do::Dial)];
    let log = setting(&script).fault(5_000, 100_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE)).run_and_log();
    // The client closed at 46.020 s. Its FIN arrives with the retransmission at 46.020 + 102.2 s.
    let expected = ["46.020s client closed TimedOut", "80.000s client closed TimedOut", "148.230s server closed Fin"];
    assert_after_opening(&log, &expected);
}

#[test]
fn a_ping_between_two_partitions_keeps_the_connection_open() {
    let log = setting(&[(1_000, Do::Dial)])
        .fault(20_000, 40_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE))
        .fault(45_000, 60_000, cut(false, CLIENT_MACHINE, SERVER_MACHINE))
        .run_and_log();
    // The keep-alive would end at 1.020 + 45 s, in the second partition, but a ping was answered
    // before that began.
    assert_after_opening(&log, &[]);
}

#[test]
fn a_one_way_partition_drops_one_direction_and_both_ends_time_out() {
    let script = [(1_000, Do::Dial), (6_000, Do::Say(1))];
    let log = setting(&script).fault(5_000, 20_000, cut(true, SERVER_MACHINE, CLIENT_MACHINE)).run_and_log();
    // The request arrives. The answer, first sent at 6.010 s, arrives with the retransmission at
    // 6.010 + 25.4 s.
    assert_after_opening(&log, &["6.010s server request 1", "31.420s client answer 1"]);
    let log = setting(&script).fault(5_000, 20_000, cut(true, CLIENT_MACHINE, SERVER_MACHINE)).run_and_log();
    assert_after_opening(&log, &["31.410s server request 1", "31.420s client answer 1"]);
    for (from, to) in [(SERVER_MACHINE, CLIENT_MACHINE), (CLIENT_MACHINE, SERVER_MACHINE)] {
        let log = setting(&script[..1]).fault(5_000, None, cut(true, from, to)).run_and_log();
        assert!(log.contains(&"46.020s client closed TimedOut".to_owned()), "{log:?}");
    }
}

#[test]
fn a_dial_without_answer_is_retried_and_times_out_after_30_seconds() {
    let script = [(1_000, Do::Dial)];
    let dark = |until: Option<u64>| setting(&script).fault(500, until, power_loss()).run_and_log();
    assert_eq!(dark(None), ["31.000s client closed TimedOut"]);
    // SYN packets go out at 1, 2, 4, 8, 16 and 31 s.
    assert_eq!(
        dark(Some(10_000)),
        ["10.000s server boot 2 with []", "16.010s server accepted operator", "16.020s client opened"]
    );
}

#[test]
fn a_dial_ends_when_its_process_is_killed() {
    let log = setting(&[(1_000, Do::Dial)])
        .fault(500, 10_000, power_loss())
        .fault(9_000, 9_500, kill(&[CLIENT]))
        .run_and_log();
    assert_eq!(log, ["9.500s client boot 2", "10.000s server boot 2 with []"]);
}

#[test]
fn a_restarted_process_receives_nothing_that_was_meant_for_its_predecessor() {
    let script = [(1_000, Do::Dial), (2_000, Do::Say(2))];
    // The client is killed before the answer arrives, the server before its disk sync completes.
    let log = setting(&script).fault(2_015, 2_016, kill(&[CLIENT])).run_and_log();
    let expected =
        ["2.010s server request 2", "2.016s client boot 2", "2.025s server closed Reset", "2.060s server synced"];
    assert_after_opening(&log, &expected);
    let log = setting(&script).fault(2_030, 2_041, kill(&[SERVER])).run_and_log();
    let expected = [
        "2.010s server request 2",
        "2.020s client answer 2",
        "2.040s client closed Reset",
        "2.041s server boot 2 with [2]",
    ];
    assert_after_opening(&log, &expected);
}

#[test]
fn a_kill_keeps_unsynced_writes_and_a_power_loss_keeps_a_prefix_of_them() {
    let script =
        [(1_000, Do::Dial), (2_000, Do::Say(1)), (2_100, Do::Say(2)), (3_000, Do::Say(3)), (3_000, Do::Say(5))];
    let log = setting(&script).fault(4_000, 5_000, kill(&[SERVER])).run_and_log();
    assert!(log.contains(&"5.000s server boot 2 with [1, 2, 3, 5]".to_owned()), "{log:?}");
    let mut seen = std::collections::BTreeSet::new();
    for seed in 0..30 {
        let dark = power_loss();
        let log = Setting { seed, ..setting(&script) }.fault(4_000, 5_000, dark).run_and_log();
        let boot = log.iter().find(|line| line.contains("boot 2")).expect("the server restarts");
        seen.insert(boot.trim_start_matches("5.000s server boot 2 with ").to_owned());
    }
    assert_eq!(seen.into_iter().collect::<Vec<_>>(), ["[1, 2, 3, 5]", "[1, 2, 3]", "[1, 2]"]);
}

#[test]
fn a_process_does_not_start_on_a_machine_without_power() {
    let log = setting(&[]).fault(1_000, 3_000, kill(&[SERVER])).fault(2_000, 5_000, power_loss()).run_and_log();
    assert_eq!(log, ["5.000s server boot 2 with []"]);
}

/// Dials at 1 s, sends a request at 6 s, and checks when the answer arrives, whichever fault is
/// listed first.
#[track_caller]
fn assert_answered(faults: &[(u64, u64, Fault)], at: &str) {
    let script = [(1_000, Do::Dial), (6_000, Do::Say(1))];
    for faults in [faults.to_vec(), faults.iter().rev().cloned().collect()] {
        let setting = faults
            .into_iter()
            .fold(setting(&script), |setting, (from, until, fault)| setting.fault(from, until, fault));
        let log = setting.run_and_log();
        assert!(log.contains(&format!("{at} client answer 1")), "{log:?}");
    }
}

#[test]
fn a_paused_process_resumes_when_the_last_overlapping_fault_ends() {
    let (pause, freeze) = (pause(SERVER), freeze());
    assert_answered(&[(5_000, 15_000, pause.clone()), (10_000, 20_000, pause.clone())], "20.020s");
    assert_answered(&[(5_000, 15_000, freeze.clone()), (10_000, 20_000, freeze.clone())], "20.020s");
    assert_answered(&[(5_000, 15_000, pause.clone()), (10_000, 20_000, freeze.clone())], "20.020s");
    assert_answered(&[(5_000, 15_000, freeze.clone()), (10_000, 20_000, pause.clone())], "20.020s");
    // One fault within the other, and two that begin and end together.
    assert_answered(&[(5_000, 20_000, freeze), (10_000, 15_000, pause.clone())], "20.020s");
    assert_answered(&[(5_000, 20_000, pause.clone()), (5_000, 20_000, pause)], "20.020s");
}

#[test]
fn a_link_cut_by_two_partitions_heals_when_both_have_ended() {
    let partition = cut(false, CLIENT_MACHINE, SERVER_MACHINE);
    // The retransmission 12.6 s after the first attempt arrives. In the second case the answer
    // needs another 12.6 s.
    assert_answered(&[(5_000, 10_000, partition.clone()), (8_000, 18_000, partition.clone())], "18.620s");
    assert_answered(
        &[(5_000, 18_000, partition), (8_000, 25_000, cut(true, SERVER_MACHINE, CLIENT_MACHINE))],
        "31.220s",
    );
}

#[test]
fn the_latencies_of_overlapping_slow_links_add_up() {
    let slow = |millis| {
        let on = Link { from: vec![CLIENT_MACHINE], to: vec![SERVER_MACHINE] };
        SlowLink { on, latency: Distribution::Constant(Duration::from_millis(millis)), loss: 0.0 }.into()
    };
    let script = [(1_000, Do::Dial), (6_000, Do::Say(1)), (8_000, Do::Say(3)), (10_000, Do::Say(5))];
    let log = setting(&script).fault(3_000, 9_000, slow(100)).fault(5_000, 7_000, slow(200)).run_and_log();
    let expected = [
        "6.310s server request 1",
        "6.620s client answer 1",
        "8.110s server request 3",
        "8.220s client answer 3",
        "10.010s server request 5",
        "10.020s client answer 5",
    ];
    assert_after_opening(&log, &expected);
}

#[test]
fn a_process_restarts_once_when_the_last_overlapping_fault_ends() {
    let dark = || power_loss();
    let restart = || reboot(Duration::from_secs(20));
    let boots = |setting: Setting, at: &str| assert_eq!(setting.run_and_log(), [format!("{at} server boot 2 with []")]);
    boots(setting(&[]).fault(5_000, 15_000, dark()).fault(10_000, 20_000, dark()), "20.000s");
    boots(setting(&[]).fault(5_000, 30_000, dark()).fault(10_000, 20_000, dark()), "30.000s");
    boots(setting(&[]).fault(5_000, 15_000, kill(&[SERVER])).fault(10_000, 20_000, kill(&[SERVER])), "20.000s");
    // The machine has power again at 20 s, but the process is down until its own fault ends.
    boots(setting(&[]).fault(5_000, 30_000, kill(&[SERVER])).fault(10_000, 20_000, dark()), "30.000s");
    boots(setting(&[]).fault(5_000, None, restart()).fault(10_000, 15_000, dark()), "25.000s");
    boots(setting(&[]).fault(5_000, None, restart()).fault(10_000, 40_000, dark()), "40.000s");
    boots(setting(&[]).fault(5_000, None, restart()).fault(10_000, None, restart()), "25.000s");
    // A machine without power ignores a reboot.
    boots(setting(&[]).fault(5_000, 15_000, dark()).fault(10_000, None, restart()), "15.000s");
}

#[test]
fn a_fault_during_a_restart_cancels_the_restart() {
    let slow = |from: u64, until: u64, fault: Fault| {
        let starts = Starts { again: Distribution::Constant(Duration::from_secs(2)), ..Starts::default() };
        Setting { starts, ..setting(&[(11_000, Do::Dial)]) }
            .fault(5_000, 10_000, kill(&[SERVER]))
            .fault(from, until, fault)
    };
    let idle = || kill(&[]);
    assert_eq!(slow(20_000, 21_000, idle()).run_and_log(), ["11.020s client refused", "12.000s server boot 2 with []"]);
    let undone = ["11.020s client refused", "22.000s server boot 2 with []"];
    assert_eq!(slow(11_500, 20_000, kill(&[SERVER])).run_and_log(), undone);
    assert_eq!(slow(11_500, 20_000, power_loss()).run_and_log(), undone);
    assert_eq!(slow(11_500, 20_000, freeze()).run_and_log(), undone);
    // Of two overlapping restarts, the first one counts.
    assert_eq!(slow(10_500, 11_500, kill(&[SERVER])).run_and_log()[1], "12.000s server boot 2 with []");
}

#[test]
fn a_process_whose_first_start_is_prevented_starts_once_when_the_fault_ends() {
    let boots = |until: u64, fault: Fault| -> Vec<String> {
        let apart = Starts { within: Starts::APART, ..Starts::default() };
        let mut engine = Setting { starts: apart, ..setting(&[]) }.fault(0, until, fault).engine();
        engine.run_until(Time::from_secs(60));
        engine.actors.log.iter().filter(|line| line.contains("server boot")).cloned().collect()
    };
    let own = boots(0, kill(&[]));
    assert!(own.len() == 1 && ("0.001s".."1.000s").contains(&own[0].as_str()), "in the first second: {own:?}");
    for fault in [kill(&[SERVER]), power_loss(), freeze()] {
        assert_eq!(boots(5_000, fault.clone()), ["5.000s server boot 1 with []"]);
        assert_eq!(boots(1, fault), own, "the fault ends before the planned start");
    }
}

#[test]
fn a_restart_ends_an_earlier_pause_of_the_process() {
    let script = [(1_000, Do::Dial), (12_000, Do::Dial)];
    let expected = |reset: &'static str| {
        [reset, "10.000s server boot 2 with []", "12.010s server accepted operator", "12.020s client opened"]
    };
    let log = setting(&script).fault(5_000, 20_000, pause(SERVER)).fault(8_000, 10_000, kill(&[SERVER])).run_and_log();
    assert_after_opening(&log, &expected("8.010s client closed Reset"));
    let log = setting(&script).fault(5_000, 20_000, freeze()).fault(8_000, 10_000, power_loss()).run_and_log();
    assert_after_opening(&log[..5], &expected("10.000s server boot 2 with []")[1..]);
}

#[test]
fn a_kill_on_a_frozen_machine_takes_effect_when_the_machine_resumes() {
    let still = || setting(&[(1_000, Do::Dial)]).fault(5_000, 15_000, freeze());
    let log = still().fault(8_000, 10_000, kill(&[SERVER])).run_and_log();
    assert_after_opening(&log, &["15.000s server boot 2 with []", "15.010s client closed Reset"]);
    let log = still().fault(8_000, 20_000, kill(&[SERVER])).run_and_log();
    assert_after_opening(&log, &["15.010s client closed Reset", "20.000s server boot 2 with []"]);
    // A frozen machine restarts nothing either.
    let log = still().fault(4_000, 10_000, kill(&[SERVER])).run_and_log();
    assert_after_opening(&log, &["4.010s client closed Reset", "15.000s server boot 2 with []"]);
}

#[test]
fn a_reboot_syncs_files_and_resets_connections() {
    let script = [(1_000, Do::Dial), (2_000, Do::Say(1))];
    let restart = reboot(Duration::from_secs(10));
    let log = setting(&script).fault(5_000, None, restart.clone()).run_and_log();
    let expected = [
        "2.010s server request 1",
        "2.020s client answer 1",
        "5.010s client closed Reset",
        "15.000s server boot 2 with [1]",
    ];
    assert_after_opening(&log, &expected);
    // A frozen machine can't shut down in order: it is reset and sends nothing.
    let log = setting(&script).fault(4_000, 60_000, freeze()).fault(5_000, None, restart).run_and_log();
    assert!(!log.contains(&"5.010s client closed Reset".to_owned()), "{log:?}");
}

#[test]
fn a_reset_arrives_with_the_first_retransmission_after_the_return_path_heals() {
    let log = setting(&[(1_000, Do::Dial), (20_000, Do::Say(1))])
        .fault(5_000, 15_000, power_loss())
        .fault(4_000, 30_000, cut(true, SERVER_MACHINE, CLIENT_MACHINE))
        .run_and_log();
    // First sent at 20 s; the retransmission 12.6 s later is the first after 30 s.
    assert_after_opening(&log, &["15.000s server boot 2 with []", "32.610s client closed Reset"]);
}

#[test]
fn shuffled_ties_keep_the_order_within_a_connection() {
    let script: Vec<(u64, Do)> =
        std::iter::once((1_000, Do::Dial)).chain((1..=10).map(|n| (2_000, Do::Say(n)))).collect();
    let mut orders = std::collections::BTreeSet::new();
    for ties in 0..10 {
        let options = Options { shuffle_ties: Some(ties), ..Options::default() };
        let mut engine = Setting { second_client: true, options, ..setting(&script) }.engine();
        engine.run_until(Time::from_secs(10));
        let log = &engine.actors.log;
        for client in ["client", "second"] {
            let got: Vec<&str> =
                log.iter().filter_map(|line| line.strip_prefix(&format!("2.020s {client} answer "))).collect();
            assert_eq!(got, ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10"], "ties {ties}");
        }
        let requests: Vec<&String> = log.iter().filter(|line| line.contains("server request")).collect();
        orders.insert(format!("{requests:?}"));
    }
    assert!(orders.len() > 5, "ten shuffles interleaved the two connections in only {} ways", orders.len());
}

#[test]
fn postponing_a_deadline_causes_no_extra_wake() {
    let script: Vec<(u64, Do)> =
        std::iter::once((1_000, Do::Dial)).chain((2..=20).map(|n| (n * 1_000, Do::Say(n * 2 + 1)))).collect();
    let log = Setting { timer: Timer::Idle(Duration::from_secs(5)), ..setting(&script) }.run_and_log();
    let timers: Vec<&String> = log.iter().filter(|line| line.ends_with("timer")).collect();
    assert_eq!(timers, ["25.010s server timer"]);
}

#[test]
fn moving_a_deadline_forward_leaves_no_stale_wakes() {
    let script: Vec<(u64, Do)> =
        std::iter::once((1_000, Do::Dial)).chain((1..=50).map(|n| (2_000 + n * 100, Do::Say(n * 2 + 1)))).collect();
    let mut engine = Setting { timer: Timer::Sooner, ..setting(&script) }.engine();
    engine.run_until(Time::from_secs(110));
    let looks = engine.actors.looks.get();
    engine.run_until(Time::from_secs(200));
    // One wake per second, and the engine reads the deadline twice for each: when the wake comes
    // and when it arms the next one.
    assert_eq!(engine.actors.looks.get() - looks, 180);
}

#[test]
fn the_stop_of_a_process_names_the_fault_that_killed_it_as_its_cause() {
    let mut engine = setting(&[(1_000, Do::Dial)]).fault(5_000, 8_000, kill(&[SERVER])).engine();
    engine.run_until(Time::from_secs(10));
    let facts = engine.recorder.facts();
    let injected = facts
        .iter()
        .find(|entry| matches!(entry.fact.what, What::FaultInjected { .. }))
        .expect("the fault is recorded");
    let stopped = facts.iter().find(|entry| matches!(entry.fact.what, What::Stopped)).expect("the server stops");
    assert_eq!(stopped.cause, Some(injected.id));
}
