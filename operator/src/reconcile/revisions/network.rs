//! Keeps pods with other listeners or servers than the wanted ones connected until they are replaced.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{ContainerPort, Pod, Service, ServicePort};
use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicyPort};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::owned::Ours;
use crate::reconcile::build::{CONTAINER, OWN_PORT_NAMES};
use crate::reconcile::pod_facts::has_condition;
use crate::reconcile::validated::ListenerPort;

/// Keeps old pods in the Service while a change of the listeners is rolled out.
///
/// The Service targets ports by name, and a pod is an endpoint only of the ports that it has. If the user renames the
/// listener `ldap` to `clear`, no old pod has a port of that name, and clients would have no endpoint until a new pod
/// is ready. So the Service targets the number meanwhile. If the number changes too, the old pods have none of the
/// wanted ports, and the Service keeps their old port until they are replaced.
pub(super) fn keep_endpoints(service: &mut Service, wanted: &[ListenerPort], ours: &Ours) {
    let Some(ports) = service.spec.as_mut().and_then(|spec| spec.ports.as_mut()) else { return };
    for (port, wanted) in ports.iter_mut().zip(wanted) {
        let number = IntOrString::Int(wanted.container);
        let is_renamed =
            |pod: &Pod| listener(pod, &number).is_some_and(|port| port.name.as_ref() != Some(&wanted.name));
        // Targeting a port by number makes every ready pod an endpoint, even a pod that does not listen on that port.
        let would_refuse = |pod: &Pod| has_condition(pod, "Ready") && listener(pod, &number).is_none();
        if ours.pods.iter().any(|pod| is_renamed(pod)) && !ours.pods.iter().any(|pod| would_refuse(pod)) {
            port.target_port = Some(number);
        }
    }
    let stranded: Vec<_> =
        ours.pods.iter().filter(|pod| ports.iter().all(|port| target_of(pod, port).is_none())).collect();
    let existing = ours.client_service.iter().flat_map(|service| &service.spec).flat_map(|spec| &spec.ports).flatten();
    for old in existing {
        if ports.iter().all(|port| port.port != old.port && port.name != old.name)
            && let Some(name) = stranded.iter().find_map(|pod| target_of(pod, old)?.name.clone())
        {
            ports.push(ServicePort { target_port: Some(IntOrString::String(name)), node_port: None, ..old.clone() });
        }
    }
}

/// Adds the listeners of the existing pods to the rule for clients.
pub(super) fn admit_clients(policy: &mut NetworkPolicy, wanted: &[ListenerPort], ours: &Ours) {
    let tcp = |number| NetworkPolicyPort {
        protocol: Some("TCP".to_owned()),
        port: Some(IntOrString::Int(number)),
        end_port: None,
    };
    let numbers: BTreeSet<i32> =
        ours.pods.iter().flat_map(|pod| listeners(pod)).map(|port| port.container_port).collect();
    let rules = policy.spec.iter_mut().flat_map(|spec| &mut spec.ingress).flatten();
    for ports in rules.flat_map(|rule| &mut rule.ports) {
        if wanted.iter().any(|wanted| ports.contains(&tcp(wanted.container))) {
            let more: Vec<_> = numbers.iter().copied().map(tcp).filter(|port| !ports.contains(port)).collect();
            ports.extend(more);
        }
    }
}

/// Keeps the existing rules for outgoing connections beside the wanted ones.
pub(super) fn keep_egress(policy: &mut NetworkPolicy, ours: &Ours) {
    let Some(rules) = policy.spec.as_mut().and_then(|spec| spec.egress.as_mut()) else { return };
    for old in ours.network_policy.iter().flat_map(|policy| &policy.spec).flat_map(|spec| &spec.egress).flatten() {
        if !rules.contains(old) {
            rules.push(old.clone());
        }
    }
}

fn target_of<'a>(pod: &'a Pod, port: &ServicePort) -> Option<&'a ContainerPort> {
    listener(pod, port.target_port.as_ref()?)
}

fn listener<'a>(pod: &'a Pod, target: &IntOrString) -> Option<&'a ContainerPort> {
    listeners(pod).find(|port| match target {
        IntOrString::Int(number) => port.container_port == *number,
        IntOrString::String(name) => port.name.as_ref() == Some(name),
    })
}

fn listeners(pod: &Pod) -> impl Iterator<Item = &ContainerPort> {
    let containers = pod.spec.iter().flat_map(|pod| &pod.containers).filter(|container| container.name == CONTAINER);
    let ports = containers.flat_map(|container| &container.ports).flatten();
    ports.filter(|port| port.name.as_deref().is_some_and(|name| !OWN_PORT_NAMES.contains(&name)))
}
