//! The operator: runs a set of proxies for each BindProxy.
//!
//! ```text
//! settings → run → leader → controller (watches) → reconcile
//!                                                   dereference → validate → build → apply → observe → status
//! ```
//!
//! [`crd`] defines the custom resource; [`reconcile`] has the steps.
//!
//! `reconcile/validate/configuration.rs` converts the sections of the spec that have their own types in `crd/`, because
//! they refer to Secrets, describe pods, or have other fields or defaults than the configuration file.
//!
//! # Sidecars
//!
//! Each step that depends on the kind of workload matches exhaustively on `Mode` (`crd/sidecar.rs`).
//!
//! * `sidecar_pod.rs` reduces each labeled pod to its sidecar before it is cached. `sidecar_pod/files.rs` lists the
//!   Secrets and ConfigMaps that a sidecar mounts, which the configuration's hash does not cover.
//! * `reconcile/validate/sidecar.rs` rejects the fields that do not apply.
//! * `reconcile/build/sidecar.rs` derives the sidecar from the StatefulSet's container, and `reconcile/build/member.rs`
//!   builds the operator's member from the sidecar.
//! * `reconcile/revisions/sidecars.rs` and `reconcile/revisions/saved_patches.rs` provide the ConfigMaps that pods may
//!   still mount.
//! * `reconcile/observe/sidecars.rs` finds missing, outdated, and misplaced sidecars, and limits how many pods are
//!   queried. `reconcile/status/sidecars.rs` names those pods.

mod client;
mod clock;
mod controller;
pub mod crd;
mod http;
pub mod identity;
pub mod kinds;
mod leader;
mod metrics;
mod names;
pub mod owned;
pub mod reconcile;
pub mod rights;
pub mod run;
pub mod settings;
pub mod sidecar_pod;
