//! The kinds of directories whose accounts can be read, and predicates for the ways in which they differ.
//!
//! Use a predicate from this file, or write an exhaustive `match`. A direct comparison would silently take its other
//! branch for a new kind, so `make check` rejects it.

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident,)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Kind {
            $($(#[$doc])* $name,)+
        }

        impl Kind {
            pub const ALL: &[Self] = &[$(Self::$name),+];
        }
    };
}

kinds! {
    /// OpenLDAP with the ppolicy overlay.
    OpenLdap,
    DirectoryServer389,
    /// 389 Directory Server with the plugins of FreeIPA, which count and lock in the attributes of Kerberos.
    FreeIpa,
    /// Active Directory and Samba.
    ActiveDirectory,
    OpenDj,
}

impl Kind {
    /// Returns true if a new password leaves the failure counter as it is.
    pub(crate) fn keeps_failures_after_change(self) -> bool {
        match self {
            Self::ActiveDirectory | Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::OpenDj => false,
        }
    }

    /// Returns true if two changes of a password within one second may show as one. OpenDJ writes milliseconds, but its
    /// clock moves in steps of 200.
    pub(crate) fn dates_changes_by_the_second(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => true,
            Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the former password goes on working for a while after a change. Its failures are then not
    /// counted either, provided that the domain keeps a password history.
    pub(crate) fn spares_former_password(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if a correct password with a name that the directory does not accept, such as one from a foreign
    /// domain, is rejected like an incorrect password.
    pub(crate) fn refuses_names_like_passwords(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if the failures at all servers add up, but each shows only its own, as with `badPwdCount`.
    pub fn counts_per_server(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if soft lockout sends all attempts for an account to one server, because failures at different
    /// servers add up but may not be visible at each of them.
    ///
    /// Two OpenDJ servers whose replication has stalled would each accept three guesses, and lock the account with six
    /// failures once they catch up.
    pub fn pins_accounts(self) -> bool {
        match self {
            Self::ActiveDirectory | Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if a plugin counts a failure a moment after the answer.
    pub(crate) fn counts_after_answering(self) -> bool {
        match self {
            Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::OpenLdap | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if the server counts a failure before it responds, so a failure that is not visible right afterward
    /// was not counted. Other directories count a moment later, or at their provider.
    pub(crate) fn counts_before_answering(self) -> bool {
        match self {
            Self::ActiveDirectory | Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if an entry has the time of each failure, and loses them all at an unlock.
    pub(crate) fn lists_failures(self) -> bool {
        match self {
            Self::OpenLdap | Self::OpenDj => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a server may be a consumer, which shows a failure only after the provider has replicated it
    /// back.
    pub(crate) fn may_count_at_provider(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if a locked or disabled account gets the same response as an incorrect password.
    pub(crate) fn hides_locks(self) -> bool {
        match self {
            Self::OpenLdap | Self::OpenDj => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an account that has been idle for too long is answered as locked, although its entry shows no lock.
    pub(crate) fn locks_idle_accounts(self) -> bool {
        match self {
            Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a disabled or expired account gets the same answer for every password, and incorrect passwords
    /// count as failures.
    pub(crate) fn counts_while_locked_or_disabled(self) -> bool {
        match self {
            Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the password of a disabled or expired account is neither checked nor counted.
    pub(crate) fn ignores_passwords_while_locked_or_disabled(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::OpenDj | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the end of a lockout stays in the entry after a reset, so that only the threshold tells whether
    /// the account is locked.
    pub(crate) fn keeps_end_of_lockout(self) -> bool {
        match self {
            Self::DirectoryServer389 => true,
            Self::OpenLdap | Self::OpenDj | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an outage of a password backend, such as saslauthd, looks like an incorrect password.
    pub(crate) fn hides_backend_outages(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::OpenDj => true,
            Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a reset can remove the time of the last change, as "must change at next logon" sets `pwdLastSet`
    /// to 0.
    pub(crate) fn may_clear_change_time(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::OpenDj | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if the password can change without a change timestamp in the entry: in the service behind `{SASL}`
    /// with OpenLDAP, or through an import with OpenDJ.
    pub(crate) fn may_change_without_a_date(self) -> bool {
        match self {
            Self::OpenLdap | Self::OpenDj => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an account can pass its binds on to another directory, and then shows no state regardless of the
    /// service account's permissions.
    pub fn passes_binds_through(self) -> bool {
        match self {
            Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a client may bind with a name that is not a DN, as in `CORP\alice`.
    pub(crate) fn takes_login_names(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if computers have accounts, whose class is derived from `person`.
    pub(crate) fn has_computer_accounts(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if each account has a second DN below `cn=compat`.
    pub(crate) fn has_compat_tree(self) -> bool {
        match self {
            Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if only Kerberos principals are locked, and applications have other accounts, below `cn=sysaccounts`.
    pub fn has_system_accounts(self) -> bool {
        match self {
            Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if any naming context may hold accounts. Other directories keep only internal data outside the
    /// default naming context.
    pub(crate) fn has_independent_suffixes(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::OpenDj => true,
            Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a class of service gives the accounts of a subtree their policy.
    pub(crate) fn has_subtree_policies(self) -> bool {
        match self {
            Self::DirectoryServer389 => true,
            Self::OpenLdap | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if ports 3268 and 3269 serve a partial copy without the state of accounts.
    pub fn has_global_catalog(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => false,
        }
    }

    /// Returns true if an entry can show the time of its last password change, although another service now checks its
    /// password.
    pub fn may_hide_pass_through(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if the proxy may mistake another policy for the default policy, without any sign of the error.
    pub fn may_hide_default_policy(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if each database has an administrator whose DN is within its suffix, but needs no entry.
    pub(crate) fn has_root_dn_per_database(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if a filter can tell an absent attribute from a hidden one (see [`super::visible_entry`]).
    pub fn can_prove_absence(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => true,
            Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a server that rejects the service account, while another server accepts it, is treated as an
    /// empty replica.
    pub fn hides_missing_accounts(self) -> bool {
        match self {
            Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => true,
            Self::OpenLdap | Self::ActiveDirectory => false,
        }
    }
}
