//! Applies an accepted configuration to the workers, the caches and the cluster, and publishes it.

use std::sync::Arc;

use bindproxy_help_desk::api::ModeReport;

use super::{ReloadError, Reloader, unix_now};
use crate::cluster::overview::fingerprints::{ClusterFiles, Fingerprints};
use crate::cluster::start::key_ids;
use crate::config::{Loaded, Material, read_bounded};
use crate::directory_server::endpoint::Target;
use crate::server::coordinate_service_account;
use crate::service_account::ServerChange;
use crate::upstream::check::refresh::Change;
use crate::upstream::targets::Removal;
use crate::upstream::{removed_servers, succession};
use crate::worker::Order;
use crate::worker::settings::{self, Settings};

impl Reloader {
    pub(super) async fn apply(&self, loaded: &Loaded, removal: Removal) -> Result<(), ReloadError> {
        let present = self.settings.load_full();
        let relays = self.relays.prepare(loaded, &self.shared.metrics)?;
        let next = Settings::build(loaded, &self.shared.metrics, Some(&present))?;
        // Keep using the present servers until DNS has listed those of a new upstream.
        let next = next.discovered(&self.shared.dialer).await;
        let removed = succession::hand_over(&present.targets, &next.targets, &self.shared.dialer).await;
        let change =
            ServerChange::new(loaded, next.targets.with_unlisted(), present.targets.service_account.as_deref());
        let next = next.with_targets(next.targets.after_reload(change.service_account(&self.shared.metrics), removal));
        if let Some(service_account) = &next.targets.service_account {
            service_account.follow_servers(next.targets.with_unlisted(), next.targets.preferred());
            self.trial.pass_rejections_to(service_account, &change);
            change.retire_previous(service_account);
        }
        coordinate_service_account(&next, &self.shared);
        let policy = settings::policy(loaded, &self.random_key);
        self.shared.configure_searches(&loaded.config, &policy.keys);
        if present.config.upstreams != loaded.config.upstreams {
            // The new upstreams may be another directory, for which the cached answers are wrong.
            self.shared.searches.flush_all();
        }
        warn_of_lost_key(&self.active.lock().loaded.material, &loaded.material);
        self.shared.gate.set_policy(policy);
        self.shared.gate.cache().shards().set_max_entries(loaded.config.cache.max_entries);
        if let (Some(cluster), Some(config), Some(tls)) =
            (self.shared.gate.cluster(), &loaded.config.cluster, &loaded.material.cluster)
        {
            cluster.rotate(tls.clone(), key_ids(self.shared.gate.cache()), config.coordination);
        }
        self.shared.gate.sprays().configure(&loaded.config);
        self.relays.adopt(relays, &self.shared.metrics);
        self.activate(&next);
        if removal != Removal::WhenReplaced {
            removed_servers::review(&self.shared.dialer.routes, &next.targets, self.shared.clock.now());
            self.shared.order_all(&Order::Sweep);
        }
        self.withdraw_failures_of(&removed);
        let kept: Vec<String> = loaded.config.upstreams.iter().map(|upstream| upstream.name.clone()).collect();
        self.shared.metrics.retain_upstreams(&kept);
        if let Some(log) = &self.log {
            log.set_level(loaded.config.logging.level);
        }
        Ok(())
    }

    /// Gives an upstream the servers that DNS lists now.
    pub(in crate::server) async fn change_endpoints(&self, change: &Change) {
        let _permit = self.change_lock.acquire().await;
        let present = self.settings.load_full();
        if let Some(targets) = change.applied_to(&present.targets) {
            succession::adopt_returned(&present.targets, &targets, &self.shared.dialer).await;
            if let Some(service_account) = &targets.service_account {
                service_account.follow_servers(targets.with_unlisted(), targets.preferred());
            }
            let next = present.with_targets(targets);
            self.activate(&next);
            self.shared.metrics.connections_limit(next.max_clients);
        }
    }

    fn activate(&self, next: &Arc<Settings>) {
        next.targets.activate(&self.shared.dialer.planner);
        self.settings.store(next.clone());
        self.shared.order_all(&Order::UseSettings(next.clone()));
        let is_kept = |server: &str| next.targets.with_unlisted().any(|target| *target.name == *server);
        self.shared.gate.cache().retain_servers(is_kept);
        if let Some(service_account) = &next.targets.service_account {
            service_account.retain_servers(is_kept);
        }
    }

    /// Removes from the negative cache the failures at removed servers that may have lacked the accounts: they have
    /// never authenticated a user, or have not been checked since. This applies only to a reload: DNS omits working
    /// servers all the time, and their failures are real.
    fn withdraw_failures_of(&self, removed: &[Arc<Target>]) {
        let gate = &self.shared.gate;
        for target in removed {
            let addresses = target.state.addresses.all();
            let unjudged = addresses.iter().filter_map(|address| address.take_unjudged_failures());
            for failures in target.state.probation.take_failures().into_iter().chain(unjudged) {
                gate.publish(gate.cache().withdraw_failures(failures, gate.time().now()));
                gate.publish(gate.cache().trust_again(&target.name));
            }
        }
    }

    /// Publishes the active configuration in the status, the metrics and the log.
    pub(super) fn announce(&self, loaded: &Loaded) {
        let hash = loaded.hash.to_string();
        let loaded_at = unix_now();
        self.shared.status.set_mode(ModeReport::of(&loaded.config));
        self.shared.gate.set_shadow_mode(self.settings.load().targets.in_shadow);
        self.shared.gate.set_preview(crate::admin::answers::previews_soft_lockout(&loaded.config));
        self.shared.status.set_config(&hash, loaded_at);
        self.shared.metrics.set_config(&hash, loaded_at);
        self.shared.metrics.cache().capacity.set(i64::from(loaded.config.cache.max_entries));
        self.shared.metrics.connections_limit(self.settings.load().max_clients);
        self.announce_material(loaded);
    }

    pub(super) fn announce_material(&self, loaded: &Loaded) {
        self.admin_token.store(loaded.material.admin_token.clone().map(Arc::new));
        if let Some(cluster) = &loaded.config.cluster {
            let [authorities, certificate] =
                [&cluster.ca_file, &cluster.certificate_file].map(|file| read_bounded(file).unwrap_or_default());
            self.shared.overview.set_fingerprints(Fingerprints::of(loaded, &ClusterFiles { authorities, certificate }));
        }
        let mut roles = Vec::new();
        for certificate in &loaded.material.certificates {
            let role = certificate.role.to_string();
            self.shared.metrics.certificate_not_after(&role, certificate.not_after_unix);
            roles.push(role);
        }
        let mut seen = self.seen.lock();
        for gone in seen.certificate_roles.iter().filter(|role| !roles.contains(role)) {
            self.shared.metrics.certificate_gone(gone);
        }
        seen.certificate_roles = roles;
        for warning in &loaded.warnings {
            tracing::warn!("{warning}");
        }
    }
}

fn warn_of_lost_key(active: &Material, next: &Material) {
    let Some(key) = &active.hash_key else { return };
    if !next.hash_key.iter().chain(&next.previous_hash_key).any(|kept| kept.equals(key)) {
        tracing::warn!(
            "the hashing key was replaced without keeping the previous one, so the cached failures and known-good \
             passwords no longer match; to keep them, save the previous key in cache.previousKeyFile"
        );
    }
}
