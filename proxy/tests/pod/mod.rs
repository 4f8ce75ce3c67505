//! What a pod needs: a process that tells how it is, that is told who it is, that takes over what the kubelet
//! swaps, and that goes in order.

mod descriptors;
mod drain;
mod fixture;
mod mounts;
mod overrides;
mod probe;
mod statusz;
mod termination_log;
