//! Renames a port of the Service without an interruption.
//!
//! kube-proxy finds the endpoints of a port by its name, and the EndpointSlices are updated slightly later than the
//! Service. In between, kube-proxy has no endpoints and rejects clients until its next update, a second later. So the
//! new name is first given to a spare port for a few seconds, which adds the name to the slices.

use k8s_openapi::api::core::v1::{Service, ServicePort};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;

/// The annotation that records since when a Service has temporary spare ports, which it gets while a port is renamed.
const RENAMING_SINCE_ANNOTATION: &str = "bindproxy.io/renaming-since";
const OVERLAP: SignedDuration = SignedDuration::from_secs(5);

pub(super) fn overlap_port_names(service: &mut Service, existing: &Service, now: Timestamp) {
    // Some clouds replace their forwarding rule whenever the ports change, which interrupts for much longer.
    if service.spec.as_ref().is_some_and(|spec| spec.type_.as_deref() == Some("LoadBalancer")) {
        return;
    }
    let Some(wanted) = service.spec.as_mut().and_then(|spec| spec.ports.as_mut()) else { return };
    let present = existing.spec.iter().flat_map(|spec| &spec.ports).flatten();
    let mut ports: Vec<_> = present.map(|port| ServicePort { node_port: None, ..port.clone() }).collect();
    let since = match existing.annotations().get(RENAMING_SINCE_ANNOTATION).and_then(|since| since.parse().ok()) {
        Some(since) if now.duration_since(since).abs() < OVERLAP => since,
        Some(_) => return,
        None => {
            let count = ports.len();
            wanted.iter().for_each(|wanted| add_spare(&mut ports, wanted));
            if ports.len() == count {
                return;
            }
            now
        }
    };
    *wanted = ports;
    service.annotations_mut().insert(RENAMING_SINCE_ANNOTATION.to_owned(), since.to_string());
}

fn add_spare(ports: &mut Vec<ServicePort>, wanted: &ServicePort) {
    let spare = (1..=i32::from(u16::MAX)).rfind(|number| ports.iter().all(|port| port.port != *number));
    if ports.iter().all(|port| port.name != wanted.name)
        && let Some(spare) = spare
        && let Some(old) = ports.iter_mut().find(|port| port.port == wanted.port)
    {
        old.target_port.clone_from(&wanted.target_port);
        ports.push(ServicePort { port: spare, ..wanted.clone() });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_load_balancer_service_gets_no_temporary_spare_port_when_a_port_is_renamed() {
        for (kind, numbers) in [("ClusterIP", &[389, 65_535][..]), ("LoadBalancer", &[389])] {
            let with_port = |name: &str| -> Service {
                serde_json::from_value(json!({"spec": {"type": kind, "ports": [{"name": name, "port": 389}]}})).unwrap()
            };
            let mut service = with_port("new");
            overlap_port_names(&mut service, &with_port("old"), Timestamp::UNIX_EPOCH);
            let ports = service.spec.unwrap().ports.unwrap();
            assert_eq!(ports.iter().map(|port| port.port).collect::<Vec<_>>(), numbers, "{kind}");
        }
    }
}
