//! The behavior of the clients in a simulated failover scenario.

use std::time::Duration;

use super::client::{Client, Response};
use super::member::Member;
use super::run::pass;
use super::site::{BASE, CORRECT};

/// sssd gives up a search after this time. Other clients wait for ever.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// The only binds come from phones that send an old password.
    Quiet,
    BindsFirst,
    /// Users are looked up with an anonymous search before they bind.
    SearchesFirst,
}

pub struct Login {
    pub name: String,
    pub began: u64,
    /// Set if the client has searched anonymously first.
    pub search: Option<Response>,
    /// `None` if that search has not found the user.
    pub response: Option<Response>,
}

/// Logs in a new user, and returns the connection too.
pub async fn log_in(member: Member, began: u64, searches_first: bool) -> (Login, Option<Client>) {
    let name = format!("uid=user{began},{BASE}");
    let mut login = Login { name, began, search: None, response: None };
    let Some(mut client) = member.try_connect() else {
        let refused = Some(Response::Refused);
        return (
            if searches_first { Login { search: refused, ..login } } else { Login { response: refused, ..login } },
            None,
        );
    };
    if searches_first {
        let limit = if began.is_multiple_of(2) { SEARCH_TIMEOUT } else { Duration::MAX };
        login.search = Some(tokio::time::timeout(limit, client.find_user()).await.unwrap_or(Response::Disconnected));
    }
    if matches!(login.search, None | Some(Response::Success(_))) {
        login.response = Some(client.bind(&login.name, CORRECT).await);
    }
    (login, Some(client))
}

/// Keeps one connection of an application's pool searching. Returns only if the proxy answers with a `busy` or
/// `unavailable` result that no server sent.
pub async fn search_until_invented_result(member: Member) {
    loop {
        pass(2).await;
        let Some(mut client) = member.try_connect() else { continue };
        let mut response = client.bind(&format!("uid=app,{BASE}"), CORRECT).await;
        while matches!(response, Response::Success(_)) {
            pass(2).await;
            response = client.find_user().await;
        }
        if matches!(response, Response::Invented(_)) {
            return;
        }
    }
}
