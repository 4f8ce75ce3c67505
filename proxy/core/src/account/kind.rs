//! The kinds of directories whose accounts can be read, and the questions in which they differ.
//!
//! Ask a question of this file, or write an exhaustive `match`. A comparison would silently take its other branch for a
//! new kind, so `make check` refuses it.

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

    /// Returns true if a right password under a name that the directory does not take is refused like a wrong one, as with
    /// a foreign domain.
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

    /// Returns true if the soft lockout sends all attempts of an account to one server, because those at others add up
    /// with them and may not show there.
    ///
    /// Two servers of OpenDJ whose replication stands still would each take three guesses, and lock Alice's account at
    /// six once they have caught up.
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

    /// Returns true if a failure that the answering server does not show right afterwards was not counted. Others count
    /// a moment later, or at their provider.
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

    /// Returns true if a server may be a consumer, which has a failure only once it has come back from the provider.
    pub(crate) fn may_count_at_provider(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if a locked or barred account gets the answer to a wrong password.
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

    /// Returns true if a disabled or expired account gets the same answer for every password, and the wrong ones count.
    pub(crate) fn counts_while_barred(self) -> bool {
        match self {
            Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the password of a disabled or expired account is neither checked nor counted.
    pub(crate) fn ignores_passwords_while_barred(self) -> bool {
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

    /// Returns true if an entry that shows no change may get another password all the same: from the service behind
    /// `{SASL}` at OpenLDAP, or by an import at OpenDJ.
    pub(crate) fn may_change_without_a_date(self) -> bool {
        match self {
            Self::OpenLdap | Self::OpenDj => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an account can pass its binds on to another directory, and then shows no state whatever the reader
    /// account may read.
    pub fn passes_binds_through(self) -> bool {
        match self {
            Self::OpenDj => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a client may bind with a name that is no DN, as in `CORP\alice`.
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

    /// Returns true if any naming context may hold accounts. The others keep only their own data beside the default one.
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

    /// Returns true if an entry can date its last password change, although another service now checks its password.
    pub fn may_hide_pass_through(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory | Self::OpenDj => false,
        }
    }

    /// Returns true if the service account may take another policy for the default one, without any sign of that.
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

    /// Returns true if a server that refuses the reader account, while another accepts it, is taken for an empty replica.
    pub fn hides_missing_accounts(self) -> bool {
        match self {
            Self::DirectoryServer389 | Self::FreeIpa | Self::OpenDj => true,
            Self::OpenLdap | Self::ActiveDirectory => false,
        }
    }
}
