//! The inviting host's own entry in `cluster.discovery.static`.

use super::error::ClusterError;
use super::site::Site;
use super::{addresses, yaml_edit};
use crate::config::HostPort;

fn position(site: &Site, member: &HostPort) -> Option<usize> {
    addresses::listed(site.config.cluster.as_ref()?).iter().position(|it| addresses::is_same_member(it, member))
}

pub(super) fn is_listed(site: &Site, own: &HostPort) -> bool {
    position(site, own).is_some()
}

/// Replaces this host's default name, which an earlier `invite` has listed in `cluster.discovery.static`, unless the
/// proxy is already running with it. Returns what to tell the user.
pub(super) async fn correct(site: &mut Site, own: &HostPort, invited: &HostPort) -> Result<String, ClusterError> {
    let default = HostPort { host: addresses::own_name(&invited.host).await, port: own.port };
    let mut expected = site.config.clone();
    let idle = expected.cluster.as_mut().filter(|cluster| !addresses::is_in_use(cluster.address));
    let entries = idle.and_then(|cluster| cluster.discovery.addresses.as_mut());
    let Some((index, entries)) = position(site, &default).zip(entries) else {
        return Ok(format!(
            "warning: --advertise has not changed the existing cluster section; to list {own}, edit cluster.discovery \
             on each member, and restart one after the other"
        ));
    };
    entries[index] = own.to_string();
    let field = format!("cluster.discovery.static[{index}]");
    let file = site.main.path.display().to_string();
    site.edit(expected, |text| yaml_edit::replace(text, &field, &own.to_string())).map_err(|error| {
        ClusterError::Failed(format!(
            "{file} cannot be edited safely: {error}. It is unchanged. Set {field} to \"{own}\", and run this command \
             again."
        ))
    })?;
    Ok(format!("Replaced {default} with {own} in {file}."))
}

/// Returns a warning if other members may be unable to reach this host by its listed name.
pub(super) async fn doubt(site: &Site, own: &HostPort, is_default: bool) -> Option<String> {
    position(site, own)?;
    let found = addresses::resolve(&own.host).await;
    let doubt = if found.is_empty() {
        "does not resolve"
    } else if is_default && addresses::is_only_loopback(&found) {
        "resolves only to a loopback address"
    } else {
        return None;
    };
    Some(format!(
        "warning: this host's name {} {doubt} here; if the new host cannot reach this one by that name, repeat the \
         invitation with --advertise NAME before you restart the proxy",
        own.host
    ))
}
