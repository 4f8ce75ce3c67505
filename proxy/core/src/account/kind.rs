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
}

impl Kind {
    /// Returns true if a new password leaves the failure counter as it is.
    pub(crate) fn keeps_failures_after_change(self) -> bool {
        match self {
            Self::ActiveDirectory | Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 => false,
        }
    }

    /// Returns true if two changes of a password within one second show as one.
    pub(crate) fn dates_changes_by_the_second(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the former password goes on working for a while after a change. Its failures are then not
    /// counted either, provided that the domain keeps a password history.
    pub(crate) fn spares_former_password(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if a right password under a name that the directory does not take is refused like a wrong one, as with
    /// a foreign domain.
    pub(crate) fn refuses_names_like_passwords(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if the failures at all servers add up, but each shows only its own, as with `badPwdCount`.
    pub fn counts_per_server(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if a plugin counts a failure a moment after the answer.
    pub(crate) fn counts_after_answering(self) -> bool {
        match self {
            Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::OpenLdap | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an entry has the time of each failure, and loses them all at an unlock.
    pub(crate) fn lists_failures(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a server may be a consumer, which has a failure only once it has come back from the provider.
    pub(crate) fn may_count_at_provider(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a locked or barred account gets the answer to a wrong password.
    pub(crate) fn hides_locks(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if an entry that shows no change may leave its password to another service, as with `{SASL}`.
    pub(crate) fn may_use_pass_through(self) -> bool {
        match self {
            Self::OpenLdap => true,
            Self::DirectoryServer389 | Self::FreeIpa | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a client may bind with a name that is no DN, as in `CORP\alice`.
    pub(crate) fn takes_login_names(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if computers have accounts, whose class is derived from `person`.
    pub(crate) fn has_computer_accounts(self) -> bool {
        match self {
            Self::ActiveDirectory => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => false,
        }
    }

    /// Returns true if each account has a second DN below `cn=compat`.
    pub(crate) fn has_compat_tree(self) -> bool {
        match self {
            Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if only Kerberos principals are locked, and applications have other accounts, below `cn=sysaccounts`.
    pub fn has_system_accounts(self) -> bool {
        match self {
            Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 | Self::ActiveDirectory => false,
        }
    }

    /// Returns true if a filter can tell an absent attribute from a hidden one (see [`super::visible_entry`]).
    pub fn can_prove_absence(self) -> bool {
        match self {
            Self::OpenLdap | Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::ActiveDirectory => false,
        }
    }

    /// Returns true if the answer to a bind never tells a missing account from a wrong password, and a new replica may
    /// lack the account.
    pub fn hides_missing_accounts(self) -> bool {
        match self {
            Self::DirectoryServer389 | Self::FreeIpa => true,
            Self::OpenLdap | Self::ActiveDirectory => false,
        }
    }
}
