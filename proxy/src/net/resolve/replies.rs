//! Combines into one result the replies of several name servers for a host name in several search domains.

use std::net::IpAddr;

use hickory_resolver::proto::rr::{Name, RData};

use super::resolv_conf::Candidate;
use crate::net::records::Records;

/// What one server says about one name.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    /// The A or SRV records.
    pub(super) main: Records<RData>,
    /// The AAAA records; `None` while they are overdue.
    pub(super) ipv6: Option<Records<RData>>,
}

impl Reply {
    pub(super) fn failed(cause: String) -> Self {
        Self { main: Records::Failed(cause.clone()), ipv6: Some(Records::Failed(cause)) }
    }

    /// Returns the records, those of IPv6 first.
    pub(super) fn records(&self) -> impl Iterator<Item = &RData> {
        self.ipv6.iter().chain([&self.main]).flat_map(|part| match part {
            Records::Found { records, ttl: _ } => records.as_slice(),
            Records::Empty | Records::Failed(_) => &[],
        })
    }

    pub(super) fn failure(&self) -> Option<&str> {
        [&self.main].into_iter().chain(&self.ipv6).find_map(|part| match part {
            Records::Failed(cause) => Some(cause.as_str()),
            Records::Found { .. } | Records::Empty => None,
        })
    }

    fn has_records(&self) -> bool {
        self.records().next().is_some()
    }

    /// Returns true if the reply has records or says that there are none, so that the next server need not be asked.
    fn is_definite(&self) -> bool {
        self.has_records() || (self.main == Records::Empty && self.ipv6 == Some(Records::Empty))
    }
}

pub(super) fn unanswered(server: IpAddr, name: &Name) -> String {
    format!("the name server {server} does not answer for {name}")
}

pub(super) struct Replies {
    servers: Vec<IpAddr>,
    rows: Vec<Row>,
}

/// The replies for one full name, in the order of the name servers.
struct Row {
    candidate: Candidate,
    replies: Vec<Option<Reply>>,
}

impl Row {
    fn definite(&self) -> Option<&Reply> {
        self.replies.iter().flatten().find(|reply| reply.is_definite())
    }

    /// Returns whether this name has been answered. The last server is asked only when the others have failed or have
    /// not answered in time.
    fn is_answered(&self) -> bool {
        self.definite().is_some() || self.replies.last().is_some_and(Option::is_some)
    }

    fn before_definite(&self) -> impl Iterator<Item = Option<&Reply>> {
        self.replies.iter().map(Option::as_ref).take_while(|reply| !reply.is_some_and(Reply::is_definite))
    }
}

impl Replies {
    pub(super) fn new(candidates: &[Candidate], servers: Vec<IpAddr>) -> Self {
        let row = |candidate: &Candidate| Row { candidate: candidate.clone(), replies: vec![None; servers.len()] };
        Self { rows: candidates.iter().map(row).collect(), servers }
    }

    pub(super) fn add(&mut self, candidate: usize, server: usize, reply: Reply) {
        self.rows[candidate].replies[server] = Some(reply);
    }

    pub(super) fn has(&self, candidate: usize, server: usize) -> bool {
        self.rows[candidate].replies[server].is_some()
    }

    pub(super) fn is_answered(&self, candidate: usize) -> bool {
        self.rows[candidate].is_answered()
    }

    pub(super) fn are_all_answered(&self) -> bool {
        self.rows.iter().all(Row::is_answered)
    }

    /// Returns true if no reply that could change the conclusion is outstanding.
    pub(super) fn are_final(&self) -> bool {
        self.rows.iter().flat_map(Row::before_definite).all(|reply| reply.is_some_and(|reply| reply.ipv6.is_some()))
    }

    /// Returns the first reply with records. While a search domain is unanswered, no reply from a later domain is used,
    /// because the name may belong to another host there. As in the C library, a reply for the name as written is still
    /// accepted.
    pub(super) fn found(&self) -> Option<&Reply> {
        let answered = self.rows.iter().take_while(|row| row.is_answered()).count();
        let usable =
            self.rows.iter().enumerate().filter(|(index, row)| *index < answered || row.candidate.is_as_written);
        usable.filter_map(|(_, row)| row.definite()).find(|reply| reply.has_records())
    }

    /// Returns the records, or else the first failure. A name is absent only if the first server says so for every
    /// search domain: a later server may be one that knows only public names.
    pub(super) fn conclusion(&self) -> Reply {
        if let Some(found) = self.found() {
            return found.clone();
        }
        for row in &self.rows {
            if let Some((reply, &server)) = row.before_definite().zip(&self.servers).next() {
                let failure = reply.and_then(Reply::failure);
                let cause = failure.map_or_else(|| unanswered(server, &row.candidate.name), str::to_owned);
                let later = if row.definite().is_some() { ", and a later one does not know the name" } else { "" };
                return Reply::failed(cause + later);
            }
        }
        Reply { main: Records::Empty, ipv6: Some(Records::Empty) }
    }
}
