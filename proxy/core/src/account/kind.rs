//! The kinds of directories whose accounts can be read.

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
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

    /// Returns true if an entry has the time of each failure, and loses them all at an unlock. A consumer has them only
    /// once they have come back from its provider.
    pub(crate) fn lists_failures(self) -> bool {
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
}
