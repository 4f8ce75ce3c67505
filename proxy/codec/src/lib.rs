//! Reads and writes LDAP messages (RFC 4511 sections 4 and 5.1), without sockets or clocks.
//!
//! A forwarded message only needs its length, message ID and operation tag ([`frame`]). Borrowing parsers read the
//! operations that matter to the cache: [`bind_request`], [`extended`], [`modify`] and [`result`]. A forwarded
//! [`bind`] keeps its bytes together with what was read from them. [`multiplex`] lets several clients use one connection.
//! [`build`] writes the proxy's own messages, and
//! [`edit`] changes the controls of a forwarded one.
//!
//! Never decode and re-encode a forwarded message: rasn sorts `SET OF` and rejects some legal messages, and the client
//! must receive exactly the bytes that the directory sent.

pub mod attribute;
pub mod bind;
pub mod bind_request;
pub mod breadth;
pub mod build;
pub mod control;
pub mod dn;
pub mod edit;
pub mod element;
pub mod endless;
pub mod extended;
mod filter;
pub mod frame;
pub mod modify;
pub mod multiplex;
pub mod name;
pub mod paged;
pub mod result;
pub mod search;
pub mod search_request;
pub mod shape;
pub mod transaction;
pub mod well_formed;

/// Tags of `protocolOp` (RFC 4511 section 4.1.1), as encoded.
pub mod op {
    pub const BIND_REQUEST: u8 = 0x60;
    pub const BIND_RESPONSE: u8 = 0x61;
    pub const UNBIND_REQUEST: u8 = 0x42;
    /// Some clients wrongly encode the unbind as constructed.
    pub const UNBIND_REQUEST_CONSTRUCTED: u8 = 0x62;
    pub const SEARCH_REQUEST: u8 = 0x63;
    pub const SEARCH_RESULT_ENTRY: u8 = 0x64;
    pub const SEARCH_RESULT_DONE: u8 = 0x65;
    pub const MODIFY_REQUEST: u8 = 0x66;
    pub const MODIFY_RESPONSE: u8 = 0x67;
    pub const ADD_REQUEST: u8 = 0x68;
    pub const ADD_RESPONSE: u8 = 0x69;
    pub const DELETE_REQUEST: u8 = 0x4A;
    pub const DELETE_RESPONSE: u8 = 0x6B;
    pub const MODIFY_DN_REQUEST: u8 = 0x6C;
    pub const MODIFY_DN_RESPONSE: u8 = 0x6D;
    pub const COMPARE_REQUEST: u8 = 0x6E;
    pub const COMPARE_RESPONSE: u8 = 0x6F;
    pub const ABANDON_REQUEST: u8 = 0x50;
    pub const SEARCH_RESULT_REFERENCE: u8 = 0x73;
    pub const EXTENDED_REQUEST: u8 = 0x77;
    pub const EXTENDED_RESPONSE: u8 = 0x78;
    pub const INTERMEDIATE_RESPONSE: u8 = 0x79;

    /// Returns the tag of the final response to a request, or `None` if there is none (unbind, abandon).
    pub fn response_to(request: u8) -> Option<u8> {
        Some(match request {
            BIND_REQUEST => BIND_RESPONSE,
            SEARCH_REQUEST => SEARCH_RESULT_DONE,
            MODIFY_REQUEST => MODIFY_RESPONSE,
            ADD_REQUEST => ADD_RESPONSE,
            DELETE_REQUEST => DELETE_RESPONSE,
            MODIFY_DN_REQUEST => MODIFY_DN_RESPONSE,
            COMPARE_REQUEST => COMPARE_RESPONSE,
            EXTENDED_REQUEST => EXTENDED_RESPONSE,
            _ => return None,
        })
    }

    /// Returns whether more responses to the same request follow this one.
    pub fn is_intermediate(response: u8) -> bool {
        matches!(response, SEARCH_RESULT_ENTRY | SEARCH_RESULT_REFERENCE | INTERMEDIATE_RESPONSE)
    }
}

/// Object identifiers of operations and controls.
pub mod oid {
    /// RFC 4511 section 4.14.
    pub const START_TLS: &[u8] = b"1.3.6.1.4.1.1466.20037";
    /// RFC 4511 section 4.4.1.
    pub const NOTICE_OF_DISCONNECTION: &[u8] = b"1.3.6.1.4.1.1466.20036";
    /// RFC 3062.
    pub const PASSWORD_MODIFY: &[u8] = b"1.3.6.1.4.1.4203.1.11.1";
    /// RFC 4532.
    pub const WHO_AM_I: &[u8] = b"1.3.6.1.4.1.4203.1.11.3";
    /// RFC 3909.
    pub const CANCEL: &[u8] = b"1.3.6.1.1.8";
    /// passwordPolicyRequest and passwordPolicyResponse (draft-behera-ldap-password-policy).
    pub const PASSWORD_POLICY: &[u8] = b"1.3.6.1.4.1.42.2.27.8.5.1";
    /// LDAP_SERVER_SD_FLAGS_OID ([MS-ADTS] 3.1.1.3.4.1.11), which every Active Directory and Samba has.
    pub const SD_FLAGS: &[u8] = b"1.2.840.113556.1.4.801";
    /// Tells the server on whose behalf a client acts (draft-wahl-ldap-session).
    pub const SESSION_TRACKING: &[u8] = b"1.3.6.1.4.1.21008.108.63.1";
    /// LDAP_SERVER_FAST_BIND_OID ([MS-ADTS] 3.1.1.3.4.2.1). The server refuses it on a connection that has had a login.
    pub const FAST_BIND: &[u8] = b"1.2.840.113556.1.4.1781";
    /// The control that makes a write part of a transaction (RFC 5805 section 2.2).
    pub const TRANSACTION_SPECIFICATION: &[u8] = b"1.3.6.1.1.21.2";
    /// RFC 5805 section 2.3.
    pub const END_TRANSACTION: &[u8] = b"1.3.6.1.1.21.3";
    /// The extended operation that starts a transaction (RFC 5805).
    pub const START_TRANSACTION: &[u8] = b"1.3.6.1.1.21.1";
    /// RFC 2696.
    pub const PAGED_RESULTS: &[u8] = b"1.2.840.113556.1.4.319";

    /// Stateless controls, which concern only the request that carries them, so other clients can use the connection
    /// too. A paged search, by contrast, leaves state behind: the directory ties its cookie to the connection.
    pub const WITHOUT_TRACES: [&[u8]; 18] = [
        // ManageDsaIT (RFC 3296), subentries (RFC 3672), assertion (RFC 4528), pre-read and post-read (RFC 4527),
        // matched values (RFC 3876).
        b"2.16.840.1.113730.3.4.2",
        b"1.3.6.1.4.1.4203.1.10.1",
        b"1.3.6.1.1.12",
        b"1.3.6.1.1.13.1",
        b"1.3.6.1.1.13.2",
        b"1.2.826.0.1.3344810.2.3",
        PASSWORD_POLICY,
        SESSION_TRACKING,
        // Active Directory: domain scope, permissive modify, SD flags, extended DN, show deleted.
        b"1.2.840.113556.1.4.1339",
        b"1.2.840.113556.1.4.1413",
        SD_FLAGS,
        b"1.2.840.113556.1.4.529",
        b"1.2.840.113556.1.4.417",
        // Search options, show recycled, tree delete.
        b"1.2.840.113556.1.4.1340",
        b"1.2.840.113556.1.4.2064",
        b"1.2.840.113556.1.4.805",
        // Attribute scoped query and dereference, with which sssd reads the members of groups.
        b"1.2.840.113556.1.4.1504",
        b"1.3.6.1.4.1.4203.666.5.16",
    ];
}

/// Result codes (RFC 4511 section 4.1.9) that the proxy sends or interprets.
pub mod code {
    pub const SUCCESS: u32 = 0;
    pub const OPERATIONS_ERROR: u32 = 1;
    pub const PROTOCOL_ERROR: u32 = 2;
    pub const AUTH_METHOD_NOT_SUPPORTED: u32 = 7;
    pub const STRONGER_AUTH_REQUIRED: u32 = 8;
    pub const REFERRAL: u32 = 10;
    pub const CONFIDENTIALITY_REQUIRED: u32 = 13;
    pub const SASL_BIND_IN_PROGRESS: u32 = 14;
    /// 389 DS uses it for a locked account.
    pub const CONSTRAINT_VIOLATION: u32 = 19;
    pub const NO_SUCH_OBJECT: u32 = 32;
    pub const INVALID_CREDENTIALS: u32 = 49;
    pub const INSUFFICIENT_ACCESS_RIGHTS: u32 = 50;
    pub const BUSY: u32 = 51;
    pub const UNAVAILABLE: u32 = 52;
    pub const UNWILLING_TO_PERFORM: u32 = 53;
    pub const LOOP_DETECT: u32 = 54;
    pub const OTHER: u32 = 80;
}
