//! Describes failures that have bypassed the proxy, and where to look for them.

use super::diagnosis::{Case, Diagnosis};
use super::external_failures::{Counter, ExternalFailures};
use super::failures::Coverage;
use crate::api::{Elsewhere, Place, Product};
use crate::words::{counted, number};

impl Diagnosis<'_> {
    /// Returns the directory's and the proxy's failure counts, if the directory has counted failures that no member
    /// knows of.
    pub fn elsewhere(&self, places: &[Place]) -> Option<Elsewhere> {
        let external = self.external?;
        Some(Elsewhere {
            directory_failures: match external.counter {
                Counter::Exactly(count) | Counter::AtLeast(count) => Some(count),
                Counter::Hidden | Counter::Expired => None,
            },
            known_failures: external.forwarded,
            incomplete: external.gap.map(Coverage::gap),
            places: places.to_vec(),
        })
    }

    /// Returns the steps for tracing failures that the proxy has not seen.
    pub(super) fn steps_elsewhere(&self, places: &[Place]) -> Vec<String> {
        let has_unexplained_lock = matches!(&self.case, Case::Locked(_, cause) if !cause.is_known());
        let mut steps: Vec<String> = self.external.iter().flat_map(|_| places).map(look_at).collect();
        if has_unexplained_lock || (self.external.is_some() && places.is_empty()) {
            steps.push(look_at_log(self.account.product()).to_owned());
        }
        if let Some(coverage) = self.external.and_then(|external| external.gap) {
            steps.push(format!("The failures may still have come through bindproxy: {}.", coverage.gap()));
        }
        steps
    }
}

impl ExternalFailures<'_> {
    /// Returns the directory's and the proxy's failure counts, as a clause.
    pub(super) fn in_words(self) -> Option<String> {
        let count = match self.counter {
            Counter::Exactly(count) => counted(count.into(), "failure"),
            Counter::AtLeast(count) => format!("at least {}", counted(count.into(), "failure")),
            Counter::Hidden => return Some("the directory does not show how many failures it counts".to_owned()),
            Counter::Expired => return None,
        };
        let known = if self.forwarded == 0 { "none".to_owned() } else { number(self.forwarded) };
        Some(format!("the directory counts {count}, and bindproxy knows of {known}"))
    }
}

fn look_at(Place { name, hint }: &Place) -> String {
    match hint {
        Some(hint) => format!("Check {name}: {hint}"),
        None => format!("Check {name}."),
    }
}

fn look_at_log(product: Option<Product>) -> &'static str {
    match product {
        Some(Product::ActiveDirectory) => {
            "Look in the Security log of the domain controllers. Events 4771 (Kerberos) and 4776 (NTLM) name the \
             source of each failure. After a lockout, event 4740 on the PDC emulator names the calling computer."
        }
        Some(Product::Samba) => {
            "Look in Samba's log (log level auth_audit:2) for the account and \"NT_STATUS_WRONG_PASSWORD\". That line \
             names the \"remote host\"."
        }
        Some(Product::OpenLdap) => {
            "Look in slapd's log (loglevel stats) for a BIND of the account that gets \"RESULT tag=97 err=49\". The line \
             \"ACCEPT from\" with the same conn number has the address."
        }
        Some(Product::DirectoryServer389) => {
            "Look in the directory's access log for a BIND of the account that gets \"RESULT err=49\". The line \
             \"connection from\" with the same conn number has the address."
        }
        Some(Product::FreeIpa) => {
            "Look in krb5kdc.log for the account and \"PREAUTH_FAILED\", and in the directory's access log for a BIND of \
             the account that gets \"RESULT err=49\". Both logs have the address."
        }
        Some(Product::OpenDj) => {
            "Look in the access log of each server for a BIND of the account that gets result 49. The CONNECT with the \
             same connection number has the address."
        }
        None => "Look for the failures in the directory's log.",
    }
}
