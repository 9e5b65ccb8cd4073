//! Finds the calls that a NetworkPolicy forbids at the end of a run. A policy does not end the
//! connections that are open, so no request may have failed yet.

use clustersim_base::Time;
use clustersim_protocol::wire::blockage::Blockage;

use super::{Progress, Sender};
use crate::engine::record::DeniedCall;
use crate::engine::record::recorder::Recorder;
use crate::engine::run::observer::Observer;
use crate::host::sim::SimHost;

impl SimHost {
    /// Lets each client try one new connection, without an effect on the run.
    pub(in crate::host::sim) fn denied_calls(
        &self,
        now: Time,
        observer: &Observer,
        recorder: &Recorder,
    ) -> Vec<DeniedCall> {
        if self.way.objects.policies.is_empty() {
            return Vec::new();
        }
        let (denied, _) = self.inquire((now, 0), None, &|inquiry| {
            let mut denied: Vec<DeniedCall> = Vec::new();
            let of_traffic = self.clients.of_traffic.iter().filter(|client| client.keeps_connections);
            for client in of_traffic.chain(self.clients.of_pods.iter().flatten()) {
                let from = Sender { machine: client.machine, pod: client.pod, is_external: false };
                let Err(stop) = inquiry.walk.go(from, &client.to, &mut Progress::default()) else { continue };
                let Some(blockage) = stop.blockage().filter(|it| is_denial(it)).cloned() else { continue };
                let pod = client.pod.and_then(|ip| inquiry.walk.pod_at(client.machine, ip)).map(|pod| pod.key());
                let caller = pod.as_ref().map(|pod| observer.workload_of_pod(pod).unwrap_or(pod).clone());
                let host = client.to.host.clone();
                if !denied.iter().any(|known| known.caller == caller && known.host == host) {
                    let is_optional = client.caller.as_ref().is_some_and(|it| it.call.is_optional);
                    denied.push(DeniedCall {
                        caller,
                        host,
                        is_optional,
                        blockage,
                        cause: recorder.resolve(stop.cause),
                    });
                }
            }
            denied
        });
        denied
    }
}

fn is_denial(blockage: &Blockage) -> bool {
    if let Blockage::Lookup { why, .. } = blockage {
        return why.blockage().is_some_and(is_denial);
    }
    matches!(blockage, Blockage::Denied { .. })
}
