//! Programs that people really put in front of a directory, with the proxy in between and OpenLDAP
//! behind it.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking with a message")]

mod anonymous_sssd;
mod apache;
mod attempt;
mod dovecot;
mod failover;
mod familiar;
mod freeradius;
mod freeradius_file;
mod haproxy;
mod jndi;
mod ldap_utils;
mod listings;
mod migration;
mod net_ldap;
mod nslcd;
mod page;
mod password_caches;
mod postfix;
mod postgresql;
mod python;
mod reconnects;
mod second_proxy;
mod slow_directory;
mod sssd;
mod sssd_outages;
