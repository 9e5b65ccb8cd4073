//! The actors around a control plane: kube-proxy ([`proxy`]), the person who types kubectl and
//! etcdctl commands ([`operator`]), the clients of Services and etcd ([`traffic`]), the clients of
//! the API in pods ([`pod_client`]), and the real clients of a served run ([`outside`]).
//! [`network`] reads policies, routes, names and ports.

pub mod event_writer;
pub mod network;
pub mod operator;
pub mod outside;
pub mod pod_client;
pub mod proxy;
pub mod traffic;
