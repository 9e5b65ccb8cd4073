//! The actors around a control plane: kube-proxy ([`proxy`]), the person who types kubectl and
//! etcdctl commands ([`operator`]), and the clients of Services and etcd ([`traffic`]).

pub mod operator;
pub mod proxy;
pub mod traffic;
