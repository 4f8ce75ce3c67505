//! The ports of the Service and of the pods.

use crate::crd::BindProxySpec;
use crate::reconcile::outcome::{Refusal, RefusalReason};
use crate::reconcile::validated::{ADMIN_PORT, ListenerPort, STATUS_PORT};

/// Lower ports need privileges in some clusters.
const FIRST_UNPRIVILEGED_PORT: i32 = 1024;
/// The offset that is added to any other privileged port to get its container port.
const PRIVILEGED_PORT_OFFSET: i32 = 10_000;

/// Returns the port inside the pod for a port of the Service.
pub fn container_port(service: i32) -> i32 {
    match service {
        389 => 3389,
        636 => 3636,
        low if low < FIRST_UNPRIVILEGED_PORT => low + PRIVILEGED_PORT_OFFSET,
        other => other,
    }
}

pub(super) fn ports(spec: &BindProxySpec) -> Result<Vec<ListenerPort>, Refusal> {
    let mut ports: Vec<ListenerPort> = Vec::new();
    for listener in &spec.effective_listeners() {
        let container = container_port(listener.port);
        let taken_by = ports
            .iter()
            .find(|other| other.container == container)
            .map(|other| format!("listener {} (port {})", other.name, other.service))
            .or_else(|| (container == ADMIN_PORT).then(|| "health and metrics".to_owned()))
            .or_else(|| (spec.status_page.enabled && container == STATUS_PORT).then(|| "statusPage".to_owned()))
            .or_else(|| (container == spec.cluster.port).then(|| "cluster.port".to_owned()));
        if let Some(other) = taken_by {
            return Err(Refusal {
                reason: RefusalReason::InvalidSpec,
                message: format!(
                    "listeners[{}].port {} is port {container} inside the pod, which {other} uses; choose another port",
                    listener.name, listener.port
                ),
            });
        }
        ports.push(ListenerPort { name: listener.name.clone(), service: listener.port, container });
    }
    Ok(ports)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn privileged_service_ports_map_to_unprivileged_container_ports() {
        assert_eq!([389, 636, 390, 1024, 3389].map(container_port), [3389, 3636, 10_390, 1024, 3389]);
    }
}
