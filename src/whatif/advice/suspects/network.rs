//! The signs in failed requests and calls.

use clustersim_analysis::model::path_name;
use clustersim_objects::images::Rejection;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::hindrance::Hindrance;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::record::Record;
use serde_json::json;

use super::{Sign, Suspects};

impl Suspects {
    pub(super) fn read_requests(&mut self, record: &Record) {
        for entry in &record.facts {
            if let What::Hindered { by: Hindrance::Needs(call), .. } = &entry.fact.what {
                self.read_call(call);
            } else if let Some(setback) = entry.fact.setback() {
                self.read_setback(setback);
            }
        }
    }

    fn read_call(&mut self, call: &FailedCall) {
        self.note(Sign::Call);
        self.callees.extend(call.hops.iter().filter_map(|hop| hop.callee.service().cloned()));
        self.read_setback(&call.setback);
    }

    fn read_setback(&mut self, setback: &Setback) {
        if let Some(call) = setback.call() {
            self.read_call(call);
        } else if let Some(blockage) = setback.blockage() {
            self.read_blockage(blockage);
        } else if matches!(setback, Setback::QueueFull | Setback::TooManyCalls) {
            self.note(Sign::Overload);
        }
    }

    fn read_blockage(&mut self, blockage: &Blockage) {
        match blockage {
            Blockage::Lookup { service, why } => {
                self.note(Sign::Dns);
                self.callees.insert(service.clone());
                self.read_setback(why);
            }
            Blockage::UnknownName { .. } | Blockage::Lost | Blockage::WithoutApi => self.note(Sign::Dns),
            Blockage::Denied { policies, is_egress, port, protocol } => {
                self.note(Sign::Denied);
                self.objects.extend(policies.iter().map(|policy| (policy.clone(), 3)));
                self.values.entry("deniedPort").or_insert(json!({ "port": port, "protocol": protocol }));
                self.values.entry("deniedEgress").or_insert(json!(is_egress));
            }
            Blockage::NoLocalEndpoint { service, lag: Some(_) }
            | Blockage::StaleTarget { service, .. }
            | Blockage::NoTarget { service } => {
                self.note(Sign::Balancer);
                self.values.entry("balanced").or_insert(path_name(service).into());
            }
            Blockage::OldRules { .. } => self.note(Sign::Balancer),
            Blockage::TableFull { .. } | Blockage::NoLocalPort { .. } => self.note(Sign::Connections),
            Blockage::Rejected { why, .. } => {
                if let Rejection::Closed { listening, .. } = why
                    && let Some(port) = listening.first()
                {
                    self.values.insert("declaredPort", json!(port));
                }
            }
            Blockage::ClosedPort { declared, .. } => _ = self.values.insert("declaredPort", json!(declared.first())),
            Blockage::NoLocalEndpoint { lag: None, .. }
            | Blockage::NoSuchPort { .. }
            | Blockage::NoRoute { .. }
            | Blockage::NoBackend { .. } => {}
        }
    }
}
