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
    #[must_use]
    pub(crate) fn keeps_failures_after_change(self) -> bool {
        match self {
            Self::ActiveDirectory | Self::FreeIpa => true,
            Self::OpenLdap | Self::DirectoryServer389 => false,
        }
    }
}
