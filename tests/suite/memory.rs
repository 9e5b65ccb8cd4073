//! The estimate of a run's memory agrees with measured peaks.

use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::memory::estimate;

use crate::runs;

fn of(clients: &str) -> u64 {
    of_with_faults(clients, "")
}

fn of_with_faults(clients: &str, faults: &str) -> u64 {
    let text = format!(
        r#"{{"version": 1, "name": "e", "duration": "20s", "etcdClients": [{clients}], "faults": [{faults}], "cluster":
               {{"controlPlane": {{"apiServers": 0, "controllerManagers": 0, "schedulers": 0}}}}}}"#
    );
    let source = Source { file: "e.json".to_owned(), text: text.into_bytes(), folder: None };
    estimate(&runs::load_source(&source, &[]).plan) >> 20
}

#[test]
fn the_estimate_for_clients_of_etcd_is_right_within_a_factor_of_two() {
    // (number of clients, measured peak memory in MiB)
    for (clients, measured) in [
        (r#"{"count": 100, "rate": "100/s", "keys": 1000}"#, 194),
        (r#"{"count": 100, "rate": "100/s", "keys": 1000, "record": false}"#, 80),
        (r#"{"count": 10000, "rate": "0.001/s"}"#, 79),
        (r#"{"count": 100, "rate": "100/s", "keys": 1000, "valueSize": 10000}"#, 930),
    ] {
        let estimated = of(clients);
        assert!((measured / 2..=measured * 2).contains(&estimated), "{clients}: {estimated} of {measured} MiB");
    }
}

#[test]
fn watching_clients_need_more_memory_when_there_are_faults() {
    let pause = r#"{"at": "5s", "for": "3s", "pause": ["etcd-leader"]}"#;
    for (count, measured) in [(500, 159), (1000, 556)] {
        let clients = format!(r#"{{"count": {count}, "rate": "5/s", "keys": 10, "watch": true}}"#);
        let estimated = of_with_faults(&clients, pause);
        assert!((measured / 2..=measured * 2).contains(&estimated), "{count}: {estimated} of {measured} MiB");
        assert!(of(&clients) < estimated);
    }
}
