//! The user behind a write, for webhooks and admission policies.

use clustersim_objects::Kind;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::user::{AUTHENTICATED, MASTERS, UserInfo};

use super::ApiServer;

impl ApiServer {
    /// Simulated components have their usual names.
    pub(crate) fn requester(&self, number: u64) -> UserInfo {
        let write = &self.writes[&number];
        if let Some(pending) = &write.submitted {
            return pending.user.clone();
        }
        let Some(client) = write.client else { return UserInfo::named("system:apiserver", &[MASTERS]) };
        if let Some(account) = client.account
            && self.config.kinds.rules() >= clustersim_objects::Edition::Third
        {
            return account.user();
        }
        if let Some(user) = self.pod_users.get(&client.conn) {
            return user.user.clone();
        }
        user_of_component(self.peers.get(&client.conn).copied(), || {
            // A kubelet writes only its Node, its Lease and its pods.
            let object = write.object.as_deref().or_else(|| self.seen(number, &write.key));
            let of_pod = object.and_then(|object| object.as_pod()?.node.as_deref());
            if write.key.kind() == Kind::Pod { of_pod.unwrap_or_default() } else { write.key.name() }.to_owned()
        })
    }
}

/// `node` is asked for the name of a kubelet's node.
pub(crate) fn user_of_component(component: Option<Address>, node: impl FnOnce() -> String) -> UserInfo {
    match component {
        Some(Address::Operator | Address::Outside) => UserInfo::administrator(),
        Some(Address::Scheduler(_)) => UserInfo::named("system:kube-scheduler", &[AUTHENTICATED]),
        Some(Address::Autoscaler) => UserInfo::of_account("kube-system", "cluster-autoscaler"),
        Some(Address::Proxy) => UserInfo::of_account("kube-system", "kube-proxy"),
        Some(Address::Kubelet(_)) => {
            UserInfo::named(&format!("system:node:{}", node()), &["system:nodes", AUTHENTICATED])
        }
        _ => UserInfo::named("system:kube-controller-manager", &[AUTHENTICATED]),
    }
}
